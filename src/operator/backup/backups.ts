/** Writes the backups of a running server, one at a time, in the background. Each has a record in the store. */

import { readFile, realpath, rm, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, relative, sep } from 'node:path';
import type { JsonObject } from '../../core/json.ts';
import { errorOrigin, type Log } from '../../engine/protocol/log.ts';
import type { Rows, RowsChange, Stored } from '../../platform/database/rows-contract.ts';
import { commitWithEvent, type EventParts, encodeServerEvent } from '../server-event.ts';
import { BackupError } from './errors.ts';
import { MANIFEST_FILE, type Manifest, parseManifest } from './manifest.ts';
import { type BackupRecord, backupTable, factsOf, getBackup, listBackups, newBackupId } from './record.ts';
import { type BackupProgress, type BackupSource, partialPath, writeBackup } from './write.ts';

export interface BackupsParts extends EventParts, BackupSource {
  readonly journal: EventParts['journal'];
  readonly rows: Rows;
  readonly log: Log;
  /** The data folder. */
  readonly data: string;
}

/**
 * Runs the backups of a server. To start one, call `claim` and `plan`, commit the planned change, then call `begin`.
 */
export class Backups {
  readonly #parts: BackupsParts;
  readonly #abort = new AbortController();
  #claimed = false;
  #running: { readonly id: string; progress: BackupProgress | undefined; ended: Promise<void> } | undefined;

  constructor(parts: BackupsParts) {
    this.#parts = parts;
  }

  get busy(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Reserves the right to plan and begin a backup until the returned function is called. Returns undefined while
   * another caller has it, or a backup is being written.
   */
  claim(): (() => void) | undefined {
    if (this.#claimed || this.busy) return undefined;
    this.#claimed = true;
    return () => {
      this.#claimed = false;
    };
  }

  /** Returns the progress of a backup that is being written. */
  progress(id: string): BackupProgress | undefined {
    return this.#running?.id === id ? this.#running.progress : undefined;
  }

  /** Returns the record of a new backup, and the change that the caller MUST commit before `begin`. */
  async plan(path: string): Promise<{ readonly record: BackupRecord; readonly change: RowsChange }> {
    const created = this.#parts.clock.now();
    const id = newBackupId(created);
    const target = await backupTarget(path, id, this.#parts.data);
    const record: BackupRecord = { id, path: target, created, status: 'Running' };
    return { record, change: backupTable.insert(id, record) };
  }

  /** Writes the backup of a committed record. */
  begin(record: BackupRecord): void {
    if (this.#running !== undefined) throw new Error('a backup is being written already');
    const running = { id: record.id, progress: undefined, ended: Promise.resolve() };
    this.#running = running;
    running.ended = this.#write(record).finally(() => {
      this.#running = undefined;
    });
  }

  /** Finishes or removes backups that a kill interrupted. Call it at the start. */
  async recover(): Promise<void> {
    for (const stored of await listBackups(this.#parts.rows)) {
      if (stored.value.status === 'Running') await this.#recover(stored);
    }
  }

  /** Aborts a running backup, and resolves when nothing is written any more. */
  async stop(): Promise<void> {
    this.#abort.abort(new Error('the server stopped'));
    await this.#running?.ended;
  }

  async #write(record: BackupRecord): Promise<void> {
    const { id, path } = record;
    const progress = (made: BackupProgress): void => {
      if (this.#running !== undefined) this.#running.progress = made;
    };
    const options = { id, target: path, progress, signal: this.#abort.signal };
    const outcome = await writeBackup(this.#parts, options).catch((error: unknown) => {
      this.#parts.log('backup-failed', { id, ...errorOrigin(error) });
      return reasonOf(error);
    });
    const recorded =
      typeof outcome === 'string' ? this.#fail(record, outcome) : this.#complete(record, outcome);
    // If this fails, the next start repairs the record.
    await recorded.catch((error: unknown) =>
      this.#parts.log('backup-not-recorded', { id, ...errorOrigin(error) }),
    );
  }

  async #recover({ value }: Stored<BackupRecord>): Promise<void> {
    const manifest = await manifestAt(value.path);
    if (manifest?.id === value.id) return this.#complete(value, manifest);
    await rm(partialPath(value.path, value.id), { recursive: true, force: true });
    await this.#fail(value, 'the server was stopped while it was written');
  }

  #complete(record: BackupRecord, manifest: Manifest): Promise<void> {
    const holds = factsOf(manifest);
    const { created } = manifest;
    const completed = this.#parts.clock.now();
    const value: BackupRecord = { ...record, created, completed, status: 'Complete', holds };
    const { clusters: _clusters, ...facts } = holds;
    return this.#record(value, 'BackupCompleted', { ...facts });
  }

  #fail(record: BackupRecord, failure: string): Promise<void> {
    return this.#record({ ...record, status: 'Failed', failure }, 'BackupFailed', { failure });
  }

  async #record(value: BackupRecord, name: string, facts: JsonObject): Promise<void> {
    const { rows } = this.#parts;
    const change = backupTable.upsert(value.id, await getBackup(rows, value.id), value);
    const event = encodeServerEvent(this.#parts, name, { backup: value.id, path: value.path, ...facts });
    await commitWithEvent(this.#parts, event, (committed) => rows.commit({ ...change, event: committed }));
  }
}

/** Reads the manifest of a finished backup. */
async function manifestAt(path: string): Promise<Manifest | undefined> {
  try {
    return parseManifest(await readFile(join(path, MANIFEST_FILE)), path);
  } catch {
    return undefined;
  }
}

/** Returns the reason of a failure, for the operator. */
function reasonOf(error: unknown): string {
  const known = error instanceof BackupError || (error as { code?: unknown } | undefined)?.code !== undefined;
  return known && error instanceof Error ? error.message : 'an internal error; the log has more';
}

/**
 * Returns the folder to create for a backup: `path` itself or, if that folder exists, a subfolder named after the
 * backup's id. Rejects with BackupError `target`.
 */
async function backupTarget(path: string, id: string, data: string): Promise<string> {
  if (!isAbsolute(path)) throw refuse(`${path} is not an absolute path`);
  const found = await stat(path).catch(() => undefined);
  if (found !== undefined && !found.isDirectory())
    throw refuse(`${path} exists and is not a folder: name a new or an existing folder`);
  const target = found === undefined ? path : join(path, `lockholm-backup-${id}`);
  const parent = await realpath(dirname(target)).catch((error: NodeJS.ErrnoException) => {
    throw refuse(`${dirname(target)} cannot be used (${error.code}): make that folder first`);
  });
  const within = relative(await realpath(data), parent);
  if (within.split(sep)[0] !== '..' && !isAbsolute(within))
    throw refuse(`${target} is in the data folder: choose a place outside, best on another disk`);
  return target;
}

const refuse = (message: string): BackupError => new BackupError('target', message);
