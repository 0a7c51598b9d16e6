/** The names of the HSM families whose host secrets a rotation keeps. */
import { SealError } from './file/error.ts';
import { MAX_FAMILIES } from './state.ts';

export const isFamily = (name: unknown): boolean =>
  typeof name === 'string' && /^[a-z0-9-]{1,32}$/.test(name);

/** The list may be that of a hostile front. Throws SealError. */
export function requireFamilies(families: readonly string[]): void {
  if (!Array.isArray(families) || families.length > MAX_FAMILIES || !families.every(isFamily))
    throw new SealError('refused', `A rotation keeps the secrets of at most ${MAX_FAMILIES} cluster ids.`);
}
