/**
 * Starts the S3 service: opens the object storage, connects it to the database, the key engine, KMS and the
 * audit log, and starts the background tasks.
 */

import { EventEmitter } from 'node:events';
import { join } from 'node:path';
import { randomUUID } from '@lockholm/base/crypto/random';
import { freeSpace } from '@lockholm/base/files/disk-space';
import { HOME_REGION } from '@lockholm/base/ids';
import { LruCache, MIB } from '@lockholm/base/lru-cache';
import { ServerNames } from '@lockholm/platform/api/bucket-host';
import { NEWEST_TLS } from '@lockholm/platform/api/pipeline';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { toPrincipalArns, toPrincipalIds } from '@lockholm/platform/auth/directory/principal-ids';
import { hasDeletion } from '@lockholm/platform/database/feed-listeners';
import { dataKeyRequest } from '@lockholm/platform/service/data-keys';
import type { ServiceContent } from '@lockholm/platform/service/definition';
import type { Platform } from '@lockholm/platform/service/platform';
import { DiskReserve, forRowsOnly } from './content/disk-reserve.ts';
import type { S3 } from './dependencies.ts';
import { ObjectKeys } from './envelope/key-wrapping.ts';
import { AlteredObject } from './envelope/object-errors.ts';
import { S3Roots } from './envelope/s3-root.ts';
import { DatabaseCorruption } from './model/database-corruption.ts';
import { throwTranslated, translateKmsErrors } from './model/kms-errors.ts';
import { startLifecycleRunner } from './model/lifecycle/lifecycle-runner.ts';
import { startUploadExpiry } from './model/multipart/abandoned-uploads.ts';
import { partTable } from './model/multipart/upload-rows.ts';
import { parseUploadName } from './model/multipart/uploads.ts';
import { bucketArn, objectArn } from './model/names.ts';
import { bucketTable, contentFile, getBucket, type ObjectRow, objectTable } from './model/rows.ts';
import type { FailedRead } from './model/storage/damaged-content.ts';
import { openContent } from './model/storage/open-content.ts';
import { StorageReclaimer } from './model/storage/storage-reclaimer.ts';
import { readPartList } from './model/stored-object.ts';
import type { NamedContent } from './model/versions/content-rows.ts';
import { isObject, keyOfVersion, type StoredVersion } from './model/versions/version-rows.ts';
import { followNodeNames } from './requests/host-checks.ts';

/** The approximate memory that one entry of a cached part list takes. */
const PART_BYTES = 400;

/** Opens object storage and starts its background tasks. */
export async function startS3(platform: Platform) {
  const { rows, engine, authorizer, guard, events: own, live, log, clock, closing, peers } = platform;
  const { data, regions, s3CustomerKeys: customerKeys, tls, tlsCert, dev } = live.current;
  const warn = (event: string) => (error: unknown) => log.warn(event, { error });
  const folder = join(data, 'objects');
  const trustedTime = (since: number) => guard.trustedTime(clock.now(), since);
  const { mayRemove, isCompared, areDeletionsHeld } = platform.backup;
  const { deletionGuard } = platform;
  const { store, bucketMaintenance, startCleanup } = await openContent(platform, folder);
  const unreclaimed = warn('the disk space of deleted objects could not be reclaimed');
  const reclaimer = closing.adopt(
    new StorageReclaimer({
      rows,
      deletionGuard,
      files: store,
      packs: store.packs,
      mayRemove,
      failed: unreclaimed,
    }),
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
  // Drop the cached metadata keys of buckets when any bucket is deleted.
  platform.feed.watch(bucketTable, (changes) => hasDeletion(changes) && keys.releaseAll());
  const partsOf = async (content: NamedContent) => {
    // Try the key of each bucket that has had this name. Since the object's database row was read, its bucket
    // may have been deleted, and even created again with another key.
    for (const bucket of [
      await getBucket(rows, content.bucket),
      ...reclaimer.deletedBuckets(content.bucket),
    ]) {
      if (bucket === undefined) continue;
      try {
        return (await readPartList(bucket, content.key, content, { content: store, keys })).parts;
      } catch (error) {
        if (!(error instanceof AlteredObject)) throw error;
      }
    }
    throw new Error('no bucket key opens the part list');
  };
  startCleanup(reclaimer, async (content) => (await partsOf(content)).map(({ generation }) => generation));
  const corruption = new DatabaseCorruption(platform.isDatabaseCorrupt);
  // Timers may delete data only if the clock is trusted, and the database is known not to be behind its
  // backup. They also pause while it is corrupt, because lifecycle rules depend on which versions exist.
  const mayDestroy = async (now: number) =>
    !corruption.isKnown() && (await guard.mayDestroy(now)) && isCompared();
  platform.whileLeading(() =>
    startUploadExpiry({
      rows,
      deletionGuard,
      content: store,
      reclaimer,
      clock,
      get days() {
        return live.current.abandonedUploadDays;
      },
      mayDestroy,
      areDeletionsHeld,
      commit: (upload, { id, value: { account, region } }, change, since) => {
        const { key, id: uploadId } = parseUploadName(upload.id.slice(id.length + 1));
        return own.commit(change, {
          ...own.begin(),
          account,
          region,
          name: 'AbortMultipartUpload',
          resources: [objectArn(id, key)],
          additionalEventData: { uploadId, abandonedSince: new Date(since).toISOString() },
        });
      },
    }),
  );
  const scheme = tls === 'auto' || tlsCert !== null ? 'https' : 'http';
  const directory = new Directory(rows);
  const measure = peers?.databaseSpace ?? (() => freeSpace(folder));
  const disk = new DiskReserve(measure, (shortfall) => reclaimer.freeDiskSpace(shortfall));
  const names = new ServerNames(live.current);
  if (peers !== undefined) await followNodeNames(names, rows, platform.feed);
  const failedReads = new EventEmitter<{ damage: [FailedRead] }>();
  const s3: S3 = {
    rows,
    names,
    authorizer,
    regions,
    principals: {
      toIds: (policy) => toPrincipalIds(directory, policy),
      toArns: (policy) => toPrincipalArns(directory, policy),
    },
    keys,
    findKeyArn: ({ caller, region }, key, context) =>
      platform
        .findResource('kms', ['GenerateDataKey', dataKeyRequest(key, context)], {
          caller,
          region,
          tlsVersion: NEWEST_TLS,
        })
        .catch(throwTranslated),
    content: store,
    partLists: new LruCache({ bytes: 16 * MIB, sizeOf: ({ parts }) => parts.length * PART_BYTES }),
    reclaimer,
    reportDamage: (read) => void failedReads.emit('damage', read),
    corruption,
    backupSpace: platform.backup.space,
    ledger: platform.ledger,
    catchUp: peers?.catchUp,
    disk: bucketMaintenance === undefined ? disk : forRowsOnly(disk),
    clock,
    trustedTime,
    scheme,
  };
  platform.whileLeading(({ signal }) =>
    startLifecycleRunner({
      signal,
      s3,
      clock,
      mayDestroy,
      areDeletionsHeld,
      commit: ({ id, value: { account, region } }, { name, rules, objects }, change) =>
        own.commit(change, {
          ...own.begin(),
          account,
          region,
          name,
          resources: [bucketArn(id)],
          additionalEventData: { bucketName: id, lifecycle: { rules }, objects },
        }),
    }),
  );

  const takesCustomerKeys = scheme === 'https' || customerKeys === 'http' || dev;
  const anonymousRequests = () => live.current.anonymousRequests;
  const home = regions[0] ?? HOME_REGION;
  const takesSignatureV2 = live.current.s3OldSignatures === 'on';
  // The options for S3's HTTP protocol.
  const place = {
    home,
    regions,
    names,
    rows,
    clock,
    takesCustomerKeys,
    takesSignatureV2,
    anonymousRequests,
  };
  return { s3, roots, place, failedReads, partsOf, bucketMaintenance };
}

/**
 * Lets the rest of the server list the part files of multipart objects, and free the content of deleted rows.
 */
export const content: ServiceContent<Awaited<ReturnType<typeof startS3>>> = {
  async listedFiles(table, { id, value }, { partsOf }) {
    const bucket = id.slice(0, id.indexOf('/'));
    const key = table.name === objectTable.name ? id.slice(bucket.length + 1) : keyOfVersion(bucket, id);
    const parts = await partsOf({ bucket, key, value: value as ObjectRow });
    return parts.map(contentFile);
  },
  free(table, deleted, { s3 }) {
    // The part files of these objects are left for the server's next startup, which removes unreferenced
    // files.
    if (deleted.length > 0) s3.content.leaveToSweep();
    if (table.name === partTable.name) return;
    s3.reclaimer.reclaim((deleted as readonly StoredVersion[]).filter(isObject).map(({ value }) => value));
  },
};
