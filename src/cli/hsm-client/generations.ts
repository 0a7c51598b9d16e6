/**
 * Detects the rollback of an HSM's files. Those files have a *generation*, a counter that only increases, and
 * this module saves its value for each HSM that a command logs in to. A lower number at the next unlock means
 * that an attacker or a restore has brought back old files, in which deleted users and keys may still exist.
 */

import { rm } from 'node:fs/promises';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { statePath, writePrivateFile } from '../installation/user-state.ts';

const HSM_ID = /^hsm-[0-9a-zA-Z]+$/;

const pathOf = (hsmId: string): string => statePath('hsm-generations', hsmId);

/** Returns the highest generation seen at a login to this HSM, or 0 if none is stored. */
export async function lastSeenGeneration(hsmId: string): Promise<number> {
  if (!HSM_ID.test(hsmId)) return 0;
  const found = await readFileIfExists(pathOf(hsmId)).catch(() => undefined);
  return Number(/^([0-9]{1,15})\n$/.exec(found ?? '')?.[1] ?? 0);
}

/** Forgets the HSM's generation, so that its present files are accepted. */
export async function forgetGeneration(hsmId: string): Promise<void> {
  if (HSM_ID.test(hsmId)) await rm(pathOf(hsmId), { force: true });
}

/** Stores the HSM's generation if it is higher than the stored one. Call it after a login. */
export async function rememberGeneration(connection: HsmConnection): Promise<void> {
  const { hsmId } = connection.peer;
  const { generation } = await connection.call('info', {});
  if (!HSM_ID.test(hsmId) || generation <= (await lastSeenGeneration(hsmId))) return;
  try {
    await writePrivateFile(pathOf(hsmId), `${generation}\n`);
  } catch {
    // Without a writable home folder, this check is unavailable. The other rollback checks still apply.
  }
}
