/** The Edge runtime gets the cache handler too, although this function does not use it. */
export function middleware() {}
