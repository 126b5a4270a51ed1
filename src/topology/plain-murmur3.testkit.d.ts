/** MurmurHash3_x86_32 with seed 0, written from its definition, without optimizations. */
export declare function plainMurmur3(bytes: Uint8Array): number;
