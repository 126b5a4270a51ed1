/**
 * Writes encoded commands to a socket, with at most one write in progress. If the kernel does not accept all the data,
 * the socket keeps a reference to the buffer until the write completes. New commands are then encoded into a second
 * buffer, which is written once the first one is free. A slow server therefore receives larger writes instead of more
 * writes.
 */
import type { Socket } from 'node:net';
import { type Argument, CommandEncoder } from './command-encoder.js';
export declare class SocketWriter {
    #private;
    encoder: CommandEncoder;
    constructor(socket: Socket);
    /**
     * Encodes a command, preceded by CLIENT REPLY SKIP so that the server does not reply. If too many bytes are still
     * unsent, the method drops the command and returns false.
     */
    encodeUnanswered(args: readonly Argument[], maxUnsentBytes: number): boolean;
    /** Writes the encoded commands. Returns false if there are none, or if the previous write is still in progress. */
    flush(): boolean;
    /** Called when an asynchronous write has completed, so that `flush` can write again. */
    onFree: () => void;
}
