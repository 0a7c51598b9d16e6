/**
 * Declares how an outdated value of each setting affects a restore.
 *
 * `lockholm init --restore` uses the copy of the settings in the recovery folder, which is stored offline and
 * so may be outdated. The operator is asked to renew that copy only if the difference is not harmless.
 */

/**
 * The effect of an outdated value:
 * - `fails`: the restored server cannot reach or decrypt its data.
 * - `unsafe`: it allows more access, retains less data, or understates access in custody reports.
 * - `harmless`: at worst, the operator sets the value again.
 */
export type Consequence = 'fails' | 'unsafe' | 'harmless';

/**
 * A fixed consequence, or the case in which a restore is unsafe: one saved value, or a test of the saved and
 * the current value. Any other difference is harmless. The test is called only if the values differ.
 */
export type IfOutdated<T> =
  Consequence | { readonly unsafeValue: T } | { unsafeIf(saved: T, present: T): boolean };

/** Returns the consequence of restoring with `saved`, which differs from `present`. */
export function consequenceOf<T>(ifOutdated: IfOutdated<T>, saved: T, present: T): Consequence {
  if (typeof ifOutdated === 'string') return ifOutdated;
  const isUnsafe =
    'unsafeValue' in ifOutdated ? ifOutdated.unsafeValue === saved : ifOutdated.unsafeIf(saved, present);
  return isUnsafe ? 'unsafe' : 'harmless';
}

/** Whether the saved number of days expires something sooner than the current number. 0 means never. */
export const isSooner = (saved: number, present: number): boolean =>
  (saved || Infinity) < (present || Infinity);

/** Whether `list` has an item that `other` lacks. */
export function hasMore(list: readonly unknown[], other: readonly unknown[]): boolean {
  const known = new Set(other.map((item) => JSON.stringify(item)));
  return list.some((item) => !known.has(JSON.stringify(item)));
}
