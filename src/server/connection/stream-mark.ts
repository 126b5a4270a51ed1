/** The first byte of a stream between nodes, by which the client port tells it from a client. It precedes the handshakes of TLS and the bus. */
export const STREAM_MARK = 0xfe;
