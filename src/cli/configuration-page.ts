/** The text of docs/configuration.md. `scripts/configuration-page.mjs` writes the file. */
import { configParameters, type Parameter } from '../server/index.js';
import { exitCodeMeanings } from './exit-codes.js';
import { defaultText, optionGroups } from './option-spec.js';
import { type OptionName, optionNames, optionSpec } from './options-table.js';
import { variableOf } from './settings/variables.js';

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
  const byDefault = kind.secret || fallback === '' || fallback === 'none' ? '' : ` Default: ${shown}.`;
  return [
    `### ${name}\n`,
    `${help}.\n`,
    `\`${variableOf(name)}\`: ${kind.form.replace(examples, '')}.${byDefault}\n`,
  ].join('\n');
}

/** Examples of values, such as "30s". They are left out, since the introduction of the page has them. */
const examples = / such as (?:[\d:]\S* (?:or )?)*[\d:][^ ,]*/;

const introduction = `<!-- Written by scripts/configuration-page.mjs from src/cli/options-table.ts. Change that, then run the script. -->

# Configuration

\`nuthatch start\` reads each option from the first of these places that sets it:

| place | example |
|---|---|
| 1. flag | \`nuthatch start --max-memory 2gb\` |
| 2. environment variable | \`NUTHATCH_MAX_MEMORY=2gb nuthatch start\` |
| 3. [TOML](https://toml.io) file | \`nuthatch start --config nuthatch.toml\`, with the line \`max-memory = "2gb"\` |

The file has one option a line and no sections; texts stand in quotes:

\`\`\`toml
port = 7000
max-memory = "2gb"
idle-timeout = "5m"
output-limit-pubsub = "32mb 8mb 60s"
\`\`\`

- **Sizes** are bytes, or have a unit: \`kb\`, \`mb\`, \`gb\`, \`tb\` (powers of 1024) or \`k\`, \`m\`, \`g\`, \`t\`
  (powers of 1000). \`Ki\`, \`Mi\`, \`Gi\` and \`Ti\` are powers of 1024, as in Kubernetes.
- **Times** need a unit: \`250ms\`, \`10s\`, \`5m\`, \`1h\`, \`1d\`. Only \`0\` needs none. Units can be combined from large to
  small: \`1m30s\`.
- **Switches** are \`true\` or \`false\`; as flags \`--NAME\` and \`--no-NAME\`, or \`--NAME=true\` and \`--NAME=false\`.
- **Paths** may begin with \`~/\` for the home directory, and an **IPv6 address** may stand in brackets: \`[::1]\`.
- **A password** that ends in white space or a line break is accepted with and without it. A **cluster secret** is used
  exactly as it is, apart from one line break at the end of its file, and the node warns if it ends in white space.
- **Options of Redis**, such as \`--requirepass\`, and a \`redis.conf\` prevent the start. The message names the options to
  use instead.
- **Invalid values** and unknown names in the file prevent the start. An unknown variable that begins with \`NUTHATCH_\`
  is only a warning. An empty variable counts as not set.
- **Kubernetes** sets variables such as \`NUTHATCH_PORT=tcp://...\` if a service is named \`nuthatch\`. They are
  ignored.
`;

const running = `## CONFIG GET and CONFIG SET

\`CONFIG\` uses the parameter names of Redis. Changes by \`CONFIG SET\` are lost when the node ends.

It also accepts the names and values of the options above, if the parameter can be changed: \`CONFIG SET max-memory 512Mi\`
and \`CONFIG SET idle-timeout 1m30s\` work, and so do \`75%\`, \`off\` and \`auto\`. A number without a unit has the unit of
the parameter in Redis, and \`CONFIG GET\` always replies in that unit. A password from \`CONFIG SET\` must match exactly.

- These take effect at once: ${namesOf('effective')}.
${parametersOf('effective')
  .filter(({ reason }) => reason !== undefined)
  .map(({ name, reason }) => `  - \`${name}\`: ${reason}.`)
  .join('\n')}
- These can only be read: ${namesOf('immutable')}.
- These accept one value, and refuse others with the reason: ${parametersOf('fixed')
  .map(({ name, only }) => `\`${name} ${only === '' ? '""' : only}\``)
  .join(', ')}.
- All others in the output of \`CONFIG GET *\` are accepted and have no effect, so that scripts written for Redis work.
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

The command \`nuthatch\` ends with these codes:

| code | meaning |
|---|---|
${exitCodeMeanings.map(([code, meaning]) => `| ${code} | ${meaning} |`).join('\n')}
`;
