/**
 * Unseals for a command that reads a backup while no server is running. The seal is the file that protects
 * the root key, and each of its slots is one unseal method (server-seal.ts).
 */
import { dirname } from 'node:path';
import { SealError } from './file/error.ts';
import type { SealFileSettings } from './program.ts';
import { ServerSeal } from './server-seal.ts';
import { type SealState, slotDescription } from './state.ts';

/** Returns the decrypted Shamir shares that are available for this seal. */
export type FindShares = (state: SealState) => Promise<readonly string[]>;

/**
 * Loads the seal and tries to unseal it: with a key in the file itself, then with the configured command or
 * PKCS #11 token, then with the Shamir shares that `findShares` returns. The result may still be sealed.
 * @param data The folder in which a refused PIN is recorded. It defaults to the seal's folder, because there
 *   is no data folder before a restore.
 */
export async function tryUnseal(
  settings: SealFileSettings,
  findShares: FindShares,
  data = dirname(settings.seal),
): Promise<ServerSeal> {
  const seal = new ServerSeal(settings.seal, () => ({ ...settings, data }));
  if (!seal.isOpen) await seal.tryPrograms();
  for (const share of seal.isOpen ? [] : await findShares(seal.describe()))
    if (!seal.isOpen) await seal.call({ call: 'share', share });
  return seal;
}

/**
 * Like `tryUnseal`, but rejects with SealError if no slot unseals. The error's message begins with `need`.
 */
export async function requireOpenSeal(
  settings: SealFileSettings,
  findShares: FindShares,
  need: string,
  data?: string,
): Promise<ServerSeal> {
  const seal = await tryUnseal(settings, findShares, data);
  requireUnsealed(settings, seal, need);
  return seal;
}

/** Throws SealError, which says what each slot lacks, if the seal is still sealed. */
export function requireUnsealed(settings: SealFileSettings, seal: ServerSeal, need: string): void {
  if (seal.isOpen) return;
  const slots = seal.describe().Slots.map((slot) => {
    const problem = slot.Kind === 'quorum' ? 'name the file of each with --share' : slot.Problem;
    return `\n  ${slotDescription(slot)}: ${problem}`;
  });
  throw new SealError('refused', `${need}, and no slot opened ${settings.seal}:${slots.join('')}`);
}
