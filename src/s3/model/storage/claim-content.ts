/**
 * Checks at startup that the configured object storage, either the data folder or an external bucket, is
 * where this server's content actually is. On the first start with a bucket, the server claims the bucket's
 * prefix: it records a *claim* in the database, and writes a *marker* object with its id to the bucket.
 */
import { join } from 'node:path';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { BucketError } from '@lockholm/platform/bucket/errors';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { hasRows } from '@lockholm/platform/database/scan-all';
import type { ContentBucket } from '../../content/bucket/content-bucket.ts';
import {
  checkUnused,
  type Marker,
  newMarker,
  parseMarker,
  RESTORED_MARKER,
  readMarker,
  refuseOtherFormat,
} from '../../content/bucket/marker.ts';
import { getClaim, type Ownership } from '../../content/bucket/ownership.ts';
import { partTable } from '../multipart/upload-rows.ts';
import { dropParts, findMissingUploads } from '../multipart/uploads.ts';
import { contentTables } from '../versions/version-rows.ts';

const HOW_TO_MOVE = 'To move objects, back up and restore: docs/deployment/external-object-storage.md.';

/**
 * Makes `dropParts` delete only database rows. It is used for the parts of uploads that have ended. A restore
 * does not copy the content of those parts, so there is no content to delete.
 */
const KEEP_CONTENT = { release: () => ({}), remove: () => undefined, leaveToSweep: () => undefined };

const refusal = (message: string): BucketError => new BucketError('refused', message);

async function restoredMarker(data: string): Promise<Marker | undefined> {
  const text = await readFileIfExists(join(data, RESTORED_MARKER));
  return text === undefined ? undefined : parseMarker(text);
}

/**
 * Checks that the data folder may be used for content. Rejects with BucketError if the content is in a
 * bucket.
 */
export async function claimFolder(rows: Rows, data: string): Promise<void> {
  const claim = (await getClaim(rows))?.value;
  if (!claim?.previous && (await restoredMarker(data)) === undefined) return;
  const where = claim ? `${claim.url} at ${claim.endpoint}` : 'the bucket that it was restored into';
  throw refusal(`The objects of this server are in ${where}. Name it with --objects. ${HOW_TO_MOVE}`);
}

/**
 * Checks that the prefix belongs to this server, or claims it if it is unused. Otherwise rejects with a
 * BucketError that describes the problem.
 *
 * An outage of a bucket that is already claimed does not stop the server from starting, because KMS does not
 * need the bucket. BucketMaintenance reports the outage.
 */
export async function claimBucket(
  bucket: ContentBucket,
  ownership: Ownership,
  rows: Rows,
  data: string,
  now: number,
): Promise<void> {
  const claim = (await getClaim(rows))?.value;
  // `previous` is null until the first marker has been written.
  if (claim === undefined || claim.previous === null) {
    const restored = await restoredMarker(data);
    if (restored === undefined) return claimUnused(bucket, ownership, rows, now);
    await checkOwner(bucket, restored);
    for await (const upload of findMissingUploads(rows))
      await dropParts(upload, { rows, content: KEEP_CONTENT });
    return ownership.record(restored, restored.lease, now);
  }
  if (!ownership.isHere(claim)) {
    await checkOwner(bucket, claim, ` This server last used ${claim.url} at ${claim.endpoint}.`);
    return ownership.record(claim, claim.previous, now);
  }
  const found = await readMarker(bucket.client).catch((error: unknown) => {
    if (!(error instanceof BucketError)) throw error;
  });
  if (found === undefined || found.owner === claim.owner) return;
  await refuseOtherFormat(bucket.client);
  throw refusal(`${claim.url} now belongs to another server. Restore a backup into an unused prefix.`);
}

async function checkOwner({ client }: ContentBucket, { owner }: Marker, hint = ''): Promise<void> {
  if ((await readMarker(client))?.owner !== owner) {
    await refuseOtherFormat(client);
    throw refusal(`${client.url} does not have the objects of this server.${hint} ${HOW_TO_MOVE}`);
  }
  await client.checkAccess();
}

async function claimUnused(
  bucket: ContentBucket,
  ownership: Ownership,
  rows: Rows,
  now: number,
): Promise<void> {
  const found = await Promise.all([
    ...contentTables.map((table) => hasRows(rows, table)),
    hasRows(rows, partTable),
  ]);
  if (found.includes(true))
    throw refusal(`The objects of this server are in its data folder. Leave out --objects. ${HOW_TO_MOVE}`);
  // Finds a claim that is already under way. An earlier server process may have been killed after it wrote
  // its marker, or another node may be writing it now.
  const findBegun = async (): Promise<Marker | undefined> => {
    const claim = (await getClaim(rows))?.value;
    return claim && (await readMarker(bucket.client))?.owner === claim.owner ? claim : undefined;
  };
  const claim = (await getClaim(rows))?.value;
  if ((await findBegun()) === undefined)
    await checkUnused(bucket.client).catch(async (error: unknown) => {
      if ((await findBegun()) === undefined) throw error;
    });
  const begun = (await findBegun()) ?? (claim && ownership.isHere(claim) ? claim : undefined);
  await ownership.record(begun ?? newMarker(), null, now);
  await ownership.createMarker();
}
