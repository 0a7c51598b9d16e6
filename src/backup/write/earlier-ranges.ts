/** Rows of earlier releases have no checksum, so a range that is copied again is compared with its earlier copy. */

import { ignoreDamage } from '../errors.ts';
import { openArchive, openOutline, readRecords } from '../repository/archive.ts';
import type { ContentSummary } from '../repository/point.ts';
import { fingerprintOf } from '../repository/removals.ts';
import type { Repository } from '../repository/repository.ts';
import { listNumbered, pointName, pointNumberOf } from '../repository/repository.ts';

/** The keys are path and offset. */
type Fingerprints = Map<string, Map<number, number>>;

const rangesOf = (all: Fingerprints, path: string) => all.getOrInsertComputed(path, () => new Map());

export class EarlierRanges {
  readonly #repository: Repository;
  #loading: Promise<Fingerprints> | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Returns false if the repository has had other bytes for this range. */
  async accepts(path: string, at: number, bytes: Buffer): Promise<boolean> {
    this.#loading ??= this.#load();
    const fingerprint = fingerprintOf(bytes);
    return rangesOf(await this.#loading, path).getOrInsert(at, fingerprint) === fingerprint;
  }

  /** Reads back to the newest complete snapshot, or to a point that needs an earlier seal. The oldest copy counts. */
  async #load(): Promise<Fingerprints> {
    const repository = this.#repository;
    const all: Fingerprints = new Map();
    for (const name of (await listNumbered(repository, 'ranges')).toReversed()) {
      const ranges = await Array.fromAsync(this.#unchecked(name)).catch(ignoreDamage);
      for (const { path, at, fingerprint } of ranges ?? []) rangesOf(all, path).set(at, fingerprint);
      const isLast = ranges
        ? name.endsWith('-all') && (await this.#isComplete(name).catch(ignoreDamage))
        : await openOutline(repository, pointName(pointNumberOf(name))).catch(ignoreDamage);
      if (isLast) break;
    }
    return all;
  }

  async *#unchecked(name: string) {
    for await (const [head, body] of readRecords(this.#repository, await openArchive(this.#repository, name)))
      if (head[0] === 'range' && !head[3])
        yield { path: head[1], at: head[2], fingerprint: fingerprintOf(body) };
  }

  async #isComplete(ranges: string): Promise<boolean> {
    const index = await openArchive<ContentSummary>(this.#repository, ranges.replace('ranges/', 'content/'));
    return index.summary.lost === 0;
  }
}
