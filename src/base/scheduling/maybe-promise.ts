/** A value or a promise of one. Hot paths use it to return a cached result synchronously. */
export type MaybePromise<T> = T | Promise<T>;

/** Applies `next` to a result: synchronously if it is a value, and after it resolves if it is a promise. */
export const andThen = <T, U>(
  result: MaybePromise<T>,
  next: (value: T) => MaybePromise<U>,
): MaybePromise<U> => (result instanceof Promise ? result.then(next) : next(result));
