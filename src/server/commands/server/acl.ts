import { allCommandSpecs, categoriesOf, categoryNames, type SubcommandName } from '../../../resp/index.js';
import { utf8Bytes } from '../../acl/password.js';
import { ruleTexts, userLine } from '../../acl/rules.js';
import { reply } from '../../connection/reply.js';
import type { Handler } from '../../dispatch/command-node.js';
import { REDACTED } from '../../observe/secrets.js';
import { integerArgument } from '../arguments.js';
import { subcommandSyntax } from '../errors.js';

const DEFAULT_LOG_ENTRIES = 10;

export const aclHandlers = {
  'acl|whoami': ({ out, user }) => out.bulkText(user.name),

  'acl|cat'({ out }, request) {
    if (request.count > 3) return out.error(subcommandSyntax(request));
    if (request.count === 2) return reply(out, categoryNames);
    const category = categoryNames.find((name) => name === request.text(2).toLowerCase());
    if (category === undefined) return out.error(`ERR Unknown category '${request.text(2)}'`);
    const specs = allCommandSpecs.filter((spec) => categoriesOf(spec).some((name) => name === category));
    reply(
      out,
      specs.map(({ name }) => name),
    );
  },

  'acl|users'({ out, node }) {
    reply(
      out,
      node.users.all().map(({ name }) => name),
    );
  },

  'acl|list'({ out, node }) {
    reply(
      out,
      node.users.all().map(({ name, rules }) => userLine(name, rules)),
    );
  },

  'acl|getuser'({ out, node }, request) {
    const user = node.users.find(request.text(2));
    if (user === undefined) return out.nil();
    const texts = ruleTexts(user.rules);
    reply(out, { ...texts, flags: new Set(texts.flags), selectors: [] });
  },

  'acl|load'({ out, node }) {
    if (node.users.aclFile === '')
      return out.error(
        'ERR This Redis instance is not configured to use an ACL file. Start the node with --acl-file.',
      );
    const problems = node.users.configure().join(' ');
    if (problems !== '') {
      node.log.error(`ACL LOAD was refused, so the previous users still apply. ${problems}`);
      return out.error(
        `ERR ${utf8Bytes(problems)} WARNING: ACL errors detected, no change to the previously active ACL rules was performed`,
      );
    }
    node.log.info('The ACL file was reloaded by ACL LOAD.');
    out.ok();
  },

  /** ACL LOG [count | RESET] */
  'acl|log'(session, request) {
    const { out, node, user } = session;
    const { entries } = node.aclLog;
    if (request.count > 3) return out.error(subcommandSyntax(request));
    if (request.count === 3 && request.is(2, 'RESET')) {
      entries.length = 0;
      return out.ok();
    }
    const wanted = request.count === 3 ? integerArgument(session, request, 2) : DEFAULT_LOG_ENTRIES;
    if (wanted === undefined) return;
    const shown = entries.slice(0, Math.max(0, wanted));
    out.array(shown.length);
    for (const { count, reason, context, object, username, atMs, clientInfo } of shown) {
      const isHidden = reason === 'key' && !user.maySee(object);
      const first = Object.entries({
        count,
        reason,
        context,
        object: isHidden ? REDACTED : object,
        username,
      });
      out.map(first.length + 2);
      for (const item of first.flat()) reply(out, item);
      out.bulkText('age-seconds');
      out.double(Math.round(node.clock.monotonicMs() - atMs) / 1000);
      out.bulkText('client-info');
      out.bulkText(clientInfo);
    }
  },
} satisfies Partial<Record<SubcommandName<'acl'>, Handler>>;
