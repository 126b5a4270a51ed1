export interface Warning {
    /** The warning's code, without the prefix `NUTHATCH_`. */
    readonly code: string;
    /** Distinguishes different warnings that have the same code. Each combination of code and kind is emitted once. */
    readonly kind?: string;
    readonly message: string;
    readonly detail?: string;
}
export declare function warnOnce({ code, kind, message, detail }: Warning): void;
