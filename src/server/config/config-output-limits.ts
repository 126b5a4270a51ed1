/** The parameters for the limits of unsent output, in the form of Redis and in that of `nuthatch start`. */
import type { CommandNode } from '../dispatch/command-node.js';
import { type Change, type Parameter, parseMemory, parseTime, withWords } from './config-parameter.js';
import type { OutputLimit, OutputLimits } from './options.js';

/** Takes groups of four words, such as `pubsub 32mb 8mb 60`. A class that is not named keeps its limit. */
export const outputLimits: Parameter = {
  name: 'client-output-buffer-limit',
  sort: 'effective',
  get: ({ config: { outputLimits: limits } }) =>
    `normal ${limitText(limits.normal)} slave ${limitText(limits.replica)} pubsub ${limitText(limits.pubsub)}`,
  set: limitsChange,
};

/** Each takes the three words of one class, such as `output-limit-pubsub "32mb 8mb 60s"`. */
export const outputLimitsOfClasses: readonly Parameter[] = (['normal', 'replica', 'pubsub'] as const).map(
  (name) =>
    withWords(
      {
        name: `output-limit-${name}`,
        sort: 'effective',
        get: ({ config }) => limitText(config.outputLimits[name]),
        set: (node, text) => limitsChange(node, `${name} ${text}`),
      },
      { off: '0 0 0' },
    ),
);

function limitText({ hardBytes, softBytes, softSeconds }: OutputLimit): string {
  return `${hardBytes} ${softBytes} ${softSeconds}`;
}

function limitsChange({ config }: CommandNode, text: string): Change {
  const words = text.split(' ').filter((word) => word !== '');
  if (words.length === 0 || words.length % 4 !== 0)
    return { problem: 'Wrong number of arguments in buffer limit configuration.' };
  const changed: { -readonly [Class in keyof OutputLimits]?: OutputLimit } = {};
  for (let i = 0; i < words.length; i += 4) {
    const className = words[i].toLowerCase();
    const key = className === 'slave' ? 'replica' : className;
    if (key !== 'normal' && key !== 'replica' && key !== 'pubsub')
      return { problem: 'Invalid client class specified in buffer limit configuration.' };
    const hardBytes = parseMemory(words[i + 1]);
    const softBytes = parseMemory(words[i + 2]);
    const softSeconds = parseTime(words[i + 3], 's') ?? -1;
    if (
      hardBytes === undefined ||
      softBytes === undefined ||
      softSeconds < 0 ||
      !Number.isInteger(softSeconds)
    )
      return { problem: 'Error in hard, soft or soft_seconds setting in buffer limit configuration.' };
    changed[key] = Object.freeze({ hardBytes, softBytes, softSeconds });
  }
  return {
    apply: () => {
      config.outputLimits = Object.freeze({ ...config.outputLimits, ...changed });
    },
  };
}
