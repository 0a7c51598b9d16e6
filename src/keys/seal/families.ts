/**
 * Validates the names of HSM cluster families. A family is a cluster together with the clusters restored from
 * its backups. Each family has a *host secret*, a key for its HSMs that is derived from the root key
 * (file/host-secret.ts). A rotation of the seal keeps the secrets of the families that it is given.
 */
import { SealError } from './file/error.ts';
import { MAX_FAMILIES } from './state.ts';

export const isFamily = (name: unknown): boolean =>
  typeof name === 'string' && /^[a-z0-9-]{1,32}$/.test(name);

/** Throws SealError unless the list is valid. The list may come from a compromised API process. */
export function requireFamilies(families: readonly string[]): void {
  if (!Array.isArray(families) || families.length > MAX_FAMILIES || !families.every(isFamily))
    throw new SealError('refused', `A rotation keeps the secrets of at most ${MAX_FAMILIES} cluster ids.`);
}
