/**
 * Applies the ACL rules that allow or deny commands, such as `+get`, `-config|set` and `+@read`. A rule may name anything
 * that Redis or Valkey has, so that their files work unchanged. Any other name is refused, because a misspelled denial
 * would leave the command allowed.
 */
import { nearestName } from '../../base/index.js';
import { allCommandSpecs, categoriesOf, categoryNames } from '../../resp/index.js';
import { absenceOf, unsupportedNames } from '../command-facts/unsupported-commands.js';
import { quotedKey } from '../quoting.js';
import type { UserRules } from './user.js';

/** The categories that Redis and its modules have added since version 7.0. */
const newerCategories = 'array json search timeseries bloom cuckoo cms topk tdigest'.split(' ');
/** Redis 6 recognizes HTTP requests by these pseudo-commands, and its ACL SAVE writes rules for them. */
const httpWords = ['post', 'host:'];

/** Maps each known name to the commands that it covers, as positions in `allCommandSpecs`. */
const covered = new Map<string, number[]>();
for (const category of ['all', ...categoryNames, ...newerCategories]) covered.set(`@${category}`, []);
for (const [id, spec] of allCommandSpecs.entries()) {
  const categories = categoriesOf(spec).map((category) => `@${category}`);
  for (const name of new Set(['@all', ...categories, parentOf(spec.name), spec.name])) {
    const ids = covered.get(name) ?? [];
    ids.push(id);
    covered.set(name, ids);
  }
}
for (const name of [...unsupportedNames, ...httpWords]) covered.set(name, []);

const commandsWithSubcommands = new Set(
  [...covered.keys()].filter((name) => name.includes('|')).map(parentOf),
);

function parentOf(name: string): string {
  return name.split('|', 1)[0];
}

/** `toLowerCase` alone would also change the bytes of other characters, so that a rule would match further arguments. */
export function asciiLowerCase(bytes: string): string {
  return bytes.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Applies a rule that begins with + or -. Returns why it is refused. */
export function changeCommands(rules: UserRules, text: string): string | undefined {
  const [sign, name] = [text[0], asciiLowerCase(text.slice(1))];
  const ids = covered.get(name);
  const problem = ids === undefined ? otherNameProblem(sign, name) : undefined;
  if (problem !== undefined) return `${quotedKey(text)} ${problem}`;
  const { commands, commandRules } = rules;
  if (ids === undefined) allowFirstArgument(rules, name);
  else {
    const isAllowed = sign === '+' ? 1 : 0;
    for (let i = 0; i < ids.length; i++) commands[ids[i]] = isAllowed;
    for (const id of rules.firstArguments?.keys() ?? [])
      if (ids.includes(id)) rules.firstArguments?.delete(id);
  }
  if (name === '@all') commandRules.clear();
  commandRules.delete(name);
  commandRules.set(name, sign);
  return undefined;
}

/** Applies a rule such as `+select|0`. It has no effect if the node lacks the command. */
function allowFirstArgument(rules: UserRules, name: string): void {
  const parent = parentOf(name);
  for (const id of covered.get(parent) ?? []) {
    rules.firstArguments ??= new Map();
    const allowed = rules.firstArguments.get(id) ?? new Set();
    rules.firstArguments.set(id, allowed.add(name.slice(parent.length + 1)));
  }
}

/** Checks a name that is not a known command, subcommand or category. */
function otherNameProblem(sign: string, name: string): string | undefined {
  const parent = parentOf(name);
  // It is safe to deny any command of a module, and any subcommand of a command that the node lacks.
  if (sign === '-' && (absenceOf(name) !== '' || unsupportedNames.has(parent))) return undefined;
  if (/^[^@|]+\|[^|]+$/.test(name) && covered.has(parent) && !commandsWithSubcommands.has(parent)) {
    if (sign === '+') return undefined;
    return `denies a first argument, which is not possible. Use -${parent}, and then allow the others as in +select|0.`;
  }
  // Comparing two names takes the product of their lengths, and those of other lengths cannot be near.
  const similar = [...covered.keys()].filter((known) => Math.abs(known.length - name.length) <= 2);
  const nearest = nearestName(name, similar);
  const advice = nearest === undefined ? 'ACL CAT lists them.' : `Did you mean ${sign}${nearest}?`;
  return `names an unknown command or category. ${advice}`;
}

/** Returns the commands and categories that the rules allow, but that Nuthatch does not have. */
export function* allowedButMissing({ commandRules }: Readonly<UserRules>): Generator<string> {
  for (const [name, sign] of commandRules)
    if (sign === '+' && (covered.get(name) ?? covered.get(parentOf(name)))?.length === 0) yield name;
}
