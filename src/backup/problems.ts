/**
 * Detects the health problems of the backup and of a restored server, for `lockholm status` and the alerts.
 */

import { existsSync } from 'node:fs';
import { replacedPath } from '@lockholm/base/files/data-files';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import type { Problems } from '@lockholm/platform/service/problems';
import { idsWhere, listed } from '@lockholm/platform/service/problems';
import type { StartContext } from '@lockholm/settings/start-context';
import { isAtRisk } from './last-copies/list.ts';
import { listBackups } from './record.ts';
import { skippedContentText } from './repository/recovery-point.ts';
import type { BackupParts } from './status.ts';
import { describeLosses } from './volume-advice.ts';
import type { CapturedDisk, Captures } from './volumes/captures.ts';
import { capturedTimes } from './volumes/captures.ts';
import { describeFailure } from './write/backup.ts';

export type WatchedBackup = BackupParts &
  Pick<StartContext, 'settings' | 'live' | 'clock'> & {
    readonly volumeHost: VolumeClient;
    readonly captures: Pick<Captures, 'check' | 'drop' | 'listDamaged' | 'blocks' | 'walkBlocks'>;
  };

interface BackupState {
  /**
   * The time up to which changes are backed up, in milliseconds since the epoch, or 0 if there is no backup.
   */
  readonly backedUp: number;
  readonly volumes: readonly CapturedDisk[];
  /** Describes the lost volume data, if there is any. */
  readonly losses: string | undefined;
  /** Describes the last copies that the current chain lacks, if there are any. */
  readonly leftBehind: string | undefined;
}

/**
 * The age at which a backup counts as stale. A repository gets a recovery point every minute, even if nothing
 * changes. A daily on-demand backup (`snapshot`) may be two hours late.
 */
const STALE_MS = { repository: 3_600_000, snapshot: 26 * 3_600_000 };

/**
 * Returns how long a volume or EBS snapshot may wait for its capture (the frozen copy that is backed up), in
 * milliseconds. The argument is in seconds.
 */
export const captureGraceMs = (backupVolumeInterval: number): number =>
  backupVolumeInterval * 1000 + STALE_MS.repository;

const RESUME_ADVICE =
  'The restore may have brought back access that was revoked. Run `lockholm recover`, which shows that and resumes the accounts.';

export const backupProblems: Problems<WatchedBackup, BackupState> = {
  async read(backup) {
    const { rows, continuous, captures, lastCopies } = backup;
    const newest = (await listBackups(rows)).findLast(
      ({ value }) => value.status === 'Complete' && value.kind === undefined,
    );
    return {
      volumes: await capturedTimes(rows),
      losses: await describeLosses(await captures.check.listLosses(), backup),
      leftBehind: lastCopies.describe((await lastCopies.listLeftBehind()).filter(isAtRisk)),
      backedUp: Math.max(newest?.value.created ?? 0, continuous?.state.newest?.time ?? 0),
    };
  },
  kinds: {
    HandedOver: {
      level: 'unready',
      canWait: true,
      minutes: 30,
      summary: 'The server has been handed over to a successor, and refuses all calls.',
      advice:
        'Stop this server when its successor is working. To use this server again instead, run `lockholm backup hand-over --cancel`.',
      detect: ({ handOver }) => (handOver.isPaused ? 'the server is handed over' : undefined),
    },
    RecoveryMode: {
      alert: 'RecoveryMode',
      level: 'unready',
      minutes: 1,
      summary:
        'The server is in recovery mode, because its data was rolled back or is a copy. Serving that data could lose keys and permissions, or bring back revoked ones.',
      advice:
        'Run `lockholm recover`, which shows what was lost and how to continue. If this is a copy that was started by mistake, stop it.',
      // In recovery mode, the API process reports this itself, before the monitor exists
      // (server/api-process/recovery-mode.ts).
      detect: () => undefined,
    },
    VolumeDataLost: {
      level: 'critical',
      minutes: 0,
      summary:
        'The data of a volume or snapshot is missing, or older than its backup. The backup keeps its copy. An older volume can still be used, but no backup saves its new writes, and a restore discards them.',
      advice:
        'If the disk of the volumes is not mounted, mount it and restart. Otherwise have the owner stop using the volume, and restore the backup with the command in the problem’s details. ' +
        'To give up the data instead, see the choices that `lockholm recover` lists.',
      detect: (_, state) => state?.losses,
    },
    LastCopyLeftBehind: {
      level: 'critical',
      minutes: 5,
      summary:
        'The current backup lacks HSM keys, volumes or objects that the server cannot back up again. Only a former repository has them, or only an earlier seal can read them.',
      advice:
        'Keep the former repository and the earlier seal, and run the `lockholm backup carry-over` command in the problem’s details. ' +
        'If the HSMs are only locked, or their host is only switched off, the problem also ends when they are back. ' +
        'To give up the data instead, run `lockholm backup mark-lost`.',
      detect: (_, state) => state?.leftBehind,
    },
    VolumeBackupStale: {
      level: 'critical',
      minutes: 60,
      summary: 'The backup of a volume or snapshot is more than an hour overdue.',
      advice:
        'Look for `not captured` in the server log, and check that the repository is fast enough for the blocks that change. ' +
        'The server retries at each `backup-volume-interval`.',
      detect({ path, suspension, clock, continuous, live, handOver }, state) {
        if (path === null || !suspension.serverAllows('production') || handOver.isPaused) return undefined;
        const oldest = clock.now() - captureGraceMs(live.current.backupVolumeInterval);
        const known = new Map(continuous?.state.volumes);
        return idsWhere(
          state?.volumes,
          ({ id, captured, created }) =>
            (captured === undefined ? created : (known.get(id) ?? Infinity)) < oldest,
        );
      },
    },
    BackupFailing: {
      level: 'critical',
      minutes: 5,
      summary: 'The backup repository cannot be written or pruned.',
      advice:
        'Check that its disk is mounted and has space, or that its bucket can be reached; `lockholm status` shows the reason. ' +
        'The server then catches up. ' +
        'While the repository cannot be written, new key material is refused and changes are not backed up.',
      detect: ({ continuous, clock }) => continuous && describeFailure(continuous.state, clock.now()),
    },
    BackupSlow: {
      level: 'warning',
      minutes: 0,
      summary:
        'The backup repository is so slow that a change to a key or a permission has taken effect, but is not backed up yet.',
      advice:
        'Check the repository’s disk or bucket, and the network to it. The problem ends when the change is saved. ' +
        'If the server is lost before that, repeat that change on its successor before you resume the accounts.',
      detect: ({ continuous, path }) => (continuous?.hasLateChanges ? (path ?? undefined) : undefined),
    },
    BackupContentBehind: {
      alert: 'DiskAtReserve',
      level: 'critical',
      minutes: 5,
      summary: 'The backup repository has no space for content. Keys and permissions are still backed up.',
      advice:
        'Add space, and the backup catches up. You can also run `lockholm backup prune --now`, which erases the earlier recovery points of all accounts. That frees enough space ' +
        'unless the current content alone does not fit. ' +
        'The repository keeps overwritten and deleted content for `backup-days`. That content does not count towards any account’s limit.',
      detect: ({ continuous }) =>
        continuous?.state.shortfall && skippedContentText(continuous.state.shortfall),
    },
    BackupLacksContent: {
      level: 'critical',
      minutes: 5,
      summary: 'The newest recovery point lacks data that the server could not read, so a restore would too.',
      advice:
        'Check that the disk or bucket of the objects, and the volume host, are available. The server copies the data as soon as it can read it. ' +
        '`lockholm backup verify` names the items. If one is permanently lost, have its owner delete or replace it.',
      detect: ({ continuous }) => continuous?.state.lacking,
    },
    BackupStale: {
      level: 'warning',
      minutes: 30,
      summary:
        'There is no backup from the last hour, or from the last 26 hours if the server has no backup repository.',
      advice:
        'Set up backups: see docs/operations/backup-and-restore.md. If they are already set up, check that their target is mounted and has space. ' +
        'If this disk fails, keys created since the last backup are lost, with all data under them.',
      detect: ({ settings, suspension, clock, path, handOver }, state) =>
        settings.dev || !suspension.serverAllows('production') || handOver.isPaused
          ? undefined
          : state &&
            staleBackup(state, clock.now() - (path === null ? STALE_MS.snapshot : STALE_MS.repository)),
    },
    BackupIncomplete: {
      alert: 'ClusterNotBackedUp',
      level: 'warning',
      minutes: 30,
      summary: 'The latest keys and users of an HSM cluster may be missing from the backup.',
      advice:
        '`lockholm status` shows why the cluster cannot be backed up. If it is locked, have its tenant unlock it.',
      detect: ({ continuous }) =>
        listed(continuous?.state.newest?.staleClusters.map(({ clusterId }) => clusterId)),
    },
    ReplacedDataKept: {
      level: 'warning',
      minutes: 60,
      summary:
        'The data that `lockholm recover` has replaced is still on disk, with keys that may have been deleted since.',
      advice: 'Erase the folder `replaced` in the data folder once you need nothing from it.',
      detect: ({ settings }) =>
        existsSync(replacedPath(settings.data)) ? replacedPath(settings.data) : undefined,
    },
    NotPromoted: {
      alert: 'RestoreUnfinished',
      level: 'warning',
      minutes: 30,
      summary:
        'The server was restored but has not been promoted, so it writes no backups and runs no HSMs or scheduled jobs.',
      advice:
        'If it replaces a lost server, run `lockholm recover`. If this is a restore drill, stop the server when you are done.',
      detect: ({ suspension, settings }) =>
        !suspension.serverAllows('production') ? settings.data : undefined,
    },
    AllAccountsSuspended: {
      alert: 'RestoreUnfinished',
      // A higher level would fail the health checks. A load balancer would then withhold the calls with which
      // owners secure their accounts, and custodians approve the resumption.
      level: 'critical',
      minutes: 5,
      summary: 'Every account is suspended after a restore, so the server serves no application.',
      advice: RESUME_ADVICE,
      detect: ({ suspension }) =>
        suspension.serverState === 'resuming' ? undefined : listed(suspension.accountsIn('restored')),
    },
    AccountsSuspended: {
      alert: 'RestoreUnfinished',
      level: 'warning',
      minutes: 30,
      summary: 'Some accounts are still suspended after a restore.',
      advice: RESUME_ADVICE,
      detect: ({ suspension }) =>
        suspension.serverState === 'resuming' ? listed(suspension.accountsIn('restored')) : undefined,
    },
  },
};

function staleBackup({ backedUp }: BackupState, oldest: number): string | undefined {
  if (backedUp === 0) return 'the server knows of no complete backup';
  return backedUp < oldest ? `the newest is of ${new Date(backedUp).toISOString()}` : undefined;
}
