/**
 * Completes a restore at the first start of the data folder, before any request is served. It checks the MAC of the
 * manifest, then replays from the journal what changed after the backup. Each step can be repeated, so an interrupted
 * start continues here.
 */

import type { JsonObject } from '../../core/json.ts';
import type { Engine } from '../../engine/protocol/messages.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { joinChanges } from '../../platform/database/table.ts';
import { commitWithEvent, encodeServerEvent } from '../server-event.ts';
import { BackupError } from './errors.ts';
import { manifestRow } from './manifest.ts';
import { type BackupRecord, backupTable, factsOf, getBackup } from './record.ts';
import { applyReplay, type ReplaySummary } from './replay.ts';
import { replayBuckets } from './replay-buckets.ts';
import type { ReplayParts } from './replay-key.ts';
import { replayLocks } from './replay-locks.ts';
import { readReplayState } from './replay-state.ts';
import { type RestoreClustersParts, restoreClusters } from './restore-clusters.ts';
import { type RestoreMark, removeRestoreMark } from './restore-mark.ts';

export type FinishParts = ReplayParts & RestoreClustersParts;

/**
 * Verifies the manifest's MAC, and that the store is not older than the manifest. It MUST be called after the domain
 * state is loaded and before it changes. Rejects with BackupError `damaged`.
 */
export async function verifyRestored({ manifest, bytes, mac }: RestoreMark, engine: Engine): Promise<void> {
  const row = { ...manifestRow(manifest, bytes), mac: Buffer.from(mac, 'hex') };
  const { valid } = await engine.call('verifyRows', { rows: [row] });
  if (valid[0] !== true)
    throw tamperedBackup(manifest.id, 'was changed after it was made, or belongs to another server');
  const { epoch } = await engine.call('describeDomain', {});
  if (epoch < manifest.domain.epoch)
    throw tamperedBackup(manifest.id, 'had a later database than the one in this folder');
}

const tamperedBackup = (backup: string, why: string): BackupError =>
  new BackupError(
    'damaged',
    `the backup ${backup} that this folder was restored from ${why}: do not use it, and find out who can write to ` +
      'where it was kept. Restore another backup into a new folder',
  );

const SHOWN = 100;

/** Resolves when the server may serve requests, with the facts that were journalled. */
export async function finishRestore(mark: RestoreMark, parts: FinishParts): Promise<JsonObject> {
  const { manifest, survivingJournal, restored } = mark;
  const replay = await readReplayState(parts.journal, manifest.journal.inStore);
  const clusters = await restoreClusters(parts);
  const facts: JsonObject = {
    backup: manifest.id,
    backupCreated: new Date(manifest.created).toISOString(),
    restored: new Date(restored).toISOString(),
    survivingJournal,
    ...summary(await applyReplay(replay, parts)),
    bucketWarnings: list(await replayBuckets(manifest.journal.inStore, parts)),
    ...(await replayLocks(parts.journal, manifest.journal.inStore, parts)),
    hsmClustersRestored: list(clusters.restored),
    hsmClustersLost: list(clusters.lost),
  };
  const change = joinChanges(await completeRecord(mark, parts.rows), ...clusters.changes);
  await commitWithEvent(parts, encodeServerEvent(parts, 'RestoreCompleted', facts), (event) =>
    parts.rows.commit({ ...change, event }),
  );
  await removeRestoreMark(parts.data);
  return facts;
}

/** Shortens a long list to its exact count and its first entries. */
const list = (names: readonly string[]): JsonObject => ({
  count: names.length,
  first: names.slice(0, SHOWN),
});

function summary({ keysLost, materialsLost, eventsUnreadable, ...counts }: ReplaySummary): JsonObject {
  return {
    ...counts,
    keysLost: list(keysLost),
    materialsLost: list(materialsLost),
    eventsUnreadable: list(eventsUnreadable),
  };
}

/** Completes the record of the backup, which was still `Running` when the store was copied. */
async function completeRecord({ manifest }: RestoreMark, rows: Rows) {
  const stored = await getBackup(rows, manifest.id);
  if (stored === undefined || stored.value.status !== 'Running') return {};
  const value: BackupRecord = { ...stored.value, status: 'Complete', holds: factsOf(manifest) };
  return backupTable.update(stored, value);
}
