/**
 * Detects the health problems of the server as a whole, for `lockholm status` and the alerts: those of its
 * machine, database, nodes, listeners, settings and multi-party approval.
 */

import { restoreCommand } from '@lockholm/backup/inspect';
import type { DiskSpace } from '@lockholm/base/files/disk-gauge';
import type { DiskSpaceMonitor } from '@lockholm/base/files/disk-monitor';
import type { JournalBudget } from '@lockholm/platform/api/journal-budget';
import type { Pipeline } from '@lockholm/platform/api/pipeline';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { LeaderJobs } from '@lockholm/platform/jobs/leader-jobs';
import { isReviewOverdue, listActions } from '@lockholm/platform/service/custodians/actions';
import type { Problems } from '@lockholm/platform/service/problems';
import { listed } from '@lockholm/platform/service/problems';
import type { SharedSettings } from '@lockholm/settings/shared';
import type { StartContext } from '@lockholm/settings/start-context';
import type { EngineWatch } from './engine-watch.ts';
import { describeLowDisks } from './monitoring/disks.ts';
import type { FailedAuthentication } from './monitoring/failed-authentication.ts';
import type { TrustEntry, TrustList } from './tls/trust-list.ts';

export interface WatchedServer extends Pick<StartContext, 'live' | 'clock'> {
  readonly isStarting: () => boolean;
  /** Returns the values in the init file that an earlier start has misread. */
  readonly misreadInit: () => readonly string[];
  readonly rows: Rows;
  readonly pipeline: Pick<Pipeline, 'unready'>;
  /** The limit on how much of the audit log one account may write. */
  readonly budget: Pick<JournalBudget, 'problem'>;
  readonly failures: Pick<FailedAuthentication, 'problem'>;
  /** The state of the engines and of the key host. */
  readonly watch: Pick<EngineWatch, 'unready' | 'keyHostProblem' | 'stall'>;
  readonly jobs: Pick<LeaderJobs, 'status'>;
  readonly disks: Pick<DiskSpaceMonitor, 'problem'>;
  /** Returns the last measurement of each disk that the server or one of its hosts writes to. */
  readonly measureDisks: () => readonly DiskSpace[];
  readonly refreshDisks: () => Promise<void>;
  readonly erasureProblem: () => string | undefined;
  readonly trust: Pick<TrustList, 'api' | 'entries'>;
  /** Returns the settings that are not applied, because the custodians have not approved them. */
  readonly custodians: { heldBack(): readonly string[] };
  readonly backups: { differsFromLeader(): Promise<boolean> };
  /** Resolves with the last restore drill, if it tested the present backup. */
  readonly findLastDrill: () => Promise<{ readonly time: number; readonly passed: boolean } | undefined>;
  /** The scrub is the background check that finds and repairs damage. */
  readonly scrub: { failingChecks(): Promise<readonly string[]> };
  readonly health: NodeHealth;
  readonly sharedSettings: Pick<SharedSettings, 'differing'>;
}

/** The problems that depend on the deployment. Most are among nodes, or between a node and PostgreSQL. */
export interface NodeHealth {
  /** Returns the paths without which a single server refuses to start, if they are gone. */
  missingFiles(): readonly string[];
  databaseProblem(): string | undefined;
  /** Whether calls are waiting for the database, although they may not fail yet. */
  isWaitingForDatabase(): boolean;
  clockProblem(): string | undefined;
  leaderProblem(): string | undefined;
  /** Returns the host and folder of each node that has stopped sending heartbeats. */
  lostNodes(): readonly string[];
  /** Returns the database's name if its size is neither declared nor measured. */
  databaseOfUnknownSize(): string | undefined;
  /** Resolves with the database's name if it replicates asynchronously. */
  asynchronousDatabase(): Promise<string | undefined>;
  /** Resolves with the name of a standby without which the database would commit nothing. */
  loneStandby(): Promise<string | undefined>;
}

interface ServerState {
  readonly overdueReviews: number;
  readonly asynchronousDatabase: string | undefined;
  readonly loneStandby: string | undefined;
  readonly hasOtherBackup: boolean;
  readonly failingChecks: readonly string[];
  readonly failedDrill: number | undefined;
}

const HOW_TO_REPLACE =
  '`lockholm status` names the setting. Replace its files, and run `lockholm admin reload`. Only `attestation-roots` needs a restart. For the CA of `tls: auto`, run `lockholm admin ca replace` instead.';

export const serverProblems = {
  async read({ rows, clock, health, backups, scrub, refreshDisks, findLastDrill }) {
    await refreshDisks();
    const drill = await findLastDrill();
    return {
      overdueReviews: (await listActions(rows)).filter((one) => isReviewOverdue(one, clock.now())).length,
      asynchronousDatabase: await health.asynchronousDatabase(),
      loneStandby: await health.loneStandby(),
      hasOtherBackup: await backups.differsFromLeader(),
      failingChecks: await scrub.failingChecks(),
      failedDrill: drill?.passed === false ? drill.time : undefined,
    };
  },
  kinds: {
    Starting: {
      level: 'unready',
      minutes: 10,
      summary: 'The server has not finished starting.',
      advice:
        'The server log shows what it is waiting for, such as the database. A large init file can also delay the start.',
      detect: ({ isStarting }) => (isStarting() ? 'the server is starting' : undefined),
    },
    DatabaseUnavailable: {
      level: 'unready',
      minutes: 1,
      summary: 'PostgreSQL does not answer this node, so calls wait for `store-wait`, and then fail.',
      advice:
        'The server log has the cause. Check the database, the network and the password. Do not restart the node: ' +
        'it resumes automatically.',
      detect: ({ health }) => health.databaseProblem(),
    },
    ClockOffset: {
      level: 'unready',
      canWait: true,
      minutes: 1,
      summary:
        'The clock of this node differs from that of the database, so it refuses calls and cannot become the leader.',
      advice: 'Find out which of the two is wrong, and synchronise it. The node resumes automatically.',
      detect: ({ health }) => health.clockProblem(),
    },
    AuditLogUnwritable: {
      alert: 'DiskUnwritable',
      level: 'unready',
      minutes: 1,
      summary: 'The audit log cannot be written, so every call fails.',
      advice:
        'Find the cause in the server log. If the disk is full, free some space; the next successful call ends the problem. ' +
        'After an I/O error, repair the disk and restart the server.',
      detect: ({ pipeline }) => pipeline.unready,
    },
    DiskFull: {
      alert: 'DiskUnwritable',
      level: 'unready',
      minutes: 0,
      summary: 'The disk under the database or the audit log is full.',
      advice:
        'Enlarge the disk, or free at least 8 MiB outside the data folder. The server resumes automatically, ' +
        'and nothing that it acknowledged is lost.',
      detect: ({ disks }) => disks.problem,
    },
    KeyHostUnavailable: {
      level: 'unready',
      minutes: 1,
      summary: 'The key host is unreachable or sealed, so keys cannot be used.',
      advice:
        '`lockholm seal show` and the server log name the cause. The server resumes automatically when the key ' +
        'host is back. If it is sealed, its share holders run `lockholm seal unseal` there. After `lockholm machine revoke-access`, the server ' +
        'needs a copy of the new pre-shared key. Replace a lost key host with `lockholm init --restore`.',
      detect: ({ watch }) => watch.keyHostProblem,
    },
    EngineUnavailable: {
      level: 'unready',
      minutes: 1,
      summary: 'A cryptographic engine is not responding, so keys cannot be used.',
      advice:
        'The server restarts it automatically. If the problem lasts, look for `child-restart` in the server log, ' +
        'and check whether the machine has run out of memory.',
      detect: ({ watch }) => watch.unready,
    },
    EngineStalled: {
      level: 'unready',
      canWait: true,
      // Each answer ends the problem, so repeated stalls would never last for a minute.
      minutes: 0,
      summary:
        'A cryptographic engine has left a call unanswered for more than five seconds, so calls that use keys are slow or fail.',
      advice:
        'The problem ends when the engine has caught up, and an engine that hangs is restarted within about two minutes. ' +
        'Check the processor load and memory of the machine that runs the engines. With a key host, also check its disk and the network. ' +
        '`lockholm audit tail` shows whose calls came just before the stall.',
      detect: ({ watch }) => watch.stall,
    },
    CertificateUnusable: {
      alert: 'CertificateInvalid',
      level: 'degraded',
      minutes: 0,
      summary: 'The TLS certificate in use is expired or otherwise invalid, so clients refuse to connect.',
      advice:
        'Check the clock, then replace the files of `tls-cert` and `tls-key`. The server loads them within seconds.',
      detect: ({ trust, clock }) => trust.api?.validity?.problem(clock.now()),
    },
    CertificateExpired: {
      alert: 'CertificateInvalid',
      level: 'critical',
      minutes: 0,
      summary:
        'A certificate or CA other than that of the API is expired or otherwise invalid, so new connections that need it fail.',
      advice: `Check the clock. ${HOW_TO_REPLACE}`,
      detect: ({ trust, clock }) =>
        describeEach(trust, ({ use, validity }) =>
          use === 'api' ? undefined : validity?.problem(clock.now()),
        ),
    },
    DataFileMissing: {
      level: 'critical',
      minutes: 1,
      summary:
        'The database, the audit log or the node’s name was removed from the data folder, so the server would not start again.',
      advice:
        'If the file was moved, move it back. Otherwise check the backup with `lockholm backup drill` before you stop the server, ' +
        'and restore it with the command that `lockholm status` shows.',
      detect({ health, live }) {
        const missing = listed(health.missingFiles());
        return missing && `${missing}. To restore the backup: ${restoreCommand(live.current)}`;
      },
    },
    NoLeader: {
      level: 'warning',
      minutes: 1,
      summary:
        'No node is known to be the leader, so rotations, deletions and other background work may have stopped.',
      advice:
        '`lockholm status` lists the nodes. A node can become the leader only if its clock is right and it can write to the database.',
      detect: ({ health }) => health.leaderProblem(),
    },
    DrillFailed: {
      level: 'warning',
      minutes: 0,
      summary: 'The last restore drill failed, so a restore may fail or lose data.',
      advice:
        'Run `lockholm backup drill` again, and fix what it reports. The problem ends when a drill passes.',
      detect: (_, state) =>
        state?.failedDrill === undefined
          ? undefined
          : `the drill of ${new Date(state.failedDrill).toISOString()}`,
    },
    ReplicationAsynchronous: {
      level: 'warning',
      minutes: 30,
      summary:
        'PostgreSQL replicates asynchronously, and there is no backup repository, so a failover can lose keys and undo revocations.',
      advice:
        'Configure a backup repository with the `backup` setting, or make a standby synchronous: see docs/deployment/postgresql-failover.md.',
      detect: ({ live }, state) => (live.current.backup === null ? state?.asynchronousDatabase : undefined),
    },
    LoneSynchronousStandby: {
      level: 'warning',
      minutes: 30,
      summary:
        'PostgreSQL waits for a synchronous standby that has no substitute, so every call would fail while that standby is unavailable.',
      advice:
        'Run PostgreSQL under Patroni with `synchronous_mode`, which stops waiting for a lost standby. ' +
        'Or add a standby, and list it in `synchronous_standby_names` without raising the number that commits wait for.',
      detect: (_, state) => state?.loneStandby,
    },
    NodeLost: {
      level: 'warning',
      minutes: 5,
      summary: 'A node has stopped sending heartbeats without shutting down, so fewer nodes serve the calls.',
      advice:
        '`lockholm status` names its host and data folder. Start it again, or start another node to replace it. ' +
        'The problem also ends after a day.',
      detect: ({ health }) => listed(health.lostNodes()),
    },
    DiskLow: {
      level: 'warning',
      minutes: 10,
      summary:
        'A disk of the server, its backup or its hosts has less than 10% and less than 50 GiB free. The disk of the backup is also low with less than 128 MiB free, once it is half full.',
      advice:
        'Enlarge the disk before calls fail. `lockholm admin storage usage` shows what each account holds. ' +
        'The backup also keeps overwritten and deleted content, which that command does not show. A lower `backup-days` shrinks it. ' +
        'The audit log grows without limit unless `audit-retention-days` is set. On nodes, raise `store-size` with the disk, and run `lockholm admin reload`.',
      detect: ({ measureDisks }) => describeLowDisks(measureDisks()),
    },
    StoreSizeUnknown: {
      level: 'warning',
      minutes: 5,
      summary:
        'The disk space available to PostgreSQL is not known, so one account could fill it without a warning.',
      advice:
        "Set `store-size` on every node to the size of the database's disk, minus the space for its write-ahead log. " +
        'Nodes measure the disk themselves only if their role has `pg_execute_server_program`.',
      detect: ({ health }) => health.databaseOfUnknownSize(),
    },
    CertificateRejected: {
      alert: 'CertificateNeedsRenewal',
      level: 'warning',
      minutes: 5,
      summary: 'The files of a certificate or CA cannot be used, so the previous version stays in use.',
      advice:
        '`lockholm status` shows why. Correct the files before the next restart, because the previous certificate is only in memory. ' +
        'With `tls: auto`, restart the server instead: it restores the files, or prints the command that does.',
      detect: ({ trust }) => listed(trust.entries().flatMap(({ rejection }) => rejection ?? [])),
    },
    CertificateExpiring: {
      alert: 'CertificateNeedsRenewal',
      level: 'warning',
      minutes: 10,
      summary:
        'A certificate has less than 14 days left, or a CA less than 90, and less than a quarter of its lifetime.',
      advice: `Find out why it was not renewed. ${HOW_TO_REPLACE}`,
      detect: ({ trust, clock }) =>
        describeEach(trust, ({ validity }) =>
          validity?.problem(clock.now()) ? undefined : validity?.warning(clock.now()),
        ),
    },
    AuthenticationFailures: {
      level: 'warning',
      // A single burst is reported for five minutes, and needs no operator.
      minutes: 10,
      summary: 'At least 50 requests failed authentication within a minute.',
      advice:
        '`lockholm audit tail --json --event AuthenticationFailed` shows their addresses and access keys. ' +
        'Rely on the address, because any client can name your access key. ' +
        'Correct the credentials or the clock of your own clients, and block other addresses. The problem ends after 15 quiet minutes at most.',
      detect: ({ failures }) => failures.problem,
    },
    CallsThrottled: {
      level: 'warning',
      minutes: 5,
      summary: 'Calls of an account are throttled to save space in the audit log.',
      advice:
        '`lockholm audit tail --json --event CallsThrottled` shows the callers. Stop the flood, ' +
        'or raise `audit-budget` if the calls are legitimate.',
      detect: ({ budget }) => budget.problem,
    },
    ErasureFailed: {
      alert: 'JobFailing',
      level: 'warning',
      minutes: 15,
      summary: 'Deleted secrets may still be in the files of the database.',
      advice:
        'Stop other programs that read the database, and check that its disk has free space. The server retries automatically.',
      detect: ({ erasureProblem }) => erasureProblem(),
    },
    JobFailing: {
      alert: 'JobFailing',
      level: 'warning',
      minutes: 15,
      summary: 'A background job, such as a rotation, a deletion or the scrub, is failing.',
      advice: 'Look for `job-failed` in the server log, and fix the cause. The server retries automatically.',
      detect: ({ jobs }, state) =>
        listed([...(jobs.status().failing ?? []), ...(state?.failingChecks ?? [])]),
    },
    SettingsNotApproved: {
      alert: 'SettingsNotApplied',
      level: 'warning',
      minutes: 15,
      summary: 'Some settings are not applied, because the custodians have not approved them.',
      advice:
        'Find out who changed them. Undo the change, or request it with `lockholm admin reload --request FILE`. ' +
        'Remove `init`: a server with custodians never applies it.',
      detect: ({ custodians }) => listed(custodians.heldBack()),
    },
    SettingsDiffer: {
      alert: 'SettingsNotApplied',
      level: 'warning',
      minutes: 15,
      summary: 'This node was started with settings that differ from the settings that all nodes share.',
      advice:
        'If its own values are right, run `lockholm admin reload` on it to apply them to all. Otherwise correct them. ' +
        'Restart each node that still reports this.',
      detect: ({ sharedSettings }, state) =>
        listed([...sharedSettings.differing(), ...(state?.hasOtherBackup ? ['backup'] : [])]),
    },
    InitFileMisread: {
      level: 'warning',
      minutes: 0,
      summary: 'An earlier start misread a value in the init file, so a policy or a name was wrong.',
      advice:
        '`lockholm status` names each value, and says whether the server has corrected it. If not, correct it through the API. ' +
        'A Deny may not have applied, so tell the owner of the account, and check the calls with `lockholm audit who`. ' +
        'Then put the values in quotes, save the file as UTF-8, and restart the server.',
      detect: ({ misreadInit }) => misreadInit().join('; ') || undefined,
    },
    ReviewsOverdue: {
      level: 'warning',
      minutes: 0,
      summary: 'Approved actions have awaited review for more than 30 days.',
      advice:
        'List them with `lockholm custodians review`, and have a reviewer who took no part sign a finding on each.',
      detect: (_, state) => (state?.overdueReviews ? `${state.overdueReviews} overdue` : undefined),
    },
    ClockJumped: {
      level: 'warning',
      minutes: 5,
      summary:
        'The clock jumped by more than a day, or the server was off for more than seven. Locks and retention do not expire.',
      advice:
        'Compare the clock with another one. If it is wrong, correct it now, because scheduled deletions resume within seven ' +
        'days. If it is right, run `lockholm admin clock acknowledge --yes`.',
      detect({ jobs }) {
        const { needsOperator, message } = jobs.status();
        return needsOperator && message;
      },
    },
  },
} satisfies Problems<WatchedServer, ServerState>;

const describeEach = (trust: WatchedServer['trust'], describe: (entry: TrustEntry) => string | undefined) =>
  listed(trust.entries().flatMap((entry) => (describe(entry) ? `${entry.name}: ${describe(entry)}` : [])));
