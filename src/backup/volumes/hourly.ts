/**
 * Decides which differential captures stay in the repository when changes.ts replaces them, and removes those
 * if space is short.
 *
 * Such an *hourly capture* is the last one of its hour. It has no database row and no image on the host.
 * Instead, the rows of the later captures with the same base list it. A point-in-time restore uses it if the
 * capture that the recovery point names is gone. Pruning removes it together with its base.
 */

import { ignoreCorruption, type Store } from '@lockholm/platform/database/contract';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { RepositoryAccess } from '../repository/removals.ts';
import { listCopies, withoutAlias } from '../repository/repository.ts';
import {
  baseOfCopy,
  type Capture,
  type HourlyCapture,
  isDifferential,
  listCaptures,
  readCopyNames,
} from './capture.ts';
import { IntactRows } from './intact-rows.ts';

const HOUR_MS = 3_600_000;
/** A base is replaced daily. This bounds the size of a row if that keeps failing. */
const MAX_LISTED = 48;
const REMOVED_AT_ONCE = 10_000;

const hourOf = (time: number): number => Math.floor(time / HOUR_MS);

/**
 * Returns the hourly captures, oldest first, for the row of a capture that replaces `previous` at `time`.
 *
 * The first capture on a base from an earlier hour stays too. The volume's previous base may have had later
 * captures while this one was being copied, and a restore cannot fall back to those.
 */
export function listHourly(
  base: Capture,
  previous: Capture | undefined,
  time: number,
): readonly HourlyCapture[] {
  if (previous?.base !== base.id) return [];
  const { id, size, sha256, hourly = [] } = previous;
  const hour = hourOf(previous.time);
  const stays = hour < hourOf(time) || (hourly.length === 0 && hour > hourOf(base.time));
  return stays ? [...hourly, { id, time: previous.time, size, sha256 }].slice(-MAX_LISTED) : hourly;
}

/** Returns the hourly captures that a capture's row lists, newest first. The repository may lack any. */
export const hourlyBefore = ({ hourly = [], ...capture }: Capture): readonly Capture[] =>
  hourly.map((each) => ({ ...capture, ...each })).reverse();

export type NameTest = (name: string) => boolean;

interface EvictorParts {
  readonly source: { readonly rows: Rows; readonly store: Pick<Store, 'verify' | 'damage'> };
  readonly repository: RepositoryAccess;
  /** Whether the newest recovery point is known to have the rows of all captures that are not protected. */
  readonly canRemove: () => boolean;
  readonly remove: (names: readonly string[], isNeeded: NameTest) => Promise<void>;
}

/** Removes hourly captures to make space for other content. */
export class HourlyEvictor {
  readonly #parts: EvictorParts;
  /** For each capture in progress, whether it uses a copy. No row names those copies yet. */
  readonly #protected = new Set<NameTest>();
  #running: Promise<boolean> | undefined;
  /** Counts the calls of `noteKept`. */
  #kept = 0;
  /** The value of `#kept` when no hourly capture was left. It saves a listing for each skipped object. */
  #keptWhenEmpty: number | undefined;

  constructor(parts: EvictorParts) {
    this.#parts = parts;
  }

  /** MUST be called when a replaced capture stays in the repository. */
  noteKept(): void {
    this.#kept += 1;
  }

  /** Protects copies, and returns a function to call once a recovery point has their capture's row. */
  protect(isUsed: NameTest): () => void {
    this.#protected.add(isUsed);
    // A running eviction may have read the rows before the new one was committed.
    return () => void Promise.allSettled([this.#running]).then(() => this.#protected.delete(isUsed));
  }

  /**
   * Removes the hourly captures of former bases, or if there are none, all others. Returns whether it removed
   * anything. Concurrent calls share one run.
   */
  evict(): Promise<boolean> {
    this.#running ??= this.#evict().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #evict(): Promise<boolean> {
    const { source, repository, canRemove } = this.#parts;
    const kept = this.#kept;
    if (kept === this.#keptWhenEmpty || !canRemove()) return false;
    // A bucket with versioning keeps what is removed, so no space would be freed.
    if (await repository.keepsVersions()) return false;
    // The current capture of a volume whose row is damaged would look like an hourly one.
    const rows = new IntactRows(source.rows);
    const captures = await listCaptures(rows).catch(ignoreCorruption);
    if (captures === undefined || rows.hasSkipped || source.store.damage() !== undefined) return false;
    const ids = new Set(captures.map(({ id }) => id));
    if (await this.#removeAllBut((name) => ids.has(baseOfCopy(name) ?? ''))) return true;
    const current = await Array.fromAsync(captures.filter(isDifferential), (each) =>
      readCopyNames(repository, each),
    );
    const needed = new Set(current.flat());
    const hasRemoved = await this.#removeAllBut((name) => needed.has(name));
    this.#keptWhenEmpty = kept;
    return hasRemoved;
  }

  /** Removes the copies of differential captures that are neither kept nor protected. */
  async #removeAllBut(isKept: NameTest): Promise<boolean> {
    const { source, repository, remove } = this.#parts;
    const isNeeded = (stored: string): boolean => {
      const name = withoutAlias(stored);
      return isKept(name) || this.#protected.values().some((isUsed) => isUsed(name));
    };
    const batch: string[] = [];
    let hasBegun = false;
    for await (const name of listCopies(repository)) {
      if (baseOfCopy(name) === undefined || isNeeded(name)) continue;
      // Verify the database first, because a scan of it has decided what is kept.
      if (!hasBegun) await source.store.verify().catch(ignoreCorruption);
      if (source.store.damage() !== undefined) return false;
      hasBegun = true;
      batch.push(name);
      if (batch.length === REMOVED_AT_ONCE) await remove(batch.splice(0), isNeeded);
    }
    if (batch.length > 0) await remove(batch, isNeeded);
    return hasBegun;
  }
}
