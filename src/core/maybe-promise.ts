/** A result that is available at once if it is cached. */
export type MaybePromise<T> = T | Promise<T>;
