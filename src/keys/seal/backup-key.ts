/** Opens the seal for a command that reads a backup, where no server is running. */
import { dirname } from 'node:path';
import { SealError } from './file/error.ts';
import type { SealFileSettings } from './program.ts';
import { ServerSeal } from './server-seal.ts';
import { type SealState, slotInWords } from './state.ts';

export type FindShares = (state: SealState) => Promise<readonly string[]>;

/**
 * Tries the file slot, the programs, and then the decrypted shares that `findShares` returns. The seal may
 * stay closed. A refused PIN is recorded in `data`. Before a restore there is no data folder, so the default
 * is beside the seal.
 */
export async function tryToOpen(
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

/** Rejects with SealError if no slot opens the seal. Its message begins with `need`. */
export async function requireOpenSeal(
  settings: SealFileSettings,
  findShares: FindShares,
  need: string,
  data?: string,
): Promise<ServerSeal> {
  const seal = await tryToOpen(settings, findShares, data);
  if (seal.isOpen) return seal;
  const slots = seal.describe().Slots.map((slot) => {
    const problem = slot.Kind === 'quorum' ? 'name the file of each with --share' : slot.Problem;
    return `\n  ${slotInWords(slot)}: ${problem}`;
  });
  throw new SealError('refused', `${need}, and no slot opened ${settings.seal}:${slots.join('')}`);
}
