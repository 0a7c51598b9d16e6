/**
 * Stores which generation of each HSM's store this user saw at the last login. If the store is older at the next
 * unlock, an attacker or a restore put old files back, and deleted users and keys may exist again.
 */
import { mkdir } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { HsmConnection } from '../../hsm/client/connection.ts';
import { readFileIfExists, replaceFileDurably } from '../../platform/database/durable-file.ts';

const HSM_ID = /^hsm-[0-9a-zA-Z]+$/;

/** XDG Base Directory Specification, "XDG_STATE_HOME". */
const folder = (): string =>
  join(process.env.XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'lockholm', 'hsm-generations');

/** Returns the highest generation seen at a login to this HSM, or 0 if none is stored. */
export async function lastSeenGeneration(hsmId: string): Promise<number> {
  if (!HSM_ID.test(hsmId)) return 0;
  const found = await readFileIfExists(join(folder(), hsmId)).catch(() => undefined);
  return Number(/^([0-9]{1,15})\n$/.exec(found ?? '')?.[1] ?? 0);
}

/** Stores the HSM's generation if it is higher than the stored one. Call it after a login. */
export async function rememberGeneration(connection: HsmConnection): Promise<void> {
  const { hsmId } = connection.peer;
  const { generation } = await connection.call('info', {});
  if (!HSM_ID.test(hsmId) || generation <= (await lastSeenGeneration(hsmId))) return;
  try {
    await mkdir(folder(), { recursive: true, mode: 0o700 });
    await replaceFileDurably(join(folder(), hsmId), `${generation}\n`, 0o600);
  } catch {
    // Without a writable home folder, only the other checks protect the user.
  }
}
