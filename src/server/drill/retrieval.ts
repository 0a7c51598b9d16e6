/**
 * Restores and serves the temporary copy from which `lockholm backup retrieve` reads objects. The copy has
 * the database rows of one recovery point, but only the selected objects and their content
 * (docs/internals/design.md#retrieving-objects).
 */

import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { databasePath } from '@lockholm/base/files/data-files';
import { assertDefined } from '@lockholm/base/ids';
import type { Row, RowRef } from '@lockholm/platform/database/contract';
import { decodeRow } from '@lockholm/platform/database/row-content';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { openUnverifiedRows } from '@lockholm/platform/database/sqlite/inspect';
import {
  type BucketRow,
  bucketTable,
  contentTables,
  isMarker,
  isSelected,
  keyOfVersion,
  objectTable,
  partTable,
  type StoredBucket,
  versionTable,
} from '@lockholm/s3';
import type { Settings } from '@lockholm/settings/settings';
import { RETRIEVAL_ARGUMENT, RETRIEVAL_SOCKET } from '../startup/ipc.ts';
import type { RetrievalCopy, RetrievalOptions } from './contract.ts';
import { type Copy, prepareCopy, requireSpace, restoreCopy, startCopy } from './copy.ts';

/** Each version of an object takes at least one block of the disk. */
const BLOCK_BYTES = 4096;

/**
 * Restores the selection, and serves it until `closing` removes the copy. Rejects before it reads any content
 * if the time has no recovery point, the bucket or object did not exist then, or the disk is too small.
 */
export async function openRetrieval(
  settings: Settings,
  options: RetrievalOptions,
  closing: AsyncDisposableStack,
): Promise<RetrievalCopy> {
  const copy = await prepareCopy(settings, options, 'Retrieving objects decrypts the backup', closing);
  let point: Pick<RetrievalCopy, 'time' | 'damage'> | undefined;
  await restoreCopy(copy, {
    tables: contentTables,
    at: options.at,
    chosen(time, damage) {
      point = { time, damage };
    },
    selection: {
      keeps: ({ table, id }) => isNeeded(table, id, options),
      check: (folder, laterStates) =>
        checkSelection(folder, laterStates, assertDefined(point, 'point').time, options),
    },
  });
  await serve(copy, closing);
  // Change to the copy's folder, because the socket's whole path could be too long. The command has already
  // read the files that its arguments name.
  process.chdir(copy.data);
  closing.defer(() => process.chdir('/'));
  return { ...assertDefined(point, 'point'), socketPath: RETRIEVAL_SOCKET };
}

/**
 * Whether a row belongs in the copy. Authorization does not depend on the rows of objects, so the API process
 * does not detect that some are missing.
 */
function isNeeded(table: string, id: string, { bucket, path }: RetrievalOptions): boolean {
  if (table !== objectTable.name && table !== versionTable.name) return table !== partTable.name;
  if (!id.startsWith(`${bucket}/`)) return false;
  return isSelected(
    path,
    table === objectTable.name ? id.slice(bucket.length + 1) : keyOfVersion(bucket, id),
  );
}

/**
 * Checks that the selected objects exist, and fit on the disk. The rows are not authenticated yet, but the
 * copy does not start unless the backup files that they came from are authentic.
 */
async function checkSelection(
  folder: string,
  laterStates: (ref: RowRef) => AsyncIterable<Row | undefined>,
  time: number,
  options: RetrievalOptions,
): Promise<void> {
  const { bucket, path } = options;
  using rows = openUnverifiedRows(databasePath(folder));
  const found = await rows.get(bucketTable, bucket);
  const absent = (name: string) =>
    `${name} did not exist at ${isoTime(time)}, the last recovery point up to that time.`;
  if (found === undefined) throw new Error(`${absent(`The bucket ${bucket}`)} Give another time with --at.`);
  const later = laterStates({ table: bucketTable.name, id: found.id });
  await options.checkBucket(found.value, await findLastPolicy(found, later));
  let bytes = 0;
  for (const table of contentTables)
    for await (const { value } of scanAll(rows, table, ''))
      if (!isMarker(value)) bytes += value.size + BLOCK_BYTES;
  if (bytes === 0 && path !== '')
    throw new Error(`${absent(`s3://${bucket}/${path}`)} Check both, and end a folder's name with a slash.`);
  requireSpace(folder, bytes);
}

/**
 * Returns the last policy of a bucket that was deleted after the recovery point. The later rows need no
 * authentication, because only the Denies of that policy are used.
 */
async function findLastPolicy(
  bucket: StoredBucket,
  laterStates: AsyncIterable<Row | undefined>,
): Promise<string | undefined> {
  let policy: string | undefined;
  let isDeleted = false;
  // Read to the end, because a rollback can bring a deleted bucket back.
  for await (const row of laterStates) {
    const later = row && decodeRow<BucketRow>(row).value;
    isDeleted = later?.created !== bucket.value.created;
    // Keep a policy that was deleted, as Terraform does just before it deletes the bucket.
    if (!isDeleted) policy = later?.policy ?? policy;
  }
  return isDeleted ? policy : undefined;
}

async function serve(copy: Copy, closing: AsyncDisposableStack): Promise<void> {
  const ready = Promise.withResolvers<void>();
  const onProblem = (problem: string) =>
    ready.reject(new Error(`The restored copy could not be read: ${problem}`));
  const supervisor = startCopy(copy, RETRIEVAL_ARGUMENT, {
    onReady: () => ready.resolve(),
    onRefused: onProblem,
    onFatal: onProblem,
  });
  closing.defer(async () => {
    supervisor.stop();
    await supervisor.stopped;
  });
  void supervisor.stopped.then(() => onProblem('its server has stopped'));
  await ready.promise;
}
