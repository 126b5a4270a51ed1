/** Remembers what recent SQL strings do, because searching a string takes longer than the rest of recording its query. */
import { describeText, type TextDescription } from '../analysis/query-text.pure.js';
import { MAX_TEXT_LENGTH } from './imprecise-queries.js';
import { RecentTexts } from './recent-texts.pure.js';
import { maySetSettings } from './session-settings.pure.js';

export interface DescribedText extends TextDescription {
  /** False if the text sets no custom setting, whatever its parameters are. */
  readonly maySetSettings: boolean;
}

const described = new RecentTexts<DescribedText>();

export function descriptionOf(text: string): DescribedText {
  const known = described.get(text);
  if (known !== undefined) return known;
  const { kind, mayChangeSession, mayBegin } = describeText(text);
  const description = { kind, mayChangeSession, mayBegin, maySetSettings: maySetSettings(text) };
  return text.length > MAX_TEXT_LENGTH ? description : described.set(text, description);
}
