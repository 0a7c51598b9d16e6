/** A result that is available at once if it is cached. */
export type MaybePromise<T> = T | Promise<T>;

/** Applies `next` to a result, without waiting a turn if it is available at once. */
export const andThen = <T, U>(
  result: MaybePromise<T>,
  next: (value: T) => MaybePromise<U>,
): MaybePromise<U> => (result instanceof Promise ? result.then(next) : next(result));
