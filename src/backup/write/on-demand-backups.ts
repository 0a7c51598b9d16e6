/**
 * Writes on-demand backups (`lockholm backup create`) in the background, one at a time. Each is a complete
 * repository with a single recovery point and its snapshot.
 */

import { lstat, rename } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '@lockholm/base/errors';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { assertDefined } from '@lockholm/base/ids';
import type { Log } from '@lockholm/base/log';
import { isRefusedBySandbox } from '@lockholm/base/processes/confined';
import type { BackupKey } from '@lockholm/keys/seal/state';
import { liveNodes } from '@lockholm/platform/database/nodes';
import type { EventParts } from '@lockholm/platform/service/server-event';
import { commitWithEvent, encodeServerEvent } from '@lockholm/platform/service/server-event';
import {
  type BackupRecord,
  backupTable,
  getBackup,
  listBackups,
  updateBackup,
  withPoint,
} from '../record.ts';
import { backupIdAt } from '../remove.ts';
import {
  accessThrough,
  type RepositoryProcess,
  removeRepository,
  repositoryProcess,
} from '../repository/access.ts';
import { newBackupId } from '../repository/backup-id.ts';
import { initRepository } from '../repository/folder.ts';
import { staleClusterText } from '../repository/recovery-point.ts';
import { capturedTimes } from '../volumes/captures.ts';
import { backupTarget, type TargetBounds } from './on-demand-target.ts';
import { RecoveryPointWriter } from './recovery-point-writer.ts';
import type { BackupSource } from './source.ts';

/** Returns the temporary path of a backup. The folder is renamed only when it is complete. */
const partialPath = ({ path, id }: BackupRecord): string => `${path}.${id}.partial`;

const POLL_MS = 1000;

interface RunningBackup {
  readonly id: string;
  /** The process that writes the backup's files. */
  readonly child: RepositoryProcess;
  /** Resolves when the backup has ended, whether it has completed or failed. */
  readonly ended: Promise<void>;
}

/**
 * How a backup has ended. An `abandoned` backup has failed too, but this process cannot remove its files. The
 * custody report must still count those, so the backup is recorded as complete, with a loss.
 */
type Outcome =
  | { readonly kind: 'complete' }
  | { readonly kind: 'failed'; readonly failure: string }
  | { readonly kind: 'abandoned'; readonly failure: string; readonly host: string };

/** Starts on-demand backups, tracks the running one, and records the outcome of each. */
export class OnDemandBackups {
  readonly #source: BackupSource;
  readonly #key: BackupKey;
  readonly #events: EventParts;
  readonly #log: Log;
  readonly #writer: BackupRecord['writer'];
  readonly #abort = new AbortController();
  /** Set while `begin` checks the path and commits the record, so that no second backup begins meanwhile. */
  #isStarting = false;
  #running: RunningBackup | undefined;
  #copiedFiles = 0;

  /** `node` is the name of this node, in a high-availability cluster. */
  constructor(source: BackupSource, key: BackupKey, events: EventParts, log: Log, node?: string) {
    this.#writer = node === undefined ? undefined : { node, host: hostname() };
    this.#source = source;
    this.#key = key;
    this.#events = events;
    this.#log = log;
  }

  /** Returns the number of whole files that a running backup has copied. */
  progress(id: string): number | undefined {
    return this.#running?.id === id ? this.#copiedFiles : undefined;
  }

  /**
   * Starts a backup at `path`, within `bounds`, once `commit` has stored its record. Returns undefined while
   * another backup is being written.
   */
  async begin(
    path: string,
    bounds: TargetBounds,
    commit: (record: BackupRecord) => Promise<void>,
  ): Promise<BackupRecord | undefined> {
    if (this.#isStarting || this.#running) return undefined;
    this.#isStarting = true;
    try {
      const created = this.#source.clock.now();
      const id = newBackupId(created);
      const record: BackupRecord = {
        id,
        path: await backupTarget(path, id, this.#source.data, bounds),
        created,
        status: 'Running',
        ...(this.#writer && { writer: this.#writer }),
      };
      await commit(record);
      const child = repositoryProcess({ path: partialPath(record), key: this.#key });
      this.#copiedFiles = 0;
      this.#running = { id, child, ended: this.#run(record, child) };
      return record;
    } finally {
      this.#isStarting = false;
    }
  }

  /** Waits until the running backup has copied its content, or `giveUp` returns true. */
  async copied(giveUp: () => boolean): Promise<void> {
    const running = this.#running;
    while (running && running === this.#running && !giveUp()) await delay(POLL_MS, undefined, { ref: false });
  }

  /** Records the outcome of on-demand backups that a crash interrupted. */
  async recover(): Promise<void> {
    const { rows } = this.#source;
    const records = await listBackups(rows);
    const liveWriters = new Set(this.#writer ? (await liveNodes(rows)).map(({ id }) => id) : []);
    for (const { value: record } of records) {
      const hasLiveWriter = record.writer !== undefined && liveWriters.has(record.writer.node);
      if (record.status === 'Running' && !hasLiveWriter)
        await this.#settle(record, 'the server was stopped while it was written');
    }
    await this.#dropCaptures();
  }

  /**
   * Drops the frozen copies (captures) of volumes, unless a continuous backup or a running backup other than
   * `ended` needs them.
   */
  async #dropCaptures(ended?: string): Promise<void> {
    const { isContinuous, rows, captures } = this.#source;
    if (isContinuous) return;
    try {
      const running = (await listBackups(rows)).filter(({ value }) => value.status === 'Running');
      // If another node is writing a backup, it needs the captures, and drops them when it has finished.
      if (running.every(({ id }) => id === ended)) await captures.drop();
    } catch (error) {
      this.#log.warn('captures were not dropped', { error });
    }
  }

  async stop(): Promise<void> {
    this.#abort.abort(new Error('the server stopped'));
    this.#running?.child.kill();
    await this.#running?.ended;
  }

  /** Writes a backup, cleans up, and records the outcome. */
  async #run(record: BackupRecord, child: RepositoryProcess): Promise<void> {
    const failure = await this.#write(record, child).then(() => undefined, messageOf);
    child.kill();
    await this.#dropCaptures(record.id);
    // If this fails, the next start repairs the record.
    await this.#settle(record, failure).catch((error: unknown) =>
      this.#log.error('a backup was not recorded', { error }),
    );
    this.#running = undefined;
  }

  /** Writes a backup into its temporary folder, stores its losses, and gives the folder its final name. */
  async #write(record: BackupRecord, child: RepositoryProcess): Promise<void> {
    const source = this.#source;
    const { id, path } = record;
    await initRepository(partialPath(record), id);
    const access = accessThrough(child, this.#abort.signal);
    const { failed, captured } = await source.captures.take(true);
    const losses = failed.map(
      (disk) => `the content of ${disk} could not be read: the server log has the reason`,
    );
    const writer = new RecoveryPointWriter({
      source,
      id,
      head: undefined,
      isOnDemand: true,
      repository: { ...access, copy: (...args) => access.copy(...args).finally(() => this.#copiedFiles++) },
      announce: (described) => updateBackup(source.rows, id, () => withPoint(record, described)),
      // Nothing is left in the background, so `write` itself rejects.
      failed: () => undefined,
    });
    const point = await writer.write(true);
    if (writer.lacksContent)
      losses.push('the server has lost some content, or found it damaged: lockholm backup verify names it');
    for (const disk of await this.#findDroppedCaptures(new Set(captured)))
      losses.push(
        `the content of ${disk} may be missing, because another node dropped its capture: try again`,
      );
    losses.push(...point.staleClusters.map(staleClusterText));
    await updateBackup(source.rows, id, () => ({ ...withPoint(record, point), losses }));
    await rename(partialPath(record), path);
    await syncFolder(dirname(path));
  }

  /** Returns the ids of the disks that were captured for this backup, but no longer have a capture. */
  async #findDroppedCaptures(capturedDisks: ReadonlySet<string>): Promise<readonly string[]> {
    const disks = await capturedTimes(this.#source.rows);
    return disks
      .filter(({ id, captured }) => captured === undefined && capturedDisks.has(id))
      .map(({ id }) => id);
  }

  /**
   * Records whether a backup has completed or failed, and removes its temporary folder. `failure` is the
   * reason why the writing stopped early, if it did.
   */
  async #settle(record: BackupRecord, failure: string | undefined): Promise<void> {
    const { rows, clock } = this.#source;
    const outcome = await this.#cleanUp(record, failure);
    const stored = assertDefined(await getBackup(rows, record.id), 'record');
    const change = backupTable.update(stored, withOutcome(stored.value, outcome, clock.now()));
    if (outcome.kind !== 'complete')
      this.#log.error('backup-failed', { id: record.id, failure: outcome.failure });
    const event = encodeOutcome(this.#events, record, outcome);
    await commitWithEvent(this.#events, event, () => rows.commit({ ...change, event }));
  }

  /**
   * Removes a backup's temporary folder if possible, and returns the outcome. A backup is complete if it is
   * at its final path, even if the writer has failed or crashed after the rename.
   */
  async #cleanUp(record: BackupRecord, failure: string | undefined): Promise<Outcome> {
    const { id, path, writer } = record;
    const partial = partialPath(record);
    const isComplete = (await backupIdAt(path)) === id;
    // The setting on-demand-backups may have named another folder when the backup began.
    const isOutOfReach = (await isRefusedBySandbox(partial)) || (await isRefusedBySandbox(path));
    if (!isOutOfReach && (await isFolder(partial))) await removeRepository(partial);
    if (isComplete) return { kind: 'complete' };
    const isOnOtherHost = writer !== undefined && writer.host !== this.#writer?.host;
    // No reason is known if the backup was written, and has disappeared since.
    const reason = failure ?? '';
    if (isOutOfReach || isOnOtherHost)
      return { kind: 'abandoned', failure: reason, host: writer?.host ?? hostname() };
    return { kind: 'failed', failure: reason };
  }
}

/** Returns the final record of a backup that has ended at the time `now`. */
function withOutcome(record: BackupRecord, outcome: Outcome, now: number): BackupRecord {
  const { id, path, created } = record;
  switch (outcome.kind) {
    case 'complete':
      return { ...record, status: 'Complete', completed: now };
    case 'abandoned': {
      const loss = `${outcome.failure}, so it may be incomplete: remove it on ${outcome.host}, then run lockholm backup delete --gone`;
      return { ...record, status: 'Complete', completed: now, losses: [loss] };
    }
    case 'failed':
      return { id, path, created, status: 'Failed', failure: outcome.failure };
  }
}

/** Returns the audit event for the end of a backup. */
function encodeOutcome(events: EventParts, { id, path }: BackupRecord, outcome: Outcome) {
  return outcome.kind === 'complete'
    ? encodeServerEvent(events, 'BackupCompleted', { backup: id, path })
    : encodeServerEvent(events, 'BackupFailed', { backup: id, path, failure: outcome.failure });
}

const isFolder = async (path: string): Promise<boolean> =>
  (await lstat(path).catch(ignoreMissing))?.isDirectory() === true;
