/** INFO. Names and order of the sections are those of Redis. */
import type { Request } from '../../../resp/index.js';
import type { CommandSession } from '../../dispatch/command-node.js';
import { infoSections, type SectionName } from '../../observe/info-sections.js';
import { textsFrom } from '../arguments.js';

const sections = Object.keys(infoSections) as SectionName[];
/** Not included in INFO DEFAULT. */
const onDemand: readonly string[] = ['commandstats', 'latencystats', 'hotkeys', 'eviction', 'delays'];
/** This section starts a sample of the memory and contains parts of keys, so not even INFO ALL includes it. */
const ONLY_BY_NAME = 'prefixes';

export function writeInfo(session: CommandSession, request: Request): void {
  const wanted = new Set(textsFrom(request, 1).map((name) => name.toLowerCase()));
  const isAll = wanted.has('all') || wanted.has('everything');
  const isDefault = wanted.size === 0 || wanted.has('default');
  const chosen = sections.filter(
    (name) =>
      wanted.has(name) || (name !== ONLY_BY_NAME && (isAll || (isDefault && !onDemand.includes(name)))),
  );
  const texts = chosen.map((name) => {
    const fields = Object.entries(infoSections[name](session.node, session.user));
    const title = name === 'cpu' ? 'CPU' : name[0].toUpperCase() + name.slice(1);
    return `# ${title}\r\n${fields.map(([field, value]) => `${field}:${value}\r\n`).join('')}`;
  });
  session.out.verbatim('txt', texts.join('\r\n'));
}
