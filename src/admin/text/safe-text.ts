/**
 * Prepares text that comes from users or servers for a terminal or a log.
 *
 * Such text must not be able to forge a line or send escape codes, and a password that was put in the wrong place must
 * not end up in the log of a container or a CI job.
 */

/** Control characters, line separators, and the marks that change the direction of text. */
const UNSAFE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Returns the text on one line, with control characters written as `\n` or `\u001b`. */
export function escaped(text: string): string {
  return text.replace(UNSAFE, (char) => shortEscapes[char] ?? unicodeEscape(char));
}

/** Like `escaped`, but keeps the line breaks of a string that is meant to have several lines. */
export function escapedLines(text: string): string {
  return text.replace(/(?:[^\r\n]|\r(?!\n))+/g, escaped);
}

/** Returns equivalent JSON. `JSON.stringify` alone leaves the control characters from U+007F to U+009F in place. */
export function escapedJson(json: string): string {
  return json.replace(UNSAFE, unicodeEscape);
}

/**
 * Prepares an argument, a variable or a value from the configuration file for a message. It hides the user and password
 * of a URL, a password parameter, and the contents of a PEM file that was passed in place of its path.
 *
 * A password that is not percent-encoded may contain any character, so everything up to the last `@` is hidden. The
 * exception is a value without a scheme in which only digits follow the `@`. Those digits are the bus port of a node,
 * as in `10.0.0.1:7000@17000`.
 */
export function shownValue(value: string): string {
  const hidden = value
    .replace(
      /((?:^|[?&,;\s])\w*(?:password|pass|pwd) ?=|-----BEGIN [A-Z ]+-----).*/is,
      (all, start: string) =>
        // The match may begin inside the password of a URL. Its `@` is kept, so that the next step hides the rest.
        all.includes('@') ? `${start}***@***` : `${start}***`,
    )
    .replace(/:\/\/.*@/s, '://***@')
    .replace(/^[^:]*:(?!\/\/).*@(?!\d+(?:[\s,]|$))/s, '***@');
  return escaped(hidden);
}

/** Prepares a message of a server or of the system, which may quote a URL that the user passed to it. */
export function shownMessage(message: string): string {
  return escaped(message.replace(/:\/\/\S+/g, shownValue));
}

function unicodeEscape(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
