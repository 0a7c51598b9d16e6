/**
 * Deletes the material of KMS keys from the reachable HSMs of a CloudHSM key store, and cleans up orphaned
 * HSM keys. Material may remain in unreachable HSMs, and remains in the cluster's backups (KMS developer
 * guide, "Deleting KMS keys from an AWS CloudHSM key store").
 */

import { assertDefined, type KeyId, parseKeyId } from '@lockholm/base/ids';
import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { jobTable } from '@lockholm/platform/jobs/job-record';
import type { ErasureReceipt, HsmMaterial } from '../../model/backend.ts';
import { isConnected, KMS_USER } from '../../model/cloudhsm-key-store.ts';
import type { Keys } from '../../model/key-lookup.ts';
import { DROP_ORPHAN, type OrphanTimer } from '../../model/timers.ts';
import type { Connections } from './connections.ts';
import { readStoreReceipt } from './receipt.ts';
import type { StoreParts } from './stores.ts';

/** Deletes a key and returns the receipt. Returns undefined if no HSM can be reached or none has the key. */
export async function eraseKey(
  { store, handle }: Pick<HsmMaterial, 'store' | 'handle'>,
  connections: Pick<Connections, 'pool'>,
  warn: StoreParts['warn'],
): Promise<ErasureReceipt | undefined> {
  try {
    const pool = await connections.pool(store);
    // List all HSMs that ever had the key. The signed receipt of the deletion names only the cluster's
    // current members, but former members may still have the key.
    const holders = await pool.holders();
    const { receipt, peer } = await pool.run(async ({ connection }) => ({
      ...(await connection.call('deleteKey', { handle })),
      peer: connection.peer,
    }));
    const statement = readStoreReceipt(receipt, peer);
    const everywhere =
      statement.type === 'deletion' &&
      statement.handle === handle &&
      statement.notReached.length === 0 &&
      holders?.every((id) => statement.erased.includes(id)) === true;
    return { receipt: Buffer.from(receipt).toString('base64'), everywhere };
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    warn('hsm-key-not-erased', { store: store.id, handle, error: error.code });
    return undefined;
  }
}

const ORPHAN_RETRY_MS = 3_600_000;
const PAGE = 10;

/**
 * Runs the job that deletes an orphaned HSM key, that is, a key whose KMS key was never committed, or was
 * destroyed while the HSMs could not erase the material.
 */
export async function dropOrphan(timer: OrphanTimer, keys: Keys, parts: StoreParts): Promise<void> {
  const { storeId, keyId, isIdChosen } = timer;
  const id = assertDefined(parseKeyId(keyId), 'key id');
  if (!isIdChosen && (await keys.get(timer, id)) !== undefined) return;
  const stored = await parts.keyStores.get(timer, storeId);
  if (stored === undefined) return;
  if (!isConnected(stored.value)) {
    const due = parts.clock.now() + ORPHAN_RETRY_MS;
    return parts.rows.commit(parts.timers.dropOrphanAt(stored.value, keyId, due, isIdChosen));
  }
  const pool = await parts.connections.pool(stored.value);
  await pool.run(async ({ connection }) => {
    if (!isIdChosen) return deleteLeftovers(connection, id);
    // The caller chose the key id, so several CreateKey attempts may have used this label. Each attempt
    // schedules this job before it generates a key. If no later job is scheduled, every listed key belongs to
    // an attempt that has ended. Otherwise the later job deletes the leftovers of all attempts.
    const handles = await findLabelled(connection, id);
    if (await hasLaterTimer(timer, parts)) return;
    const used = (await keys.get(timer, id))?.value.inStore;
    await deleteKeys(
      connection,
      handles.filter((handle) => used?.id !== storeId || handle !== used.handle),
    );
  });
}

async function hasLaterTimer({ storeId, keyId }: OrphanTimer, { rows, clock }: StoreParts): Promise<boolean> {
  const now = clock.now();
  for await (const { value } of scanAll(rows, jobTable, `${DROP_ORPHAN}/`))
    if (value.due > now && value.payload.storeId === storeId && value.payload.keyId === keyId) return true;
  return false;
}

/**
 * Deletes the HSM keys of `kmsuser` (the key store's HSM user) that have this label. The caller must ensure
 * that no KMS key has this id.
 */
export const deleteLeftovers = async (connection: HsmConnection, label: KeyId): Promise<void> =>
  deleteKeys(connection, await findLabelled(connection, label));

async function findLabelled(connection: HsmConnection, label: KeyId): Promise<readonly string[]> {
  const { keys } = await connection.call('findKeys', { label, after: '', limit: PAGE });
  return keys.filter(({ owner }) => owner === KMS_USER).map(({ handle }) => handle);
}

async function deleteKeys(connection: HsmConnection, handles: readonly string[]): Promise<void> {
  for (const handle of handles)
    await connection.call('deleteKey', { handle }).catch((error: unknown) => {
      // An earlier try may have deleted it meanwhile.
      if (!(error instanceof HsmError && error.code === 'not-found')) throw error;
    });
}
