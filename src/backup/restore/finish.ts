/**
 * Completes a restore when the restored server first starts. It suspends the accounts and updates the
 * database in one commit, before any request is served.
 */

import { rm } from 'node:fs/promises';
import { beginNewLog } from '@lockholm/audit-tree/identity';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { pendingRestorePath, recoveryModePath } from '@lockholm/base/files/data-files';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { parseAccountId, rootArn } from '@lockholm/base/ids';
import type { ClusterImages } from '@lockholm/cloudhsm';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { AUTHORITY_ROW, authorityTable } from '@lockholm/platform/auth/stored-authority-row';
import {
  RESTORE_ROW,
  type RestoreOrigin,
  type RestoreRecord,
  restoreTable,
} from '@lockholm/platform/auth/suspension/restore-record';
import { reportTheft } from '@lockholm/platform/auth/theft';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { isDamaged } from '@lockholm/platform/database/damage';
import type { Queryable } from '@lockholm/platform/database/postgres';
import { completeRestore } from '@lockholm/platform/database/restore';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { getPastDamage, scanAll, scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import { trustedTimeOfPoint } from '@lockholm/platform/jobs/clock-guard';
import { recipientAt, recipientTable } from '@lockholm/platform/service/custodians/recipients';
import type { EventParts } from '@lockholm/platform/service/server-event';
import { commitWithEvent, encodeServerEvent } from '@lockholm/platform/service/server-event';
import { markStolen } from '@lockholm/seal-rotation/renewal';
import { LONGEST_PERIODS, pickRetentionPeriods } from '@lockholm/settings/saved';
import { SAVED_SETTINGS_ROW, savedSettingsTable } from '@lockholm/settings/saved-row';
import { copyPlace, copyRecordTable, copyRowId } from '../last-copies/records.ts';
import { backupTable, listBackups, withPoint } from '../record.ts';
import { isInPlace, isOfSingleServer, type PendingRestore } from './pending-restore.ts';
import { settleHostedVolumes, settleVolumes } from './settle-volumes.ts';

export interface FinishParts extends EventParts {
  readonly rows: Rows;
  readonly clusters: Pick<ClusterImages, 'restore'>;
  readonly volumeHost: VolumeClient;
  readonly domainKeys: readonly number[];
}

/** Returns the id of the placeholder record for any backups that were made after the restored time. */
export const unknownBackupsId = (restore: string): string => `unknown-${restore}`;

/** Suspends all accounts, recreates the HSMs, and records the restore in the log of each account. */
export async function finishRestore(pendingRestore: PendingRestore, parts: FinishParts): Promise<void> {
  const { rows, clock } = parts;
  const before = await rows.get(restoreTable, RESTORE_ROW);
  // An earlier start may have been killed between the commit and the removal of the pending restore.
  if (before?.value.id !== pendingRestore.id) {
    const { id, time, newestPoint } = pendingRestore;
    const started = clock.now();
    // The access keys that seem to have been created after the restore, because a clock was wrong.
    const postdatedKeys: string[] = [];
    // A damaged key may be repaired later, and must not then count as created after the restore.
    for await (const key of scanAllPastDamage(rows, accessKeyTable, ''))
      if (isDamaged(key) || key.value.created >= started) postdatedKeys.push(key.id);
    const accounts = await Array.fromAsync(scanAllPastDamage(rows, accountTable, ''));
    // An account that an earlier rollback suspended keeps that suspension, so that `promote` does not resume
    // it.
    const suspenderOf = (account: string): string => before?.value.unmarkedAccounts?.[account] ?? id;
    // The accounts whose rows are damaged, and so cannot be marked as suspended.
    const unmarked = accounts.filter(isDamaged).map((row) => [row.id, suspenderOf(row.id)] as const);
    const clusters = await parts.clusters.restore(pendingRestore.clusters, isInPlace(pendingRestore));
    const change = joinChanges(
      restoreTable.upsert(RESTORE_ROW, before, {
        ...originOf(pendingRestore, before?.value),
        ...(await readRetention(pendingRestore, rows)),
        started,
        postdatedKeys,
        ...(unmarked.length > 0 && { unmarkedAccounts: Object.fromEntries(unmarked) }),
        promoted: 'no',
      }),
      accounts.map((row) => {
        if (isDamaged(row)) return {};
        const suspendedSince = pendingRestore.laterSuspensions?.[row.id];
        return accountTable.update(row, {
          suspendedBy: suspenderOf(row.id),
          ...(suspendedSince !== undefined && { suspendedSince }),
          ...row.value,
        });
      }),
      await backupRecords(pendingRestore, started, parts),
      await Array.fromAsync(imageRecords(pendingRestore, rows)),
      clusters.change,
      await beginNewLog(rows),
      pendingRestore.isStolen ? await recordTheft(rows, started) : {},
      pendingRestore.isStolen || pendingRestore.store === 'kept' ? await discardAuthority(rows) : {},
      await Array.fromAsync(withdrawAnnouncements(rows, time)),
      await (isOfSingleServer(pendingRestore)
        ? settleVolumes(rows, parts.volumeHost, started)
        : settleHostedVolumes(rows, pendingRestore, started)),
    );
    const facts = { restore: id, restoredTo: isoTime(time), isRollback: newestPoint === null };
    const own = encodeServerEvent(parts, 'RestoreCompleted', {
      ...facts,
      backup: pendingRestore.backup,
      hsmClustersLost: clusters.lost,
      ...(pendingRestore.isStolen && { stolen: true }),
    });
    // Skip an account id that does not parse, because damage can hit the id of a row too.
    const copies = accounts
      .flatMap((row) => parseAccountId(row.id) ?? [])
      .map((account) => encodeServerEvent(parts, 'AccountRestored', facts, [rootArn(account)], account));
    await commitWithEvent(parts, { ...own, copies }, (event) => rows.commit({ ...change, event }));
  }
}

/** Returns what the record keeps of the pending restore. `before` is the record of an earlier restore. */
const originOf = (
  pending: PendingRestore,
  before: RestoreRecord | undefined,
): RestoreOrigin & Pick<RestoreRecord, 'isKept'> => ({
  id: pending.id,
  time: pending.time,
  newestPoint: pending.newestPoint,
  ...(pending.isRecovery && { isRecovery: true }),
  ...(pending.store === 'kept' && { isKept: true }),
  ...(pending.isCopy && { isCopy: true }),
  ...(pending.predatesTheft && { predatesTheft: true }),
  ...((pending.mayLackFacts || before?.mayLackFacts) && { mayLackFacts: true }),
});

/**
 * Returns the change that records a theft. It is part of the commit that suspends the accounts, so no state
 * of the server, and no recovery point of its new repository, lacks the record. It replaces the record of any
 * earlier theft, so accounts that were secured then are not secured now.
 */
async function recordTheft(rows: Rows, now: number): Promise<RowsChange> {
  return joinChanges(await reportTheft(rows, now), await markStolen(rows));
}

/**
 * Returns the change that discards the database's copy of the local CA, which was stolen, or may be older
 * than the CA in the data folder.
 */
async function discardAuthority(rows: Rows): Promise<RowsChange> {
  const authority = await rows.get(authorityTable, AUTHORITY_ROW);
  return authority === undefined ? {} : authorityTable.delete(authority);
}

/**
 * Removes the pending restore, and lets the other nodes start. The services MUST have started already,
 * because that is when they claim the bucket.
 */
export async function endRestore({ id }: PendingRestore, data: string, database?: Queryable): Promise<void> {
  if (database !== undefined) await completeRestore(database, id);
  // All accounts are suspended by now.
  await rm(recoveryModePath(data), { force: true });
  await rm(pendingRestorePath(data));
  await syncFolder(data);
}

/**
 * Withdraws the pending announcements of a new recipient, the public key to which an account's root access
 * keys are encrypted. An account may have objected to an announcement after the restored time, and that
 * objection is lost. Rejects for a damaged row, whose repair would bring the announcement back.
 */
async function* withdrawAnnouncements(rows: Rows, time: number): AsyncGenerator<RowsChange> {
  const trusted = await trustedTimeOfPoint(rows, time);
  for await (const row of scanAll(rows, recipientTable, '')) {
    const { announced, ...kept } = recipientAt(row.value, trusted);
    if (announced !== undefined) yield recipientTable.update(row, kept);
  }
}

/**
 * Returns the retention periods to keep. Later in this start, the server overwrites the saved settings. If
 * their row is damaged, any period but the longest might erase what the original server kept.
 */
async function readRetention({ keepsRetention }: PendingRestore, rows: Rows) {
  if (!keepsRetention) return {};
  const saved = await getPastDamage(rows, savedSettingsTable, SAVED_SETTINGS_ROW);
  if (saved !== undefined && isDamaged(saved))
    return { retention: LONGEST_PERIODS, isRetentionUnknown: true as const };
  return { retention: pickRetentionPeriods(saved?.value ?? {}) };
}

/** Records the images of the restored recovery point, whose rows were read before its images were made. */
async function* imageRecords(
  { images = [], backup, path, seal }: PendingRestore,
  rows: Rows,
): AsyncGenerator<RowsChange> {
  const place = copyPlace(backup, path, seal);
  for (const image of images) {
    const { clusterId: id } = image;
    const stored = await getPastDamage(rows, copyRecordTable, copyRowId(id));
    if (stored === undefined || !isDamaged(stored))
      yield copyRecordTable.upsert(copyRowId(id), stored, { kind: 'image', id, place, isLeft: false, image });
  }
}

/**
 * Returns the changes that bring the backup records up to date. A backup cannot contain the record of its own
 * completion, or any record of later backups.
 */
async function backupRecords(
  pendingRestore: PendingRestore,
  now: number,
  { rows, domainKeys }: FinishParts,
): Promise<readonly RowsChange[]> {
  const known = await listBackups(rows);
  const held = { time: pendingRestore.time, domainKeys, clusters: pendingRestore.clusters };
  const base = { created: pendingRestore.time, status: 'Complete' } as const;
  const unknown = unknownBackupsId(pendingRestore.id);
  const provider = isBucketUrl(pendingRestore.path) && { provider: pendingRestore.path };
  return [
    ...known
      .filter(({ value }) => value.status === 'Running')
      .map((row) =>
        backupTable.update(row, withPoint({ ...row.value, status: 'Complete', completed: now }, held)),
      ),
    isInPlace(pendingRestore) || known.some(({ id }) => id === pendingRestore.backup)
      ? {}
      : backupTable.insert(
          pendingRestore.backup,
          withPoint(
            {
              ...base,
              id: pendingRestore.backup,
              kind: 'repository',
              path: pendingRestore.path,
              ...provider,
            },
            held,
          ),
        ),
    backupTable.insert(
      unknown,
      withPoint({ ...base, id: unknown, kind: 'unknown', path: '', completed: now }, held),
    ),
  ];
}
