/**
 * Encodes commands as RESP into one growing buffer.
 *
 *   encode(['GET', 'k'])     *2 CRLF $3 CRLF GET CRLF $1 CRLF k CRLF
 *                            |<--- earlier commands --->|<- this ->|     length
 *
 * Encoding allocates no objects per command or argument. Short ASCII strings are copied in a loop, and all other
 * strings are written with `Buffer.write`. If a command cannot be encoded, nothing is appended and the earlier commands
 * stay intact.
 */
/** An argument of a command. Strings are sent as UTF-8 and numbers as decimal digits. Bytes are sent unchanged. */
export type Argument = string | number | Uint8Array;
/**
 * `encode` returns TOO_LARGE if a command exceeds the size limit, and BAD_ARGUMENT if the command is empty or has an
 * invalid argument.
 */
export declare const TOO_LARGE = -1;
export declare const BAD_ARGUMENT = -2;
export declare class CommandEncoder {
    #private;
    get length(): number;
    /**
     * Appends a command and returns its size in bytes. Returns TOO_LARGE if the command exceeds `maxBytes`, and
     * BAD_ARGUMENT if it is invalid.
     */
    encode(args: readonly Argument[], maxBytes: number): number;
    view(): Uint8Array;
    clear(): void;
}
/** Returns the error message for a command that `encode` rejected with BAD_ARGUMENT. */
export declare function argumentProblem(args: readonly unknown[]): string;
