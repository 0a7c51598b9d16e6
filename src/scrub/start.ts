/**
 * Assembles the scrub, the background task that finds and repairs damaged data, inside the API process. This
 * file lists the checks (scans of one kind of data), routes each kind of suspect (an item that appears
 * damaged) to its repair code, and subscribes to the failed reads of other components.
 */

import { join } from 'node:path';
import type { Tiles } from '@lockholm/audit-tree/tree/tiles';
import type { BackupCopies, Finding } from '@lockholm/backup/readers';
import { DAY_MS } from '@lockholm/base/clock';
import { journalPath, TILES_FOLDER } from '@lockholm/base/files/data-files';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import { volumesPath } from '@lockholm/keys/volume-host/layout';
import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import type { BlockJournal } from '@lockholm/platform/audit/journal/journal';
import type { JournalStore } from '@lockholm/platform/audit/journal/store';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Store } from '@lockholm/platform/database/contract';
import type { DeletionGuard } from '@lockholm/platform/database/deletion-guard';
import type { Leader } from '@lockholm/platform/database/leader';
import type {
  ApiProcessRows,
  LogAuthenticator,
  TableChanges,
} from '@lockholm/platform/database/rows-contract';
import type { Tables } from '@lockholm/platform/database/table';
import type { ServiceHost } from '@lockholm/platform/service/host';
import { type EventParts, encodeServerEvent } from '@lockholm/platform/service/server-event';
import { s3Content, s3Service } from '@lockholm/s3';
import type { StartContext } from '@lockholm/settings/start-context';
import { type ContentParts, ContentRepairs, contentCheck, listingCheck, suspectsOfCopy } from './content.ts';
import { type Check, type Examine, inBatches, type Step, type Suspect } from './contract.ts';
import { structureCheck } from './corruption.ts';
import type { StartedScrub } from './index.ts';
import { type JobParts, ScrubJob } from './job.ts';
import { examineSegment, logCheck, segmentOf } from './log.ts';
import { failingChecks, readScrubState } from './problems.ts';
import { REQUEST_ROW, type Finding as Recorded, ScrubRecords, scrubTable } from './records.ts';
import { RETRY_LOST_MS, Repairer, type RepairerParts, sideOf } from './repairer.ts';
import { lossesCheck, RepositoryRepairs, replaceIncompleteSnapshot, repositoryChecks } from './repository.ts';
import { RowRepairs, rowsCheck } from './rows.ts';
import { examineTiles, nameOfBundle, tilesCheck } from './tiles.ts';
import { type CapturedVolumes, volumesCheck } from './volumes.ts';

export interface ScrubStart extends StartContext {
  readonly store: Store;
  readonly rows: ApiProcessRows;
  readonly tables: Tables;
  readonly freshRows: FreshRows;
  readonly authenticator: LogAuthenticator;
  readonly journalStore: JournalStore;
  readonly events: EventParts & { readonly journal: BlockJournal };
  readonly tiles: Tiles;
  readonly deletionGuard: DeletionGuard;
  readonly host: ServiceHost;
  readonly leader: Leader;
  readonly copies: BackupCopies | undefined;
  readonly captures: CapturedVolumes;
  readonly volumeHost: Pick<VolumeClient, 'machine'>;
  /** The name of the database, if it is not in the data folder. */
  readonly database: string | undefined;
  /**
   * Returns whether the backup repository is in use. It is not used in recovery mode, or on a restored server
   * before its promotion.
   */
  readonly isBackupActive: () => boolean;
  /**
   * Returns whether the server is being handed over to a successor, during which its data must not change.
   */
  readonly isPaused: () => boolean;
}

export interface Scrub extends StartedScrub {
  readonly repairer: Repairer;
  /** Returns the checks that cannot finish. */
  failingChecks(): Promise<readonly string[]>;
  /**
   * Repairs the audit log blocks whose damage caused recovery mode. Returns whether a restart would now end
   * recovery mode.
   */
  repairInRecoveryMode(): Promise<boolean>;
  /**
   * Starts the background checks and repairs. `restart` is called if a repair removes the cause of recovery
   * mode.
   */
  run(restart: () => void): void;
}

export const journalTo =
  (events: EventParts): RepairerParts['journal'] =>
  (name, facts) =>
    events.journal.append(encodeServerEvent(events, name, facts));

/**
 * Creates the scrub, and begins to collect reports of failed reads. Call `run` to start the background work.
 */
export async function openScrub(apiProcess: ScrubStart): Promise<Scrub> {
  const { clock, log, rows, freshRows, copies, events } = apiProcess;
  const records = new ScrubRecords(rows, apiProcess.store);
  const parts = await partsOf(apiProcess, records);
  const repairer = new Repairer({
    examine: examinerOf(parts),
    placeOf: placesOf(apiProcess),
    records,
    journal: journalTo(events),
    clock,
    log,
  });
  await reportFailedReads(apiProcess, parts, repairer, records);
  const leading: Leading = { job: undefined };
  return {
    store: apiProcess.store,
    settings: apiProcess.settings,
    database: apiProcess.database,
    copies,
    records,
    freshRows,
    rows,
    repairs: parts.rows,
    deletionGuard: apiProcess.deletionGuard,
    repairer,
    wake: () => leading.job?.wake(),
    hasBackup: copies !== undefined,
    notBackedUp: () => copies?.lacking,
    isBackupActive: apiProcess.isBackupActive,
    // Report nothing while the backup is about to retry an incomplete snapshot. A row or an object that stays
    // damaged has a finding (a record of unrepaired damage), which raises the alert anyway.
    pruningStopped: () => (copies?.awaitsRetry ? undefined : copies?.pruningStopped),
    failingChecks: async () => failingChecks(await readScrubState(records)),
    async repairInRecoveryMode() {
      if (freshRows.mode !== 'recovery') return false;
      const repaired = await repairer.repairReported();
      return endsRecoveryMode(apiProcess, records, repaired);
    },
    run(restart) {
      repairer.afterRepairs = async (repaired) => {
        if (await endsRecoveryMode(apiProcess, records, repaired)) restart();
        else if (copies && apiProcess.leader.isLeading && apiProcess.isBackupActive())
          await replaceIncompleteSnapshot(copies, records);
      };
      runInBackground(
        apiProcess,
        { checks: checksOf(apiProcess, parts, records), repairer, records },
        leading,
      );
    },
  };
}

type Parts = Awaited<ReturnType<typeof partsOf>>;

/** Holds the scrub job, which exists once this node has become the leader. */
interface Leading {
  job: ScrubJob | undefined;
}

async function partsOf(apiProcess: ScrubStart, records: ScrubRecords) {
  const { settings, live, rows, copies, tiles, authenticator } = apiProcess;
  const everyMs = () => live.current.scrubDays * DAY_MS;
  const started = await apiProcess.host.use(s3Service);
  const { s3 } = started;
  const content: ContentParts = {
    rows,
    content: s3.content,
    listedFiles: (table, row) => s3Content.listedFiles(table, row, started),
    // A repair is not charged to the object's owner, whose usage already includes the object.
    requireSpace: async (bytes) =>
      (await s3.disk.reserve(bytes, { grow: () => undefined, [Symbol.dispose]() {} }))[Symbol.dispose](),
    copies,
    everyMs,
    scratch: settings.data,
  };
  return {
    everyMs,
    content,
    failedReads: started.failedReads,
    log: {
      store: apiProcess.journalStore,
      journal: apiProcess.events.journal,
      authenticator,
      copies,
      everyMs,
    },
    tiles: { rows, tiles, copies, everyMs },
    blocks: apiProcess.captures.blocks,
    rows: new RowRepairs(apiProcess),
    objects: new ContentRepairs(content),
    files: new RepositoryRepairs(copies, records),
  };
}

const examinerOf =
  (parts: Parts): Examine =>
  (suspect, batch) => {
    switch (suspect.kind) {
      case 'row':
        return parts.rows.examine(suspect, batch);
      case 'content':
        return parts.objects.examine(suspect, batch);
      case 'log':
        return examineSegment(parts.log, suspect.segment);
      case 'tiles':
        return examineTiles(parts.tiles, suspect.bundle);
      case 'volume':
        return parts.blocks.examine(suspect);
      case 'backup':
        return parts.files.examine(suspect.file, batch);
    }
  };

function placesOf({
  settings: { data, objects, backup },
  database,
  volumeHost,
}: ScrubStart): RepairerParts['placeOf'] {
  const places: Record<Suspect['kind'], string> = {
    row: database ?? data,
    content: objects ?? join(data, 'objects'),
    log: database ?? journalPath(data),
    tiles: database ?? join(data, TILES_FOLDER),
    volume: volumeHost.machine ?? volumesPath(data),
    backup: backup ?? '',
  };
  return ({ kind }) => places[kind];
}

function checksOf(apiProcess: ScrubStart, parts: Parts, records: ScrubRecords): JobParts['checks'] {
  const { copies, settings } = apiProcess;
  const { list } = parts.content.content;
  const isBucket = isBucketUrl(settings.backup ?? '');
  // Examining content reads all of it from both the server and the backup, and buckets charge for reads.
  const isCostly = ({ suspect, state }: Recorded): boolean =>
    suspect.kind === 'content' && state !== 'pending' && (isBucket || list !== undefined);
  // A costly finding is examined here only if its object is gone, which needs no read of the content.
  const isCheap: IsWanted = (finding) =>
    finding.suspect.kind === 'content' && isCostly(finding)
      ? parts.objects.isGone(finding.suspect)
      : sideOf(finding.suspect) === 'server';
  const ofServer = [
    ...(apiProcess.database === undefined ? [structureCheck(apiProcess)] : []),
    findingsCheck('the server', () => RETRY_LOST_MS, records, isCheap),
    findingsCheck('buckets', parts.everyMs, records, isCostly),
    rowsCheck(apiProcess),
    logCheck(parts.log),
    tilesCheck(parts.tiles),
    ...(list ? [listingCheck(parts.content, list)] : []),
    contentCheck(parts.content),
  ];
  const ofBackup = [
    // Retry damaged files of the backup only daily, because each retry takes a snapshot.
    findingsCheck(
      'the backup',
      () => DAY_MS,
      records,
      ({ suspect }) => sideOf(suspect) === 'backup',
    ),
    ...(copies ? repositoryChecks({ copies, isBucket, everyMs: parts.everyMs }) : []),
    ...(copies ? [lossesCheck(copies, records, parts.everyMs)] : []),
  ];
  // A repair of the backup needs a new snapshot, and none is taken from a corrupt database.
  const canRepairBackup = () => apiProcess.isBackupActive() && apiProcess.store.damage() === undefined;
  const volumes = volumesCheck(apiProcess.captures, parts.everyMs);
  // A restored server must leave a separate volume host alone until it is promoted.
  const canReadVolumes = () => apiProcess.volumeHost.machine === undefined || apiProcess.isBackupActive();
  return () =>
    apiProcess.isPaused()
      ? []
      : [...ofServer, ...(canReadVolumes() ? [volumes] : []), ...(canRepairBackup() ? ofBackup : [])];
}

type IsWanted = (finding: Recorded) => MaybePromise<boolean>;

/**
 * Returns a check that examines earlier findings again, because the damaged item may have been deleted, or a
 * good copy may have become available.
 */
const findingsCheck = (
  place: string,
  everyMs: () => number,
  records: ScrubRecords,
  isWanted: IsWanted,
): Check => ({
  name: `earlier findings in ${place}`,
  everyMs,
  isMinor: true,
  walk: () => inBatches(stepsOfFindings(records, isWanted)),
});

async function* stepsOfFindings(records: ScrubRecords, isWanted: IsWanted): AsyncGenerator<Step> {
  for await (const finding of records.findings())
    yield (await isWanted(finding)) ? { items: 1, suspects: [finding.suspect] } : {};
}

/** Returns the suspects of the earlier findings about the content of these rows, each a table and an id. */
async function findSuspectsOf(records: ScrubRecords, rows: readonly string[]): Promise<readonly Suspect[]> {
  const wanted = new Set(rows);
  const suspects: Suspect[] = [];
  for await (const { suspect } of records.findings())
    if (suspect.kind === 'content' && wanted.has(`${suspect.table} ${suspect.id}`)) suspects.push(suspect);
  return suspects;
}

/** Subscribes to the damage that other components detect, and queues it for repair. */
async function reportFailedReads(
  apiProcess: ScrubStart,
  parts: Parts,
  repairer: Repairer,
  records: ScrubRecords,
): Promise<void> {
  const { rows, events, tiles, copies, log, closing } = apiProcess;
  const failed = (error: unknown) => log.warn('damage that a read has met was not recorded', { error });
  const reportEntry = async (index: number) =>
    repairer.report({ kind: 'log', segment: await segmentOf(parts.log, index) });
  const reportFinding = async (finding: Finding): Promise<void> => {
    if (finding.kind === 'content') (await suspectsOfCopy(parts.content, finding)).forEach(repairer.report);
    if (finding.kind === 'loss-ended') await repairer.repair(await findSuspectsOf(records, finding.rows));
    if (finding.kind !== 'file') return;
    const damage = await parts.files.reportedBy(finding);
    if (damage !== undefined) await repairer.note({ kind: 'backup', file: finding.name }, damage);
  };
  const lookups: Promise<void>[] = [];
  closing.defer(rows.damage.subscribe((row) => repairer.report({ kind: 'row', ...row })));
  // A new subscriber immediately receives the damaged blocks that were found during startup. Wait until those
  // are queued, because `repairInRecoveryMode` needs them.
  const stopReplay = events.journal.damage.subscribe((index) => lookups.push(reportEntry(index)));
  stopReplay();
  closing.defer(events.journal.damage.subscribe((index) => void reportEntry(index).catch(failed)));
  await Promise.all(lookups);
  parts.failedReads.on('damage', (read) => repairer.report({ kind: 'content', ...read }));
  parts.blocks.scrub = {
    copies,
    report: ({ disk, index }) => repairer.report({ kind: 'volume', disk, index }),
  };
  copies?.onFinding((finding) => void reportFinding(finding).catch(failed));
  tiles.onDamage = (bundle, isRebuilt) => {
    if (isRebuilt) repairer.noteRepair({ kind: 'tiles', bundle }, nameOfBundle(bundle)).catch(failed);
    else repairer.report({ kind: 'tiles', bundle });
  };
}

function runInBackground(
  apiProcess: ScrubStart,
  work: Pick<JobParts, 'checks' | 'records'> & { repairer: Repairer },
  leading: Leading,
): void {
  const { live, clock, log, closing, rows, leader } = apiProcess;
  const stopping = new AbortController();
  const repairing = work.repairer.run(stopping.signal);
  closing.defer(() => {
    stopping.abort();
    return repairing;
  });
  const hasRequest = (changes: TableChanges) =>
    changes === 'unknown' || changes.some(({ id }) => id === REQUEST_ROW);
  closing.defer(rows.watch(scrubTable, (changes) => hasRequest(changes) && leading.job?.wake()));
  closing.defer(
    leader.whileLeading(({ signal }) => {
      leading.job = new ScrubJob({ ...work, budget: () => live.current.scrubBudget, clock, log });
      const running = leading.job.run(signal);
      return () => running;
    }),
  );
}

/**
 * Returns whether the server is in recovery mode, and these repairs have fixed the last damage in its audit
 * log.
 */
async function endsRecoveryMode(
  { freshRows }: ScrubStart,
  records: ScrubRecords,
  repaired: readonly Suspect[],
) {
  if (freshRows.mode !== 'recovery' || !repaired.some(({ kind }) => kind === 'log')) return false;
  for await (const { suspect, state } of records.findings())
    if (suspect.kind === 'log' && state !== 'loss-accepted') return false;
  return true;
}
