/** Generates the text of docs/reference/configuration.md. `scripts/configuration-page.mjs` writes it to the file. */
import { configParameters, type Parameter } from '../../server/index.js';
import { exitCodeMeanings } from '../exit-codes.js';
import { defaultText, optionGroups } from './option-spec.js';
import { type OptionName, optionNames, optionSpec } from './options-table.js';
import { variableOf } from './variables.js';

export function configurationPage(): string {
  const groups = optionGroups.map((group) => {
    const names = optionNames.filter((name) => optionSpec(name).group === group);
    return `## ${group}\n\n${names.map(optionSection).join('\n')}`;
  });
  return `${introduction}\n${groups.join('\n')}\n${running}\n${ending}`;
}

function optionSection(name: OptionName): string {
  const spec = optionSpec(name);
  const { kind, help } = spec;
  const fallback = defaultText(spec);
  const shown = spec.defaultNote === fallback ? fallback : `\`${fallback}\``;
  const hasDefault = !kind.secret && fallback !== '' && fallback !== 'none';
  return [
    `### ${name}\n`,
    `${help}.\n`,
    `- Value: ${kind.form.replace(examples, '')}`,
    ...(hasDefault ? [`- Default: ${shown}`] : []),
    `- Environment variable: \`${variableOf(name)}\`\n`,
  ].join('\n');
}

/** Matches example values, such as "30s". The page omits them, because its introduction already has examples. */
const examples = / such as (?:[\d:]\S* (?:or )?)*[\d:][^ ,]*/;

const introduction = `<!-- This page is generated from src/cli/settings/options-table.ts and src/cli/settings/configuration-page.ts. To change it, edit those files, build, and run scripts/configuration-page.mjs. -->

# Configuration

This page lists the options of \`nuthatch start\`, which starts one node, or all
[cluster nodes of a machine](../server/cluster.md#the-nodes-of-a-machine). You can set each option in three ways. A flag overrides an
environment variable, and an environment variable overrides the configuration file.

| source | example |
|---|---|
| flag | \`nuthatch start --max-memory 2gb\` |
| environment variable | \`NUTHATCH_MAX_MEMORY=2gb nuthatch start\` |
| configuration file | \`nuthatch start --config nuthatch.toml\`, with the line \`max-memory = "2gb"\` in the file |

The configuration file is written in [TOML](https://toml.io). It has one option per line and no sections. Strings must
be in quotes:

\`\`\`toml
port = 7000
max-memory = "2gb"
idle-timeout = "5m"
output-limit-pubsub = "32mb 8mb 60s"
\`\`\`

Values are written as follows:

- **Sizes** are a number of bytes, or a number with a unit. \`kb\`, \`mb\`, \`gb\` and \`tb\` are powers of 1024, and \`k\`, \`m\`,
  \`g\` and \`t\` are powers of 1000. \`Ki\`, \`Mi\`, \`Gi\` and \`Ti\` are powers of 1024, as in Kubernetes.
- **Durations** need a unit, unless they are \`0\`. Examples are \`250ms\`, \`10s\`, \`5m\`, \`1h\` and \`1d\`. You can combine
  units from the largest to the smallest, as in \`1m30s\`.
- **Booleans** are \`true\` or \`false\`. On the command line, write \`--NAME\` or \`--NAME=true\` to turn an option on, and
  \`--no-NAME\` or \`--NAME=false\` to turn it off.
- **Paths** may begin with \`~/\`, which means the home directory.
- **IPv6 addresses** may be written with or without brackets, as \`[::1]\` or \`::1\`.
- **Passwords** may end in whitespace or a line break. The node then accepts the password with or without that trailing whitespace.
- **The cluster secret** is used exactly as it is written, except that one line break at the end of its file is ignored.
  The node logs a warning if the secret ends in whitespace.

SIGHUP makes a running node [apply changed security settings](../server/security.md#change-settings-without-a-restart).
\`nuthatch start --check\` [checks a configuration](../server/deployment.md#check-a-configuration) without starting a node.

The node checks the configuration before it starts:

- It refuses to start if a value is invalid, or if a flag or a name in the file is unknown.
- It also refuses to start if you pass a Redis option, such as \`--requirepass\`, or a \`redis.conf\` file. The error message
  names the options to use instead.
- An unknown environment variable that begins with \`NUTHATCH_\` only causes a warning. An empty variable is treated as if
  it were not set.
- If you have a Kubernetes service named \`nuthatch\`, Kubernetes sets variables such as \`NUTHATCH_PORT=tcp://...\`. The
  node ignores them.
`;

const running = `## CONFIG GET and CONFIG SET

The \`CONFIG\` command reads and changes the configuration of a running node, and uses the same parameter names as Redis.
Changes made with \`CONFIG SET\` are lost when the node stops.

For parameters that can be changed, \`CONFIG SET\` also accepts the option names and values from this page. For example,
\`CONFIG SET max-memory 512Mi\` and \`CONFIG SET idle-timeout 1m30s\` work, and so do the values \`75%\`, \`off\` and \`auto\`. A
number without a unit is read in the unit that Redis uses for the parameter, and \`CONFIG GET\` always replies in that unit.
If you set a password with \`CONFIG SET\`, clients must send it exactly, including any whitespace at its end.

- Changes to these parameters take effect immediately: ${namesOf('effective')}.
${parametersOf('effective')
  .filter(({ reason }) => reason !== undefined)
  .map(({ name, reason }) => `  - \`${name}\`: ${reason}.`)
  .join('\n')}
- These parameters are read-only: ${namesOf('immutable')}.
- These parameters accept only the value shown here. For any other value, the node replies with an error that explains why: ${parametersOf(
  'fixed',
)
  .map(({ name, only }) => `\`${name} ${only === '' ? '""' : only}\``)
  .join(', ')}.
- The other parameters that \`CONFIG GET *\` lists can be set, but have no effect. They exist so that scripts written for
  Redis keep working.
`;

function parametersOf(sort: Parameter['sort']): Parameter[] {
  return configParameters.filter((parameter) => parameter.sort === sort);
}

function namesOf(sort: Parameter['sort']): string {
  return parametersOf(sort)
    .map(({ name }) => `\`${name}\``)
    .join(', ');
}

const ending = `## Exit codes

The \`nuthatch\` command exits with one of these codes:

| code | meaning |
|---|---|
${exitCodeMeanings.map(([code, meaning]) => `| ${code} | ${meaning} |`).join('\n')}
`;
