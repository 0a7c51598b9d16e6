/**
 * Adds and removes the versions of an object. The current version is a row of the database table `object`,
 * and noncurrent versions and delete markers are rows of `object-version`, so a change may move rows between
 * the tables.
 *
 * No locks are taken. The commit is conditional on the rows that were read, so of two concurrent changes to
 * the newest version of a key, one fails with a conflict.
 */

import { isRefusedCommit } from '@lockholm/platform/api/errors';
import { type DamagedRow, isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { getPastDamage } from '@lockholm/platform/database/scan-all';
import { discardDamaged, joinChanges, type Table } from '@lockholm/platform/database/table';
import type { S3, S3Call } from '../../dependencies.ts';
import { isLocked, lockedObject } from '../lock.ts';
import type { ObjectName } from '../names.ts';
import {
  bucketTable,
  getObject,
  type ObjectRow,
  objectRowId,
  objectTable,
  type StoredBucket,
  type StoredObject,
} from '../rows.ts';
import { contentsOf, requireObject } from '../stored-object.ts';
import type { NamedContent } from './content-rows.ts';
import { newestVersion } from './find-version.ts';
import {
  isMarker,
  type MarkerRow,
  newVersionId,
  nullVersion,
  orderOf,
  placeOfVersion,
  type StoredVersion,
  type VersionRow,
  versionsOf,
  versionTable,
} from './version-rows.ts';

/** The row members that identify a new version. */
export type VersionName = Pick<ObjectRow, 'order' | 'version'>;

/** A row that the change writes or depends on. */
interface TrackedRow {
  /** Undefined if the row did not exist. */
  readonly read: StoredVersion | undefined;
  /** Undefined if the row does not exist after the change. */
  value: VersionRow | undefined;
  isChanged: boolean;
}

/**
 * Collects the changes to one object key in memory, for `commitVersions`. Removals MUST precede `put` and
 * `putMarker`.
 */
export class VersionChange {
  readonly #bucket: StoredBucket;
  readonly #key: string;
  readonly #rows: Rows;
  /** The current object before the change. */
  readonly #read: StoredObject | undefined;
  /** The damaged row that the change replaces or deletes. `#read` is then undefined. */
  readonly #damaged: DamagedRow | undefined;
  /** The current object after the change. */
  #current: ObjectRow | undefined;
  /** The rows of `object-version` that the change writes or depends on, by row id. */
  readonly #older = new Map<string, TrackedRow>();
  /** The condition that no other call has added a newer version, once the change depends on it. */
  #noNewerVersion: RowsChange = {};
  /** The sequence number (`order`) of the newest version in `object-version`, once it is known. */
  #order: number | undefined;
  /** Content that no row refers to after the change. */
  readonly gone: NamedContent[] = [];
  /** The removed versions whose GOVERNANCE retention the caller bypasses. */
  readonly #bypassed = new Set<VersionRow>();

  private constructor(
    bucket: StoredBucket,
    key: string,
    rows: Rows,
    current: StoredObject | DamagedRow | undefined,
  ) {
    this.#bucket = bucket;
    this.#key = key;
    this.#rows = rows;
    [this.#read, this.#damaged] = isDamaged(current) ? [undefined, current] : [current, undefined];
    this.#current = current?.value;
  }

  /**
   * Reads the current object and starts a change.
   *
   * @param isUnconditional Whether the caller overwrites or deletes the key regardless of its state.
   * @throws RowError if the current object's row is damaged, because the object may be locked or may have to
   *   be kept as a version. Neither is possible in a bucket that never had versioning, so an unconditional
   *   change there discards the damaged row instead.
   */
  static async begin(
    bucket: StoredBucket,
    key: string,
    rows: Rows,
    isUnconditional = false,
  ): Promise<VersionChange> {
    const current =
      isUnconditional && bucket.value.versioning === undefined
        ? getPastDamage(rows, objectTable, objectRowId(bucket.id, key))
        : getObject(rows, bucket.id, key);
    return new VersionChange(bucket, key, rows, await current);
  }

  /** Whether the change discards a damaged row, whose content is then orphaned. */
  get discardsDamaged(): boolean {
    return this.#damaged !== undefined;
  }

  /** The current object as it was read. */
  get current(): StoredObject | undefined {
    return this.#read;
  }

  /**
   * Returns the newest version or delete marker, before any change. The commit then conflicts if another call
   * adds a newer one.
   */
  async newest(): Promise<VersionRow | undefined> {
    if (this.#read !== undefined || this.#bucket.value.versioning === undefined) return this.#read?.value;
    return (await this.#findNewest())?.value;
  }

  /**
   * Removes versions permanently. The newest remaining version becomes current. `bypasses` means that the
   * caller requested a bypass of GOVERNANCE retention and is permitted it.
   */
  async remove(versions: readonly StoredVersion[], bypasses = false): Promise<void> {
    for (const row of versions) {
      const { value } = row;
      if (bypasses) this.#bypassed.add(value);
      if (!isMarker(value)) this.gone.push(this.#named(value));
      // If the current object was replaced after the caller read it, the rows' MACs differ, and the commit
      // conflicts.
      if (row.mac === this.#read?.mac) this.#current = undefined;
      else this.#delete(row);
    }
    if (this.#current !== undefined || this.#bucket.value.versioning === undefined) return;
    const newest = await this.#findNewest();
    if (newest === undefined || isMarker(newest.value)) return;
    this.#delete(newest);
    this.#current = newest.value;
  }

  /** Like `newest`, but returns what remains after `remove`. */
  async newestRemaining(): Promise<VersionRow | undefined> {
    if (this.#current !== undefined || this.#bucket.value.versioning === undefined) return this.#current;
    return (await this.#findNewest())?.value;
  }

  /** Throws AccessDenied if the change removes a locked version. */
  async checkLocks(s3: Pick<S3, 'trustedTime'>): Promise<void> {
    for (const { value } of this.gone)
      if (await isLocked(value, this.#bypassed.has(value), s3)) throw lockedObject();
  }

  /** Returns the id or order of the next version. It MUST be called once before `put` or `putMarker`. */
  async nextName(): Promise<VersionName> {
    const { versioning } = this.#bucket.value;
    if (versioning === undefined) return {};
    if (this.#current === undefined && this.#order === undefined) await this.#findNewest();
    const order = Math.max(this.#current ? orderOf(this.#current) : 0, this.#order ?? 0) + 1;
    if (versioning === 'Enabled') return { version: newVersionId(order) };
    if (this.#current?.version !== undefined) await this.#readNull();
    return { order };
  }

  /** Makes `object` the current version. */
  put(object: ObjectRow): void {
    this.#displaceCurrent(object);
    this.#current = object;
  }

  /** Adds a delete marker as the newest version. */
  putMarker(marker: MarkerRow): void {
    this.#displaceCurrent(marker);
    this.#putOlder(marker);
    this.#current = undefined;
  }

  /** The rows of the commit. Empty if there is nothing to write. */
  get change(): RowsChange {
    if (this.#damaged) return joinChanges(discardDamaged(objectTable, this.#damaged, this.#current));
    const current = {
      read: this.#read,
      value: this.#current,
      isChanged: this.#current !== this.#read?.value,
    };
    const older = [...this.#older];
    if (!current.isChanged && !older.some(([, row]) => row.isChanged)) return {};
    return joinChanges(
      changeOf(objectTable, objectRowId(this.#bucket.id, this.#key), current),
      older.map(([id, row]) => changeOf(versionTable, id, row)),
      this.#noNewerVersion,
    );
  }

  /**
   * Turns the current object into an older version. A new `null` version replaces any existing `null`
   * version.
   */
  #displaceCurrent({ version }: VersionName): void {
    const replaced =
      version === undefined ? this.#older.get(nullVersion(this.#bucket.id, this.#key)) : undefined;
    if (replaced?.value !== undefined) {
      if (!isMarker(replaced.value)) this.gone.push(this.#named(replaced.value));
      replaced.value = undefined;
      replaced.isChanged = true;
    }
    const old = this.#current;
    if (old === undefined) return;
    if (old.version === version) {
      this.gone.push(this.#named(old));
      return;
    }
    this.#putOlder(old);
  }

  #named(value: ObjectRow): NamedContent {
    return { bucket: this.#bucket.id, key: this.#key, value };
  }

  async #findNewest(): Promise<StoredVersion | undefined> {
    const { id } = this.#bucket;
    const found = await newestVersion(
      id,
      this.#key,
      this.#rows,
      (row) => this.#older.get(row.id)?.isChanged !== true,
    );
    this.#order = found.order;
    // Make the commit conflict if another call adds a newer version, or changes one that may be the newest.
    const { newestWithId } = found;
    const nullId = nullVersion(id, this.#key);
    this.#noNewerVersion = versionTable.expectEmpty({
      prefix: versionsOf(id, this.#key),
      after: nullId,
      before: newestWithId?.id,
    });
    if (newestWithId !== undefined) this.#expect(newestWithId.id, newestWithId);
    this.#expect(nullId, found.nullVersion);
    return found.newest;
  }

  async #readNull(): Promise<void> {
    const id = nullVersion(this.#bucket.id, this.#key);
    this.#expect(id, await this.#rows.get(versionTable, id));
  }

  #expect(id: string, read: StoredVersion | undefined): void {
    if (!this.#older.has(id)) this.#older.set(id, { read, value: read?.value, isChanged: false });
  }

  #delete(read: StoredVersion): void {
    this.#older.set(read.id, { read, value: undefined, isChanged: true });
  }

  #putOlder(value: VersionRow): void {
    const id = placeOfVersion(this.#bucket.id, this.#key, value);
    this.#older.set(id, { read: this.#older.get(id)?.read, value, isChanged: true });
  }
}

function changeOf(table: Table<VersionRow>, id: string, { read, value, isChanged }: TrackedRow): RowsChange {
  if (isChanged && value !== undefined) return table.upsert(id, read, value);
  if (read === undefined) return table.expectAbsent(id);
  return isChanged ? table.delete(read) : table.expect(read);
}

/**
 * Commits the changes and `more` atomically, then reclaims the content that is no longer referenced. Throws
 * AccessDenied if a change removes a locked version. The commit conflicts if `bucket` was changed or deleted.
 */
export async function commitVersions(
  changes: readonly VersionChange[],
  more: RowsChange,
  bucket: StoredBucket,
  call: Pick<S3Call, 'commit'>,
  s3: S3,
): Promise<void> {
  for (const each of changes) await each.checkLocks(s3);
  const gone = changes.flatMap((each) => each.gone);
  // Read the part lists of deleted multipart objects while their rows still exist.
  const contents = await Promise.all(gone.map(({ key, value }) => contentsOf(bucket, key, { value }, s3)));
  const all = joinChanges(
    bucketTable.expect(bucket),
    changes.map(({ change }) => change),
    more,
    s3.content.release(contents.flatMap(({ generation, partFiles = [] }) => [generation, ...partFiles])),
  );
  if (changes.some((each) => each.discardsDamaged)) s3.content.leaveToSweep();
  try {
    await call.commit({ ...all, ...(more.after && { after: more.after }) });
  } catch (error) {
    // The commit may have succeeded, so have the server's next startup look for unreferenced files.
    if (contents.length > 0 && !isRefusedCommit(error)) s3.content.leaveToSweep();
    throw error;
  }
  s3.reclaimer.reclaim(contents);
}

/** Returns the table from which a version's row was read. */
export const tableOfRow = (bucket: string, key: string, { id }: StoredVersion): Table<VersionRow> =>
  id === objectRowId(bucket, key) ? objectTable : versionTable;

export interface VersionToChange extends ObjectName {
  /** Rejects if the version must not be changed. The commit fails if the row has changed since this check. */
  check?(row: ObjectRow): Promise<void>;
}

/**
 * Updates the row of a version in place, without touching its content. Throws NoSuchKey, NoSuchVersion, or
 * MethodNotAllowed for a delete marker.
 */
export async function changeObject(
  bucket: StoredBucket,
  name: VersionToChange,
  change: (object: StoredObject) => Promise<ObjectRow>,
  call: Pick<S3Call, 'commit'>,
  s3: S3,
): Promise<ObjectRow> {
  const found = await requireObject(bucket, name, s3);
  await name.check?.(found.value);
  const value = await change(found);
  const table = tableOfRow(bucket.id, name.key, found);
  await call.commit(joinChanges(bucketTable.expect(bucket), table.update(found, value)));
  return value;
}
