/**
 * Copies last copies from a former repository, or from the files of an earlier seal, to the current
 * repository. It needs no server, and is safe beside a running one, because it only adds files whose content
 * never changes. Each file must match the hash in the server's database, so the source need not be trusted.
 */

import { count, flag, listOf, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import type { FileRef } from '@lockholm/platform/database/table';
import { carriedRangeName, readRanges } from '../copies/content.ts';
import { ignoreDamage } from '../errors.ts';
import { CHECKSUM_SIZE } from '../repository/checksum.ts';
import {
  type Checksums,
  COPY_CHUNK,
  checked,
  findCopy,
  type ReadChunk,
  writeCopy,
} from '../repository/copies.ts';
import { guardRemovals, type RepositoryAccess } from '../repository/removals.ts';
import {
  copyName,
  numberedName,
  type Repository,
  requireRepository,
  type WritableRepository,
} from '../repository/repository.ts';
import { blockCopy, type Capture, isDifferential, Manifest, manifestCopy } from '../volumes/capture.ts';

/** The files of a last copy: images of HSM clusters, captures of a disk, and the content of objects. */
export const carriedFilesShape = structure({
  images: listOf(structure({ backupId: text, copy: text, sha256: text })),
  captures: listOf(
    structure(
      {
        id: text,
        disk: text,
        time: count,
        pool: text,
        size: count,
        encrypted: flag,
        sha256: text,
        base: text,
      },
      ['base'],
    ),
  ),
  content: listOf(
    structure({ path: text, range: structure({ at: count, size: count }), gmac: text, sha256: text }, [
      'range',
      'gmac',
      'sha256',
    ]),
  ),
});

export type CarriedFiles = ValueOf<typeof carriedFilesShape>;

/** Returns the name of a carried image until a recovery point takes it. The next pruning removes the file. */
export const carriedImageName = (backupId: string): string => numberedName('clusters', 0, backupId);

/**
 * Copies the files that `to` lacks, and returns whether `from` had all of them intact. An interrupted call
 * can be repeated. Rejects if either repository is unavailable.
 */
export async function carryOver(
  from: Repository,
  to: WritableRepository,
  { images, captures, content }: CarriedFiles,
): Promise<boolean> {
  await Promise.all([from, to].map(requireRepository));
  const target = guardRemovals({
    ...to,
    copy: (name, source, replaces) => writeCopy(to, name, source, () => undefined, replaces),
  });
  const outcomes: boolean[] = [];
  // Replace the file, because one of this name may be encrypted under an earlier seal.
  for (const { backupId, copy, sha256 } of images)
    outcomes.push(await target.replaceCopy(carriedImageName(backupId), readerOf(from, copy, { sha256 })));
  for (const { base, ...capture } of captures)
    outcomes.push(await carryCapture(from, target, { ...capture, ...(base && { base }) }));
  const refs = content.map(
    ({ path, range, gmac, sha256 }) =>
      ({
        path,
        range: range ?? 'whole',
        isList: false,
        ...(gmac && { gmac }),
        ...(sha256 && { sha256 }),
      }) as const,
  );
  outcomes.push(await carryContent(from, target, refs));
  return !outcomes.includes(false);
}

async function carryCapture(from: Repository, to: RepositoryAccess, capture: Capture): Promise<boolean> {
  const manifest =
    (await Manifest.readFromRepository(from, capture)) ?? (await Manifest.readFromRepository(to, capture));
  if (manifest === undefined) return false;
  let isWhole = true;
  for (const sha256 of manifest.blocks().keys()) {
    const name = blockCopy(capture, sha256);
    if (!(await to.copy(name, readerOf(from, name, { sha256 })))) isWhole = false;
  }
  // The manifest of a differential capture proves that its blocks are there (../volumes/changes.ts).
  if (isWhole || !isDifferential(capture)) await to.copy(manifestCopy(capture), manifest.bytes);
  return isWhole;
}

/** Copies content to where the scrub finds it. The scrub then repairs the server, which backs it up again. */
async function carryContent(
  from: Repository,
  to: RepositoryAccess,
  refs: readonly FileRef[],
): Promise<boolean> {
  const { files = [], ranges = [] } = Object.groupBy(refs, ({ range }) =>
    range === 'whole' ? 'files' : 'ranges',
  );
  const outcomes: boolean[] = [];
  for (const ref of files)
    outcomes.push(await to.copy(copyName(ref.path), readerOf(from, copyName(ref.path), ref)));
  const found = await readRanges(from, ranges);
  for (const [i, ref] of ranges.entries())
    outcomes.push(await to.copy(carriedRangeName(ref), found[i] ?? null));
  return !outcomes.includes(false);
}

/** Returns a reader of a copy, which reports the content as lost if it is missing or fails `checksums`. */
function readerOf(from: Repository, copy: string, checksums: Checksums): ReadChunk {
  let finding: ReturnType<typeof findCopy> | undefined;
  const read = async (at: number) => {
    finding ??= findCopy(from, copy);
    const { name, size } = await finding;
    return from.read(name, at, Math.min(COPY_CHUNK, Math.max(0, size - CHECKSUM_SIZE - at)));
  };
  return checked((at) => read(at).catch(ignoreDamage), checksums);
}
