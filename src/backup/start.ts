/**
 * Creates the backup when the API process starts, and connects it with the database, the audit log and the
 * services.
 *
 * A backup reads from almost every part of the server, and those parts must not delete what it has yet to
 * copy. This file collects them into one `BackupSource`, and creates the writers: one for the repository, and
 * one for on-demand backups. In return the server gets `mayRemove`, to ask before it deletes content, and
 * `start`, which rejects if the server is behind its repository, that is, lacks changes that the repository
 * has.
 */

import { existsSync } from 'node:fs';
import { relative, sep } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pendingRestorePath } from '@lockholm/base/files/data-files';
import { lockholmVersion } from '@lockholm/base/files/version';
import { assertDefined } from '@lockholm/base/ids';
import type { ClusterImages } from '@lockholm/cloudhsm';
import type { Attachments } from '@lockholm/ebs';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { CallSeal } from '@lockholm/keys/seal/state';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import { keyTable } from '@lockholm/kms';
import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import type { JournalStore } from '@lockholm/platform/audit/journal/store';
import type { Audit } from '@lockholm/platform/audit/open-audit';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import type { Leader, LeaderWork } from '@lockholm/platform/database/leader';
import type { ApiProcessRows, LogAuthenticator } from '@lockholm/platform/database/rows-contract';
import type { Tables } from '@lockholm/platform/database/table';
import type { ClockGuard } from '@lockholm/platform/jobs/clock-guard';
import type { ServiceHost } from '@lockholm/platform/service/host';
import type { EventParts } from '@lockholm/platform/service/server-event';
import { ContentBucket, contentBucketOf } from '@lockholm/s3';
import type { Domain } from '@lockholm/seal-rotation/domain-keys/domain';
import { backupBucket } from '@lockholm/settings/backup';
import type { Settings } from '@lockholm/settings/settings';
import type { StartContext } from '@lockholm/settings/start-context';
import type { BackupCopies, Finding } from './copies/contract.ts';
import { inOwnProcess, openBackupCopies } from './copies/open.ts';
import { BackupError, isUnprovenSuccessor, OutdatedError, ReplacedError, RolledBackError } from './errors.ts';
import { imageRepository } from './image-repository.ts';
import { describeRotationLoss, LastCopies } from './last-copies/list.ts';
import type { WatchedBackup } from './problems.ts';
import { accessThrough, type RepositoryPlace, repositoryProcess } from './repository/access.ts';
import { Succession } from './restore/succession.ts';
import { CleanStop } from './stop/clean-stop.ts';
import type { HandOver } from './stop/hand-over.ts';
import { runHandOvers } from './stop/run-hand-overs.ts';
import { refuseInRecoveryMode } from './stored-recovery-mode.ts';
import { Captures } from './volumes/captures.ts';
import { fillReplacementHosts } from './volumes/replacement-host.ts';
import type { Backup } from './write/backup.ts';
import type { CommitTracker } from './write/commit-tracker.ts';
import type { ContinuousParts } from './write/continuous-parts.ts';
import { createInstantReader } from './write/log-copy.ts';
import { OnDemandBackups } from './write/on-demand-backups.ts';
import type { SessionParts } from './write/rollback-check.ts';
import { requireCurrentHead, requireOwnRepository } from './write/rollback-check.ts';
import type { BackupSource } from './write/source.ts';
import { isAbandonedBy } from './write/source.ts';

/** How long the leader's published progress counts as recent. It allows for clock skew between nodes. */
const RECENT_MS = 150_000;

/** How long the start of a single server waits for the check of its volumes, which then continues. */
const VOLUME_CHECK_WAIT_MS = 5_000;

interface BackupStart extends StartContext, Pick<BackupSource, 'store' | 'deployment'> {
  readonly seal: CallSeal;
  readonly tables: Tables;
  readonly rows: ApiProcessRows;
  readonly freshRows: Pick<FreshRows, 'refused' | 'compare'>;
  readonly domain: Domain;
  readonly commits: CommitTracker;
  readonly node: string;
  readonly leader: Leader;
  readonly audit: Pick<Audit, 'journal' | 'lastTimeFound'>;
  readonly journalStore: JournalStore;
  readonly authenticator: LogAuthenticator;
  readonly events: EventParts;
  readonly tree: Pick<BackupSource, 'tiles'>;
  readonly host: ServiceHost;
  readonly clusters: ClusterImages;
  readonly volumeHost: VolumeClient;
  readonly guard: ClockGuard;
  readonly suspension: Suspension;
  readonly handOver: HandOver;
  readonly attachments: Attachments;
  readonly hsmHost: Pick<HsmHosts, 'local'>;
}

/** The backup of an API process. */
export interface BoundBackup extends Omit<WatchedBackup, 'goLive'> {
  readonly cleanStop: CleanStop;
  /** Undefined if the server has no repository. */
  readonly copies: BackupCopies | undefined;
  /**
   * The leader's job that restores volumes onto a replacement host. It MUST NOT begin before the server is
   * promoted to production, if it was restored.
   */
  readonly fillReplacementHosts: LeaderWork;
  /** Names the last copies that the server could no longer read after a rotation of the seal, if any. */
  findSealedLastCopies(): Promise<string | undefined>;
  /** Starts the continuous backup. Rejects with BackupError if the server is behind its repository. */
  start(): Promise<void>;
  /**
   * Rejects with RolledBackError if a single server is behind its repository, and writes nothing there. A
   * server that starts on refused rows calls this instead of `start`. Repairing those rows would advance an
   * older database until it passes for current, although it lacks objects that the backup has.
   */
  refuseRollback(): Promise<void>;
  /** Begins to check the volume host's data, now and whenever the host reconnects. It never rejects. */
  watchVolumes(): Promise<void>;
  /** Whether content may be removed, because no backup still has to copy it. */
  mayRemove(): Promise<boolean>;
  /** Whether the server has been compared with its repository, and is not behind it. */
  isCompared(): Promise<boolean>;
  /**
   * Returns whether the leader uses another repository than this node. This node's calls then do not wait for
   * the backup.
   */
  differsFromLeader(): Promise<boolean>;
  /** Returns the index from which the repository still needs the audit log's entries. */
  neededIndex(): number;
}

/** What the comparison with the repository has found so far. */
interface ComparisonState {
  isStarted: boolean;
  /** Set once the server was found behind its repository. */
  refusal?: BackupError;
}

type WriterParts = Omit<ContinuousParts, 'path' | 'beforeReadSnapshot' | 'term'>;

/** Returns the key that encrypts the server's backups, and the settings of a repository in a bucket. */
export async function repositoryAccessOf(
  settings: Settings,
  seal: CallSeal,
): Promise<Omit<RepositoryPlace, 'path'>> {
  const key = assertDefined((await seal({ call: 'backup-key' })).BackupKey, 'backup key');
  return { key, bucket: backupBucket(settings) };
}

/**
 * Creates the writers of the repository and of on-demand backups. The repository is not touched before
 * `start`.
 */
export async function bindBackup(apiProcess: BackupStart): Promise<BoundBackup> {
  const { settings, live, log, clock, closing, rows, deployment, events, volumeHost } = apiProcess;
  const { data, backup: path } = settings;
  const { key, bucket } = await repositoryAccessOf(settings, apiProcess.seal);
  if (path !== null && !bucket) requireOutside(data, path);
  const stopping = new AbortController();
  const listeners: ((finding: Finding) => void)[] = [];
  const isFinal = (): boolean => apiProcess.handOver.isPaused || cleanStop.isFinishing;
  const source = openSource(apiProcess, stopping.signal, mayRemove, isFinal, (finding) => {
    if (finding.kind === 'row') rows.damage.report(finding);
    for (const listener of listeners) listener(finding);
  });
  const onDemand = closing.adopt(
    new OnDemandBackups(source, key, events, log, deployment.snapshotOwner(apiProcess.node)),
    (open) => open.stop(),
  );
  const standing: ComparisonState = { isStarted: false };
  const lastCopies = new LastCopies({ ...source, settings, volumeHost, clusters: apiProcess.clusters });
  const describeLeftDisks = async () =>
    lastCopies.describe((await lastCopies.listLeftBehind()).filter(({ kind }) => kind === 'disk'));
  const parts = { ...writerParts(apiProcess, source, { key, bucket }, standing), lastCopies };
  const continuous = path === null ? undefined : await createWriter(apiProcess, parts, path);
  closing.defer(() => continuous?.stop());
  closing.defer(() => stopping.abort(new Error('the server stopped')));
  const cleanStop = prepareStops(apiProcess, continuous);
  const recover = () =>
    onDemand.recover().catch((error: unknown) => log.warn('a backup was not recorded', { error }));
  await deployment.recoverSnapshots(recover, apiProcess);

  async function mayRemove(): Promise<boolean> {
    await onDemand.copied(parts.isDiskNearlyFull);
    if (await deployment.isSnapshotRunningElsewhere(rows)) return false;
    return (await continuous?.mayRemove()) ?? true;
  }

  const place = path === null ? undefined : { path, key, bucket };
  return {
    settings,
    live,
    clock,
    rows,
    path,
    continuous,
    succession: new Succession(continuous, source),
    onDemand,
    volumeHost,
    captures: source.captures,
    lastCopies,
    findSealedLastCopies: async () =>
      bucket && continuous ? describeRotationLoss(lastCopies, continuous.state.lacking) : undefined,
    watchVolumes: () => watchVolumes(apiProcess, source.captures),
    suspension: apiProcess.suspension,
    handOver: apiProcess.handOver,
    cleanStop,
    copies:
      place &&
      continuous &&
      openBackupCopies({
        open: inOwnProcess(place),
        authenticator: source.authenticator,
        // The refused rows of a database that `lockholm recover` has kept are searched by their hashes.
        isAbandoned: (head) => isAbandonedBy(source, head) && !source.lastRestore?.()?.isRecovery,
        backup: continuous,
        requireOwn: (repository) => requireOwnRepository(repository, source, continuous.state.id),
        scratch: data,
        onFinding: (listener) => void listeners.push(listener),
      }),
    fillReplacementHosts: fillReplacementHosts({ rows, log, events, volumeHost, place, describeLeftDisks }),
    onDemandBounds: () => live.current,
    async start() {
      if (deployment.isInRecoveryMode(data))
        await refuseInRecoveryMode(
          path === null ? undefined : compare({ ...parts, path }, closing, stopping.signal),
        );
      await continuous?.start();
      standing.isStarted = true;
      await requireUpToDate(apiProcess, standing);
      await warnWithoutRepository(apiProcess);
    },
    async refuseRollback() {
      if (path === null || deployment.hasOwnRollbackCheck) return;
      // After `lockholm recover --keep`, the server must run so that the operator can accept the rows.
      if (existsSync(pendingRestorePath(data))) return;
      await compare({ ...parts, path }, closing, stopping.signal).catch((error: unknown) => {
        // Rows must be repairable while the repository cannot be read.
        if (!(error instanceof RolledBackError)) return;
        parts.behind(error);
        throw error;
      });
    },
    mayRemove,
    isCompared: async () => (await continuous?.isCompared()) ?? true,
    differsFromLeader: () => differsFromLeader(apiProcess),
    neededIndex: () => (continuous ? (continuous.state.newest?.logSize ?? 0) : Infinity),
  };
}

async function watchVolumes({ volumeHost, log }: BackupStart, { check }: Captures): Promise<void> {
  const warn = (error: unknown) => log.warn('the data of the volumes was not checked', { error });
  volumeHost.onConnected(() => void check.checkAll().catch(warn));
  // Do not connect to a separate host, which a restored server must leave alone until it is promoted.
  if (volumeHost.machine !== undefined && volumeHost.state !== 'connected') return;
  await Promise.race([check.checkAll().catch(warn), delay(VOLUME_CHECK_WAIT_MS, undefined, { ref: false })]);
}

function requireOutside(data: string, path: string): void {
  if (relative(data, path).split(sep)[0] !== '..')
    throw new BackupError(
      'target',
      `the repository ${path} is in the data folder: choose a place on another disk`,
    );
}

/**
 * Gathers everything that a backup reads. `signal` ends the captures (frozen copies) of volumes. `isFinal`
 * says whether a recovery point may be the server's last.
 */
function openSource(
  apiProcess: BackupStart,
  signal: AbortSignal,
  mayRemove: () => Promise<boolean>,
  isFinal: () => boolean,
  report: BackupSource['report'],
): BackupSource {
  const { settings, live, log, clock, closing, tables, domain, rows, authenticator } = apiProcess;
  const { store, deployment, commits, node, audit, journalStore } = apiProcess;
  const { host, clusters, volumeHost, suspension } = apiProcess;
  const { data, backup: path } = settings;
  const objects = contentBucketOf(live.current);
  const { journal } = audit;
  return {
    data,
    node: journal.name,
    writer: node,
    clock,
    store,
    rows,
    journal,
    readSnapshot: createInstantReader({ store: journalStore, journal, authenticator }),
    authenticator,
    domain,
    clusters: {
      take: (known, options) => clusters.take(known, options, isFinal()),
      takeRemote: (known, save) => clusters.takeRemote(known, save),
    },
    captures: new Captures({ data, rows, clock, log, host: volumeHost, signal, mayRemove }),
    tiles: apiProcess.tree.tiles,
    bucket: objects && closing.adopt(new ContentBucket(objects, data), (open) => open.close()),
    deployment,
    isContinuous: path !== null,
    ...tables,
    lockholm: lockholmVersion(),
    passwordChanges: () => commits.passwordChanges,
    timeline: () => suspension.restore?.value.id ?? '',
    lastRestore: () => suspension.restore?.value,
    hasRefusedRows: () => apiProcess.freshRows.refused.size > 0,
    compareRows: () => apiProcess.freshRows.compare(),
    async isRotationUnsaved() {
      const { Generation, LastSavedGeneration = Generation } = await apiProcess.seal({ call: 'describe' });
      return LastSavedGeneration < Generation;
    },
    report,
    async listedFiles(table, row) {
      const owner = host.running.find(({ definition }) => definition.tables.includes(table));
      if (owner === undefined || owner.definition.content === 'none')
        throw new TypeError(`table ${table.name} has no lists`);
      return owner.definition.content.listedFiles(table, row, owner.started);
    },
  };
}

/**
 * Returns the dependencies that the backup writer needs both on a single server and in a high-availability
 * cluster.
 */
function writerParts(
  apiProcess: BackupStart,
  source: BackupSource,
  access: Omit<RepositoryPlace, 'path'>,
  standing: ComparisonState,
): WriterParts {
  const { live, log, guard, domain, suspension, handOver } = apiProcess;
  return {
    source,
    ...access,
    guard,
    log,
    isDiskNearlyFull: () => source.deployment.isDiskNearlyFull(source.data),
    days: () => live.current.backupDays,
    captureEveryMs: () => live.current.backupVolumeInterval * 1000,
    isClosed: () => handOver.isClosed,
    continues() {
      const restore = suspension.restore?.value;
      return restore?.follows ?? ((restore?.promoted === 'up-to-date' && restore.newestPoint) || undefined);
    },
    behind(error) {
      standing.refusal = error;
      const hasCustodians = domain.inForce.rulesSerial > 0;
      const isLasting = error instanceof OutdatedError && (error.isProven || hasCustodians);
      // Store recovery mode if the rollback is proven, or if one operator must not be able to bypass the
      // custodians' approval.
      if (isLasting) enterRecoveryMode(apiProcess, error, standing);
      // The supervisor restarts the API process, which then enters recovery mode, or refuses to start.
      if (standing.isStarted) process.exit(1);
    },
  };
}

/** Creates the writer of the repository, and makes commits and the backups of HSM clusters wait for it. */
async function createWriter(apiProcess: BackupStart, parts: WriterParts, path: string): Promise<Backup> {
  const { live, rows, leader, commits, clusters } = apiProcess;
  const { source, bucket } = parts;
  const writer = await commits.createBackup({ ...parts, path, rows, leader });
  const isOnDataDisk = () => !bucket && source.deployment.sharesDiskWithData(path, source.data);
  clusters.useRepository(imageRepository(writer, isOnDataDisk, () => live.current.backupOutage === 'refuse'));
  return writer;
}

/** Prepares the two ways to end with a complete backup: a clean stop, and a hand-over to a successor. */
function prepareStops(apiProcess: BackupStart, continuous: Backup | undefined): CleanStop {
  const {
    live,
    log,
    clock,
    closing,
    rows,
    node,
    leader,
    guard,
    handOver,
    attachments,
    deployment,
    clusters,
  } = apiProcess;
  const draining = {
    live,
    log,
    handOver,
    attachments,
    localHsms: apiProcess.hsmHost.local,
    writer: () => continuous?.writer,
  };
  const cleanStop = new CleanStop({ ...draining, stopsClients: deployment.stopsClients, clusters });
  closing.defer(() => cleanStop.finish());
  // Follow hand-overs also without a repository, because the server may have had one when it was handed over.
  if (continuous || deployment.handsOverWithoutRepository || handOver.isPaused)
    closing.defer(runHandOvers({ ...draining, clock, rows, node, leader, guard }));
  return cleanStop;
}

/** Records that the server was found behind, so that later starts are refused too. */
function enterRecoveryMode(
  { settings, log, clock, audit, deployment }: BackupStart,
  reason: BackupError,
  { isStarted }: ComparisonState,
): void {
  // A server that is replaced while it runs was up to date until now.
  const wasCurrent = isStarted && reason instanceof ReplacedError;
  try {
    deployment.enterRecoveryMode(
      settings.data,
      wasCurrent ? clock.now() : audit.lastTimeFound,
      settings.backup,
    );
  } catch (error) {
    log.error('recovery mode could not be stored', { error });
  }
}

/** Compares the server with its repository. Rejects like `requireCurrentHead`, and writes nothing. */
function compare(parts: SessionParts, closing: AsyncDisposableStack, signal: AbortSignal): Promise<unknown> {
  const child = closing.adopt(repositoryProcess(parts), (open) => open.kill());
  return requireCurrentHead(accessThrough(child, signal), parts);
}

async function requireUpToDate(apiProcess: BackupStart, { refusal }: ComparisonState): Promise<void> {
  // A wrong `--backup` on one node must not put the nodes with the right setting into recovery mode.
  if (isUnprovenSuccessor(refusal) && (await differsFromLeader(apiProcess)))
    throw new BackupError('behind', refusal.message);
  if (refusal !== undefined) throw refusal;
}

async function warnWithoutRepository({ settings, live, log, rows }: BackupStart): Promise<void> {
  if (settings.backup === null && !live.current.dev && (await rows.count(keyTable, '')) > 0)
    log.warn('this server holds keys and has no backup repository', {
      advice: 'run lockholm backup init FOLDER, and start with --backup FOLDER',
    });
}

async function differsFromLeader({ settings, clock, deployment, rows }: BackupStart): Promise<boolean> {
  const progress = await deployment.leaderProgress(rows);
  return (
    progress !== undefined && progress.path !== settings.backup && clock.now() - progress.time < RECENT_MS
  );
}
