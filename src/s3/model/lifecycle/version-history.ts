/**
 * Computes how long each noncurrent version of an object has been noncurrent, and how many newer noncurrent
 * versions there are. Lifecycle rules need both.
 */
import type { StoredObject } from '../rows.ts';
import { orderOf, type StoredVersion, type VersionRow } from '../versions/version-rows.ts';

/** A version that is not current. */
export interface Noncurrent {
  readonly row: StoredVersion;
  /** When it became noncurrent, in milliseconds since the epoch. */
  readonly since: number;
  /** The number of newer noncurrent versions. */
  readonly newer: number;
}

/**
 * Returns when a version made its predecessor noncurrent. A migrated version may state an earlier time than
 * that of its write (`stated.since`).
 */
const displacedAt = ({ stated, modified }: VersionRow): number => stated?.since ?? modified;

/**
 * Orders the versions of one object key. Their database rows arrive with the `null` version (written without
 * versioning) first, then the others from newest to oldest.
 */
export class History {
  readonly key: string;
  /** The newest version, if it is a delete marker. */
  top: StoredVersion | undefined;
  /**
   * The number of versions that are kept, not counting `top`. The caller adds those that it does not expire.
   */
  left = 0;
  #since: number | undefined;
  #count = 0;
  #nullRow: StoredVersion | undefined;

  constructor(key: string, current: StoredObject | undefined) {
    this.key = key;
    this.#since = current && displacedAt(current.value);
    // If there is a current object, the newest version is not a delete marker.
    if (current !== undefined) this.left = 1;
  }

  /** Adds the next row, and returns the noncurrent versions whose position is now known. */
  add(row: StoredVersion): readonly Noncurrent[] {
    if (row.value.version === undefined) {
      this.#nullRow = row;
      return [];
    }
    const isNewer = this.#nullRow !== undefined && orderOf(this.#nullRow.value) > orderOf(row.value);
    return [...(isNewer ? this.end() : []), ...this.#take(row)];
  }

  /** Returns the `null` version if it is noncurrent and still held back. Call it after the last row. */
  end(): readonly Noncurrent[] {
    const row = this.#nullRow;
    this.#nullRow = undefined;
    return row === undefined ? [] : this.#take(row);
  }

  #take(row: StoredVersion): readonly Noncurrent[] {
    const since = this.#since;
    this.#since = displacedAt(row.value);
    if (since === undefined) {
      this.top = row;
      return [];
    }
    this.#count += 1;
    return [{ row, since, newer: this.#count - 1 }];
  }
}
