/**
 * Writes on-demand backups (`lockholm backup create`) in the background, one at a time. Each is a complete
 * repository with a single recovery point and its snapshot.
 */

import { lstat, rename } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../../../base/errors.ts';
import { syncFolder } from '../../../../base/files/durable-file.ts';
import { ignoreMissing } from '../../../../base/files/missing-files.ts';
import { assertDefined } from '../../../../base/ids.ts';
import type { Log } from '../../../../base/log.ts';
import type { CallProcess } from '../../../../base/processes/call-process.ts';
import { isRefusedBySandbox } from '../../../../base/processes/confined.ts';
import { liveNodes } from '../../../platform/database/nodes.ts';
import type { EventParts } from '../../../platform/service/server-event.ts';
import { commitWithEvent, encodeServerEvent } from '../../../platform/service/server-event.ts';
import {
  type BackupRecord,
  backupTable,
  getBackup,
  listBackups,
  updateBackup,
  withPoint,
} from '../record.ts';
import { backupIdAt } from '../remove.ts';
import { accessThrough, removeRepository, repositoryProcess } from '../repository/access.ts';
import { newBackupId } from '../repository/backup-id.ts';
import { initRepository } from '../repository/folder.ts';
import { staleClusterText } from '../repository/recovery-point.ts';
import { capturedTimes } from '../volumes/captures.ts';
import { backupTarget, type TargetBounds } from './on-demand-target.ts';
import { RecoveryPointWriter } from './recovery-point-writer.ts';
import type { BackupSource } from './source.ts';

/** Returns the temporary path of a backup. The folder is renamed only when it is complete. */
const partialPath = ({ path, id }: BackupRecord): string => `${path}.${id}.partial`;

/** Starts on-demand backups, tracks the running one, and records the outcome of each. */
export class OnDemandBackups {
  readonly #source: BackupSource;
  readonly #events: EventParts;
  readonly #log: Log;
  readonly #writer: BackupRecord['writer'];
  readonly #abort = new AbortController();
  #isClaimed = false;
  #running: { readonly id: string; readonly child: CallProcess; readonly ended: Promise<void> } | undefined;
  #files = 0;

  /** `node` is the name of this node, in a high-availability cluster. */
  constructor(source: BackupSource, events: EventParts, log: Log, node?: string) {
    this.#writer = node === undefined ? undefined : { node, host: hostname() };
    this.#source = source;
    this.#events = events;
    this.#log = log;
  }

  /** Returns the number of whole files that a running backup has copied. */
  progress(id: string): number | undefined {
    return this.#running?.id === id ? this.#files : undefined;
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
    if (this.#isClaimed || this.#running) return undefined;
    this.#isClaimed = true;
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
      const child = repositoryProcess({ path: partialPath(record) });
      this.#files = 0;
      this.#running = { id, child, ended: this.#run(record, child) };
      return record;
    } finally {
      this.#isClaimed = false;
    }
  }

  /** Waits until the running backup has copied its content, or `giveUp` returns true. */
  async copied(giveUp: () => boolean): Promise<void> {
    const running = this.#running;
    while (running && running === this.#running && !giveUp()) await delay(1000, undefined, { ref: false });
  }

  /** Records the outcome of on-demand backups that a crash interrupted. */
  async recover(): Promise<void> {
    const { rows } = this.#source;
    const records = await listBackups(rows);
    const live = new Set(this.#writer ? (await liveNodes(rows)).map(({ id }) => id) : []);
    for (const { value } of records)
      if (value.status === 'Running' && !live.has(value.writer?.node ?? ''))
        await this.#settle(value, 'the server was stopped while it was written');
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

  async #run(record: BackupRecord, child: CallProcess): Promise<void> {
    const failure = await this.#write(record, child).then(() => '', messageOf);
    child.kill();
    await this.#dropCaptures(record.id);
    // If this fails, the next start repairs the record.
    await this.#settle(record, failure).catch((error: unknown) =>
      this.#log.error('a backup was not recorded', { error }),
    );
    this.#running = undefined;
  }

  async #write(record: BackupRecord, child: CallProcess): Promise<void> {
    const source = this.#source;
    const { id, path } = record;
    await initRepository(partialPath(record), id);
    const access = accessThrough(child, this.#abort.signal);
    const { failed, captured } = await source.captures.take(true);
    const losses = failed.map(
      (disk) => `the content of ${disk} could not be read: the server log has the reason`,
    );
    const point = await new RecoveryPointWriter({
      source,
      id,
      head: undefined,
      isOnDemand: true,
      repository: { ...access, copy: (...args) => access.copy(...args).finally(() => this.#files++) },
      announce: (described) => updateBackup(source.rows, id, () => withPoint(record, described)),
      // Nothing is left in the background, so `write` itself rejects.
      failed: () => undefined,
      lost: () =>
        losses.push('the server has lost some content, or found it damaged: lockholm backup verify names it'),
    }).write(true);
    const capturedIds = new Set(captured);
    for (const disk of await capturedTimes(source.rows))
      if (disk.captured === undefined && capturedIds.has(disk.id))
        losses.push(
          `the content of ${disk.id} may be missing, because another node dropped its capture: try again`,
        );
    losses.push(...point.staleClusters.map(staleClusterText));
    await updateBackup(source.rows, id, () => ({ ...withPoint(record, point), losses }));
    await rename(partialPath(record), path);
    await syncFolder(dirname(path));
  }

  /** Records whether a backup has completed or failed, and removes its temporary folder. */
  async #settle(record: BackupRecord, failure: string): Promise<void> {
    const { rows, clock } = this.#source;
    const { id, path, created } = record;
    const isComplete = (await backupIdAt(path)) === id;
    // The setting on-demand-backups may have named another folder when the backup began.
    const isOutOfReach = (await isRefusedBySandbox(partialPath(record))) || (await isRefusedBySandbox(path));
    if (!isOutOfReach && (await isFolder(partialPath(record)))) await removeRepository(partialPath(record));
    const stored = assertDefined(await getBackup(rows, id), 'record');
    const complete = { ...stored.value, status: 'Complete', completed: clock.now() } as const;
    const { host } = record.writer ?? {};
    // The files on another machine cannot be removed from here, so the custody report must still count them.
    const mayRemain = isOutOfReach || (host !== undefined && host !== this.#writer?.host);
    const loss = `${failure}, so it may be incomplete: remove it on ${host ?? hostname()}, then run lockholm backup delete --gone`;
    const change = backupTable.update(
      stored,
      isComplete || mayRemain
        ? { ...complete, ...(!isComplete && { losses: [loss] }) }
        : { id, path, created, status: 'Failed', failure },
    );
    if (!isComplete) this.#log.error('backup-failed', { id, failure });
    const event = encodeServerEvent(this.#events, isComplete ? 'BackupCompleted' : 'BackupFailed', {
      backup: id,
      path,
      ...(!isComplete && { failure }),
    });
    await commitWithEvent(this.#events, event, () => rows.commit({ ...change, event }));
  }
}

const isFolder = async (path: string): Promise<boolean> =>
  (await lstat(path).catch(ignoreMissing))?.isDirectory() === true;
