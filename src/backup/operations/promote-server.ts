/**
 * The operator operation with which `lockholm recover` and `lockholm backup promote` promote a server.
 *
 * A restored server starts as a restore drill: its accounts are suspended, and it writes no backups.
 * Promotion makes it the production server, which writes to its configured repository
 * (../restore/succession.ts). With `UpToDate`, it also resumes the accounts. Otherwise each account stays
 * suspended until the operator resumes it.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { flag, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import type { RestoreRecord } from '@lockholm/platform/auth/suspension/restore-record';
import { planResumption, restoreTable } from '@lockholm/platform/auth/suspension/restore-record';
import { getTheft, reportTheft } from '@lockholm/platform/auth/theft';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { markStolen } from '@lockholm/seal-rotation/renewal';
import { findLongerPeriods, formatAssignments } from '@lockholm/settings/saved';
import { backupTable, getBackup } from '../record.ts';
import { unknownBackupsId } from '../restore/finish.ts';
import { restoredStateOf, restoredTimeText } from '../restore/restored-time.ts';
import type { BackupParts } from '../status.ts';
import { type Backup, POINT_IS_WAITING } from '../write/backup.ts';

/** How long to wait for the first recovery point while HSMs or a leader are still starting. */
const FIRST_POINT_MS = 120_000;
/** How long to wait for the first recovery point if the repository has failed. */
const REPAIR_MS = 3000;
const RETRY_MS = 250;

/**
 * Promotes a restored server to production: it starts to write backups and run background work. An
 * interrupted call can be repeated.
 */
export const promoteServer = (parts: BackupParts) =>
  operatorOperation({
    name: 'PromoteServer',
    input: structure({
      /** The operator declares that the old server stopped at the restored time. */
      UpToDate: flag,
    }),
    output: structure(
      {
        RestoredTo: text,
        /** Set if the database may be older than `RestoredTo`. */
        MayBeOlder: flag,
        SuspendedAccounts: listOf(text),
        /** The accounts that the operator has suspended. They are not among `SuspendedAccounts`. */
        SuspendedByOperator: listOf(text),
        /**
         * The suspended accounts that cannot be resumed before they are secured, because a compromise is
         * recorded.
         */
        UnsecuredAccounts: listOf(text),
        /** Whether an off-site copy was restored, and no compromise has been recorded since. */
        MayBeCompromised: flag,
      },
      ['MayBeOlder'],
    ),
    readOnly: false,
    approval: {
      // A repeated call only completes the promotion that was approved.
      isExempt: () => parts.suspension.serverAllows('production'),
      describe({ UpToDate }) {
        const restore = parts.suspension.restore?.value;
        if (restore === undefined) throw notRestored();
        const effects = [
          `Make the copy that was restored to ${restoredTimeText(restoredStateOf(restore))} the real server.`,
          UpToDate
            ? 'Declare that the old server stopped at that time, and resume all accounts.'
            : 'All later changes are lost, including revocations. Each account stays suspended until it is resumed.',
          ...(UpToDate ? [] : ['If it continues the repository of the old server, that server stops.']),
          ...(restore.predatesTheft ? ['Record again that the seal and the data were stolen.'] : []),
        ];
        return { effects, accounts: 'all', boundTo: [] };
      },
    },
    audit: ['UpToDate'],
    async run({ UpToDate }, call) {
      const { suspension, rows, continuous } = parts;
      await suspension.load();
      const { restore } = suspension;
      if (restore === undefined) throw notRestored();
      const promoted = UpToDate ? 'up-to-date' : 'rolled-back';
      if (restore.value.promoted === 'no') {
        const follows = await checkRepository(restore.value, UpToDate, parts);
        checkRetention(restore.value, parts);
        await call.commit(await planPromotion(rows, restore, promoted, follows, call.time));
        await suspension.load();
      } else if (restore.value.promoted !== promoted)
        throw validationError(`This server was promoted already, as ${restore.value.promoted}.`);
      await parts.goLive();
      // This recovery point stops the old server, so it must be durable before any account is resumed.
      if (continuous !== undefined && !(await saveFirstPoint(continuous)))
        throw validationError(
          `The repository cannot be written: ${continuous.state.problem ?? POINT_IS_WAITING}. Repair that, and run this command again.`,
        );
      if (UpToDate) await resumeAccounts(parts, restore);
      const { isCopy = false, started } = restore.value;
      return {
        ...restoredStateOf(restore.value),
        SuspendedAccounts: suspension.accountsIn('restored'),
        SuspendedByOperator: suspension.accountsIn('suspended', 'suspended-restored'),
        UnsecuredAccounts: [...(await suspension.findUnsecured())],
        MayBeCompromised: isCopy && ((await getTheft(rows))?.reported ?? 0) < started,
      };
    },
  });

/** Returns the change that records the promotion, and a theft that the restored state lacks. */
async function planPromotion(
  rows: Rows,
  restore: Stored<RestoreRecord>,
  promoted: Exclude<RestoreRecord['promoted'], 'no'>,
  follows: string | undefined,
  now: number,
): Promise<RowsChange> {
  const { id, predatesTheft } = restore.value;
  // If the old server stopped at the restored time, it cannot have made later backups.
  const unknownBackups = promoted === 'up-to-date' ? await getBackup(rows, unknownBackupsId(id)) : undefined;
  return joinChanges(
    restoreTable.update(restore, { ...restore.value, promoted, ...(follows && { follows }) }),
    unknownBackups ? backupTable.delete(unknownBackups) : {},
    predatesTheft ? [await reportTheft(rows, now), await markStolen(rows)] : [],
  );
}

/** Resumes the accounts that this restore has suspended, except those that must be secured first. */
async function resumeAccounts(
  { suspension, rows }: BackupParts,
  restore: Stored<RestoreRecord>,
): Promise<void> {
  await retryConflicts(async () => {
    await suspension.load();
    const accounts = suspension.restoredAccounts.filter(
      ({ suspendedBy }) => suspendedBy === restore.value.id,
    );
    await rows.commit((await planResumption(rows, accounts, suspension.restore ?? restore)).change);
  });
  await suspension.load();
}

/**
 * Retries until the first recovery point is written, or the time runs out. The limit is long while the point
 * waits for starting HSMs or for a leader. After a failure of the repository it is short, and only gives the
 * backup time to notice a repair.
 */
async function saveFirstPoint(backup: Backup): Promise<boolean> {
  for (const began = performance.now(); ; await delay(RETRY_MS)) {
    if (await backup.save()) return true;
    const { problem, isWaiting } = backup.state;
    const hasFailed = problem !== undefined && !isWaiting;
    if (performance.now() - began > (hasFailed ? REPAIR_MS : FIRST_POINT_MS)) return false;
  }
}

const notRestored = () => validationError('This server was not restored, so there is nothing to promote.');

/**
 * Throws if the server would erase anything sooner than the original one did. Erasure begins with the
 * promotion and is permanent, and the settings may be an outdated copy, or the defaults.
 */
function checkRetention({ retention, isRetentionUnknown }: RestoreRecord, { live }: BackupParts): void {
  if (retention === undefined) return;
  // The saved periods are the given ones. If the custodians have approved another period, that is in force.
  const longer = findLongerPeriods(findLongerPeriods(retention, live.given), live.current);
  if (Object.keys(longer).length === 0) return;
  // A restart does not change a cluster's shared settings.
  const inCluster =
    live.current.store === null ? '' : ' Then run lockholm admin reload on this node, and restart all nodes.';
  const reason = isRetentionUnknown
    ? 'The saved retention periods of the original server are damaged, so this server might erase older recovery points or data.'
    : 'This server has shorter retention periods than the original one, so it would erase older recovery points or data.';
  throw validationError(
    `${reason} Set ${formatAssignments(longer)} in its configuration, and restart it.${inCluster} After that, run this command again. You can shorten the periods after the promotion.`,
  );
}

/** Rejects unless the configured repository suits the promotion. Returns `RestoreRecord.follows`. */
async function checkRepository(
  restore: RestoreRecord,
  isUpToDate: boolean,
  { succession }: BackupParts,
): Promise<string | undefined> {
  if (isUpToDate && restore.newestPoint === null)
    throw validationError(
      'This server was restored to an earlier recovery point, so it is not up to date: revoked access and destroyed keys may be back. Run lockholm recover instead.',
    );
  const { follows, waitSeconds } = await succession.examine(restore);
  if (isUpToDate && follows === undefined)
    throw validationError('Start this server with --backup set to the repository that it was restored from.');
  // With `UpToDate`, the operator has declared that the old server has stopped.
  if (!isUpToDate && waitSeconds > 0)
    throw validationError(
      `The old server may still be running. If its repository is still unchanged in ${waitSeconds} seconds, this server can be promoted.`,
    );
  return follows;
}
