/** Opens the folder or the bucket that has the content of objects. */

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { retryConflicts } from '../../platform/database/conflict.ts';
import type { Platform } from '../../platform/service/platform.ts';
import { BodyThreads } from './content/body-threads.ts';
import { bucketStore } from './content/bucket/bucket-store.ts';
import { ContentBucket, contentBucketOf } from './content/bucket/content-bucket.ts';
import { Ownership } from './content/bucket/ownership.ts';
import { ObjectFiles } from './content/files.ts';
import { folderStore } from './content/folder-store.ts';
import { Packs } from './content/packs.ts';
import type { ContentStore } from './content/store.ts';
import { BucketUpkeep } from './model/storage/bucket-upkeep.ts';
import { claimBucket, claimFolder } from './model/storage/claim-content.ts';
import type { StorageReclaimer } from './model/storage/storage-reclaimer.ts';
import { type PartFilesOf, sweep } from './model/storage/sweep.ts';

/** The maximum number of objects listed in one log line. */
export const OBJECTS_PER_LOG_LINE = 100;

export interface OpenContent {
  readonly store: ContentStore;
  /** Present for a bucket. */
  readonly upkeep?: BucketUpkeep;
  /** Starts to remove the content that no row refers to. */
  startCleanup(reclaimer: StorageReclaimer, partFilesOf: PartFilesOf): void;
}

/** Rejects with BucketError if the settings do not name the place where the content is. */
export async function openContent(platform: Platform, folder: string): Promise<OpenContent> {
  const { rows, clock, closing, live } = platform;
  const threads = closing.adopt(new BodyThreads(), (open) => open.close());
  const settings = contentBucketOf(live.current);
  if (settings === undefined) return openFolder(platform, folder, threads);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const bucket = new ContentBucket(settings, folder, live.current.objectsUploadMemory);
  const ownership = new Ownership(bucket, rows);
  const store = bucketStore(bucket, rows, clock, threads);
  const upkeep = new BucketUpkeep(bucket, store, ownership, platform);
  platform.whileLeading((term) => upkeep.lead(term));
  closing.defer(async () => void (await Promise.all([upkeep.stop(), bucket.close()])));
  await retryConflicts(() => claimBucket(bucket, ownership, rows, live.current.data, clock.now()));
  return { store, upkeep, startCleanup: () => void upkeep.start() };
}

async function openFolder(
  { rows, live, log, backup, closing }: Platform,
  folder: string,
  threads: BodyThreads,
): Promise<OpenContent> {
  await claimFolder(rows, live.current.data);
  const unremoved = (error: unknown) => log.warn('a file of an object was not removed', { error });
  const files = closing.adopt(await ObjectFiles.open(folder, unremoved, backup.mayRemove), (open) =>
    open.close(),
  );
  const packs = closing.adopt(await Packs.open(join(folder, 'packs')), (open) => open.close());
  // List the files before any request can write one. They are compared with the rows later, in the
  // background.
  const found = { files: await files.list(), packs: await packs.sizes() };
  return {
    store: folderStore(files, packs, threads),
    startCleanup(reclaimer, partFilesOf) {
      const sweeping = sweep(found, rows, reclaimer.content, files, packs, partFilesOf).then(
        ({ removed, gone, missing }) => {
          reclaimer.addGarbage(gone);
          if (removed > 0) log.warn('files that belong to no object were removed', { removed });
          for (let at = 0; at < missing.length; at += OBJECTS_PER_LOG_LINE)
            log.error(
              'objects have no content: put the files of the data folder back (docs/operate/backup.md), or delete them',
              { missing: missing.length, objects: missing.slice(at, at + OBJECTS_PER_LOG_LINE) },
            );
        },
        (error: unknown) => log.warn('object files could not be compared with the index', { error }),
      );
      closing.defer(() => sweeping);
    },
  };
}
