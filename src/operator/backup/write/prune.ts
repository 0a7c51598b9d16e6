/** Removes the points before a complete snapshot, and the files that only they need. */

import { hash } from 'node:crypto';
import { assertDefined } from '../../../core/ids.ts';
import { ignoreDamage, missingFile } from '../errors.ts';
import type { RepositoryAccess } from '../repository/access.ts';
import { checkArchive, openArchive, readRecords } from '../repository/archive.ts';
import { readCopy } from '../repository/copies.ts';
import type { ContentSummary, Point } from '../repository/point.ts';
import type { Repository } from '../repository/repository.ts';
import {
  copyName,
  firstRetained,
  listCopies,
  listNumbered,
  pointName,
  pointNumberOf,
  putFile,
  rangesName,
  snapshotName,
  startName,
} from '../repository/repository.ts';
import type { PointWriter } from './point-writer.ts';
import { openAuthentic } from './point-writer.ts';
import type { BackupSource } from './source.ts';

export interface KnownSnapshot extends Point {
  /** See `ContentSummary.lost`. Undefined while the content is being copied. */
  readonly lost: number | undefined;
}

/** Returns the retained snapshots, oldest first, without those that are damaged or whose point was never written. */
export async function listSnapshots(
  repository: Repository,
  source: BackupSource,
): Promise<readonly KnownSnapshot[]> {
  const read = async <Summary>(name: string) =>
    (await openAuthentic<Summary>(repository, name, source).catch(ignoreDamage))?.summary;
  const first = await firstRetained(repository);
  const found: KnownSnapshot[] = [];
  for (const name of await listNumbered(repository, 'snapshots')) {
    const snapshot = await read<Point>(name);
    if (
      !snapshot?.content ||
      snapshot.number < first ||
      (await read<Point>(pointName(snapshot.number)))?.id !== snapshot.id
    )
      continue;
    found.push({ ...snapshot, lost: (await read<ContentSummary>(snapshot.content))?.lost });
  }
  return found;
}

/** A million of these fit in memory. A collision only keeps a file for longer. */
const fingerprintOf = (name: string): number => hash('sha256', name, 'buffer').readUIntBE(0, 6);

export class Pruner {
  /** The writer MUST use this access, so that a copy is not removed just as a new point comes to rely on it. */
  readonly repository: RepositoryAccess;
  /** Journal segments that were read once. Each snapshot names all of them again. */
  readonly #intact = new Set<string>();
  #used: Set<number> | undefined;
  #removal: Promise<void> | undefined;

  constructor(repository: RepositoryAccess) {
    this.repository = {
      ...repository,
      copy: async (name, source) => {
        this.#used?.add(fingerprintOf(name));
        await this.#removal;
        return repository.copy(name, source);
      },
    };
  }

  /** Drops everything before `kept`. It can be interrupted at any step, and repeated. Calls MUST NOT overlap. */
  async prune(kept: Point, writer: Pick<PointWriter, 'copied'>): Promise<void> {
    const { repository } = this;
    const content = assertDefined(kept.content ?? undefined, 'content index');
    const images = kept.clusters.map(({ copy }) => copy);
    const own = [pointName(kept.number), snapshotName(kept), content, rangesName(content)];
    // The snapshot is about to become the only way to restore.
    for (const name of own) await checkArchive(repository, name);
    for (const name of images) await readCopy(repository, name);
    await this.#checkCopies(kept, content);
    await putFile(repository, startName(kept.number), '');
    // Failed attempts with the same number are older than the snapshot.
    const isKept = (name: string): boolean =>
      pointNumberOf(name) > kept.number ||
      name.includes(kept.id) ||
      [...own, ...images, startName(kept.number)].includes(name);
    for (const folder of ['points', 'snapshots', 'content', 'ranges', 'clusters', 'start'])
      for (const name of await listNumbered(repository, folder))
        if (!isKept(name)) await repository.remove(name);
    this.#used = new Set();
    try {
      // Earlier copies are in an index after this, and later ones add themselves.
      await writer.copied();
      await this.#removeUnused(this.#used, content);
    } finally {
      this.#used = undefined;
    }
  }

  /** Older points have a second copy of the journal, so its hashes are checked. Reading all objects would take too long. */
  async #checkCopies({ segments }: Point, index: string): Promise<void> {
    const { repository } = this;
    const requireFile = async (name: string): Promise<void> => {
      if ((await repository.size(name)) === undefined) throw missingFile(name);
    };
    for (const name of segments.map(copyName)) {
      await (this.#intact.has(name) ? requireFile(name) : readCopy(repository, name));
      this.#intact.add(name);
    }
    for await (const [head] of readRecords(repository, await openArchive(repository, index)))
      if (head[0] === 'file') await requireFile(copyName(head[1]));
  }

  async #removeUnused(used: Set<number>, keptIndex: string): Promise<void> {
    const { repository } = this;
    const [snapshots, indexes] = [
      await listNumbered(repository, 'snapshots'),
      await listNumbered(repository, 'content'),
    ];
    // A disk that is briefly unmounted lists nothing, which must not make every copy look unused.
    if (snapshots.length === 0 || !indexes.includes(keptIndex)) throw missingFile(keptIndex);
    for (const name of snapshots)
      for (const path of (await openArchive<Point>(repository, name)).summary.segments)
        used.add(fingerprintOf(copyName(path)));
    for (const name of indexes)
      for await (const [head] of readRecords(repository, await openArchive(repository, name)))
        if (head[0] === 'file') used.add(fingerprintOf(copyName(head[1])));
    for await (const name of listCopies(repository)) {
      if (used.has(fingerprintOf(name))) continue;
      const removal = repository.remove(name);
      this.#removal = removal.catch(() => undefined);
      await removal;
    }
    await repository.removeEarlierCopies();
  }
}
