/** Writes repositories record by record, so that they can have what no server would write. */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { ArchiveWriter } from '../../src/backup/repository/archive.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import {
  outlineOf,
  pointOfOutline,
  type RecordHeader,
  type RecoveryPoint,
} from '../../src/backup/repository/recovery-point.ts';
import {
  copyName,
  pointName,
  snapshotName,
  type WritableRepository,
} from '../../src/backup/repository/repository.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';

export type Records = readonly (readonly [RecordHeader, string?])[];

const authenticator = { authenticate: async () => [Buffer.alloc(33)] };
const EMPTY_JOURNAL = { first: 0, size: 0, lastEvent: '' };

export function byHand(repository: WritableRepository) {
  let previous = '';
  async function archive(name: string, records: Records = [], point?: RecoveryPoint) {
    const writer = new ArchiveWriter(repository, name);
    for (const [head, body = ''] of records) await writer.add(head, Buffer.from(body));
    await repository.remove(name);
    const outline = point && name === pointName(point.number) ? outlineOf(point) : undefined;
    return writer.publish(point ?? { lost: 0 }, authenticator, outline);
  }
  return {
    repository,
    archive,
    copy: (path: string) => writeCopy(repository, copyName(path), Buffer.from(path), () => undefined),
    /**
     * Writes or replaces a recovery point, whose time is its number. The first has a snapshot, as has any
     * without changes.
     */
    async point(
      number: number,
      changes: Partial<RecoveryPoint> = {},
      records: Records = [],
    ): Promise<RecoveryPoint> {
      const outline = { number, time: number, previous, timeline: '', position: '0', journal: EMPTY_JOURNAL };
      const own = { id: 'a', repository: 'repo', schema: 16, hasChanges: number > 1 };
      const point = { ...pointOfOutline(outline, 1), ...own, ...changes };
      if (!point.hasChanges) await archive(snapshotName(point), records, point);
      previous = (
        await archive(pointName(number), records, point.hasChanges ? point : { ...point, content: null })
      ).hash;
      return point;
    },
  };
}

/** Returns an empty repository at `backup`, in the temporary `folder`. */
export async function folderByHand(t: TestContext) {
  const folder = await temporaryFolder(t);
  const backup = join(folder, 'repo');
  await initRepository(backup, 'repo');
  return { folder, backup, ...byHand(folderRepository(backup)) };
}
