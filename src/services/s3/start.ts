/** Connects S3 with engine, database, journal, KMS and the folder of objects. */

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { HOME_REGION } from '../../core/ids.ts';
import { LruCache, MIB } from '../../core/lru-cache.ts';
import { Directory } from '../../platform/auth/directory/directory.ts';
import { toPrincipalArns, toPrincipalIds } from '../../platform/auth/directory/principal-ids.ts';
import type { ServiceContent } from '../../platform/service/definition.ts';
import type { Platform } from '../../platform/service/platform.ts';
import { BodyThreads } from './content/body-threads.ts';
import { DiskReserve } from './content/disk-reserve.ts';
import { ObjectFiles } from './content/files.ts';
import { folderStore } from './content/folder-store.ts';
import { Packs } from './content/packs.ts';
import { AlteredObject } from './envelope/object-errors.ts';
import { ObjectKeys } from './envelope/object-keys.ts';
import { S3Roots } from './envelope/s3-root.ts';
import { translateKmsErrors } from './kms-errors.ts';
import { startLifecycleRunner } from './model/lifecycle/lifecycle-runner.ts';
import { startUploadExpiry } from './model/multipart/abandoned-uploads.ts';
import { parseUploadName, partTable } from './model/multipart/uploads.ts';
import { bucketArn, objectArn } from './model/names.ts';
import type { ObjectRow } from './model/rows.ts';
import { contentFile, getBucket, objectTable } from './model/rows.ts';
import type { S3 } from './model/s3.ts';
import type { NamedContent } from './model/storage/content-rows.ts';
import { StorageCheck } from './model/storage/storage-check.ts';
import { StorageReclaimer } from './model/storage/storage-reclaimer.ts';
import { sweep } from './model/storage/sweep.ts';
import { StorageLimits } from './model/storage/usage.ts';
import { readPartList } from './model/stored-object.ts';
import { isObject, keyOfVersion, type StoredVersion } from './model/versions/version-rows.ts';

/** The memory that the location of one part takes. */
const PART_BYTES = 400;
/** The maximum number of objects listed in one log line. */
const OBJECTS_PER_LOG_LINE = 100;

/** Opens object storage and starts its background tasks. */
export async function startS3(platform: Platform) {
  const { rows, engine, authorizer, guard, events: own, live, log, clock, closing } = platform;
  const { data, regions, s3Domain: domain, s3CustomerKeys: customerKeys, tls, tlsCert, dev } = live.current;
  const warn = (event: string) => (error: unknown) => log.warn(event, { error });
  const folder = join(data, 'objects');
  const unremoved = warn('a file of an object was not removed');
  const trustedTime = () => guard.trustedTime(clock.now());
  const { mayRemove, isSuspended } = platform.backup;
  const files = closing.adopt(await ObjectFiles.open(folder, unremoved, mayRemove), (open) => open.close());
  const packs = closing.adopt(await Packs.open(join(folder, 'packs')), (open) => open.close());
  const threads = closing.adopt(new BodyThreads(), (open) => open.close());
  const store = folderStore(files, packs, threads);
  const unreclaimed = warn('the disk space of deleted objects could not be reclaimed');
  const reclaimer = closing.adopt(
    new StorageReclaimer({ rows, files, packs, mayRemove, failed: unreclaimed }),
    (open) => open.close(),
  );

  const roots = new S3Roots({
    rows,
    engine,
    now: () => clock.now(),
    commitRoot: (account, root, change) =>
      own.commit(change, {
        eventId: randomUUID(),
        time: root.created,
        account,
        region: HOME_REGION,
        name: 'CreateS3Root',
        resources: [],
        additionalEventData: { s3Root: root.id },
      }),
  });
  const keys = new ObjectKeys(roots, platform.dataKeys.through(translateKmsErrors));
  // List the files before any request can write one. They are compared with the rows later, in the background.
  const found = { files: await files.list(), packs: await packs.sizes() };
  const partFilesOf = async (content: NamedContent): Promise<readonly string[]> => {
    // Since the row was read, its bucket may have been deleted, and even created again with another key.
    for (const bucket of [
      await getBucket(rows, content.bucket),
      ...reclaimer.deletedBuckets(content.bucket),
    ]) {
      if (bucket === undefined) continue;
      try {
        const { parts } = await readPartList(bucket, content.key, content, { content: store, keys });
        return parts.map(({ generation }) => generation);
      } catch (error) {
        if (!(error instanceof AlteredObject)) throw error;
      }
    }
    throw new Error('no bucket key opens the part list');
  };
  const sweeping = sweep(found, rows, reclaimer.content, files, packs, partFilesOf).then(
    ({ removed, gone, missing }) => {
      reclaimer.addGarbage(gone);
      if (removed > 0) log.warn('files that belong to no object were removed', { removed });
      for (let at = 0; at < missing.length; at += OBJECTS_PER_LOG_LINE)
        log.error(
          'objects have no content: put the files of the data folder back (docs/operate/backup.md), or delete them',
          {
            missing: missing.length,
            objects: missing.slice(at, at + OBJECTS_PER_LOG_LINE),
          },
        );
    },
    warn('object files could not be compared with the index'),
  );
  closing.defer(() => sweeping);
  const isTimeKnown = async (now: number) => (await guard.check(now)) === undefined;
  const stopWatching = startUploadExpiry({
    rows,
    content: store,
    reclaimer,
    clock,
    get days() {
      return live.current.abandonedUploadDays;
    },
    isTimeKnown,
    isSuspended,
    commit: (upload, { id, value: { account, region } }, change) => {
      const { key, id: uploadId } = parseUploadName(upload.id.slice(id.length + 1));
      return own.commit(change, {
        ...own.begin(),
        account,
        region,
        name: 'AbortMultipartUpload',
        resources: [objectArn(id, key)],
        additionalEventData: { uploadId, abandonedSince: new Date(upload.value.created).toISOString() },
      });
    },
  });
  closing.defer(stopWatching);
  const scheme = tls === 'auto' || tlsCert !== null ? 'https' : 'http';
  const directory = new Directory(rows);
  const s3: S3 = {
    rows,
    authorizer,
    serves: (region) => regions.length === 0 || regions.includes(region),
    principals: {
      toIds: (policy) => toPrincipalIds(directory, policy),
      toArns: (policy) => toPrincipalArns(directory, policy),
    },
    keys,
    content: store,
    partLists: new LruCache({ bytes: 16 * MIB, sizeOf: ({ parts }) => parts.length * PART_BYTES }),
    reclaimer,
    limits: new StorageLimits(rows),
    disk: new DiskReserve(folder, (shortfall) => reclaimer.freeDiskSpace(shortfall)),
    clock,
    trustedTime,
    scheme,
  };
  const stopLifecycles = startLifecycleRunner({
    s3,
    clock,
    isTimeKnown,
    isSuspended,
    commit: ({ id, value: { account, region } }, { name, rules, objects }, change) =>
      own.commit(change, {
        ...own.begin(),
        account,
        region,
        name,
        resources: [bucketArn(id)],
        additionalEventData: { bucketName: id, lifecycle: { rules }, objects },
      }),
  });
  closing.defer(stopLifecycles);
  const check = new StorageCheck(
    s3,
    () => clock.now(),
    ({ damaged, problems }) => {
      if (damaged > 0)
        log.error('the check of all objects found damage', {
          damaged,
          problems: problems.slice(0, OBJECTS_PER_LOG_LINE),
        });
    },
  );

  const takesCustomerKeys = scheme === 'https' || customerKeys === 'http' || dev;
  const anonymousRequests = () => live.current.anonymousRequests;
  const home = regions[0] ?? HOME_REGION;
  const takesSignatureV2 = live.current.s3OldSignatures === 'on';
  const place = { home, domain, rows, clock, takesCustomerKeys, takesSignatureV2, anonymousRequests };
  return { s3, place, check, partFilesOf };
}

export const content: ServiceContent<Awaited<ReturnType<typeof startS3>>> = {
  async listedFiles(table, { id, value }, { partFilesOf }) {
    const bucket = id.slice(0, id.indexOf('/'));
    const key = table.name === objectTable.name ? id.slice(bucket.length + 1) : keyOfVersion(bucket, id);
    const parts = await partFilesOf({ bucket, key, value: value as ObjectRow });
    return parts.map((generation) => contentFile({ generation }));
  },
  free(table, deleted, { s3 }) {
    // The sweep at the next start removes the parts of unfinished uploads.
    if (table.name === partTable.name) return;
    s3.reclaimer.reclaim((deleted as readonly StoredVersion[]).filter(isObject).map(({ value }) => value));
  },
};
