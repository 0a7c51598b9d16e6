/**
 * RekeyObjects, the Lockholm-specific operation behind `lockholm key rekey`. It re-encrypts a bucket's
 * objects in place, under new key material, another KMS key or SSE-S3
 * (docs/internals/design.md#re-encryption).
 *
 * A pass over a bucket takes many calls. The first call records the pass, and may change the bucket's default
 * key. Later calls process the uploads in progress, and then the object versions.
 */

import { keyText, SSE_S3 } from '@lockholm/base/aws/rekey';
import { assertDefined } from '@lockholm/base/ids';
import { isConflict } from '@lockholm/platform/database/conflict';
import { accessDenied, invalidArgument } from '../errors.ts';
import { lostRaceError } from '../model/early-reply.ts';
import { checkKmsSignature, encryptionConditions, encryptionContextWithArn } from '../model/encryption.ts';
import { bucketArn, objectArn } from '../model/names.ts';
import { withPass } from '../model/objects/superseded-write.ts';
import { Obstacle, type Outcome, type Result } from '../model/rekey/obstacle.ts';
import type { Rekey } from '../model/rekey/planner.ts';
import { rekeyUploads } from '../model/rekey/uploads.ts';
import { estimateVersions, rekeyVersions } from '../model/rekey/versions.ts';
import { type BucketEncryption, bucketTable } from '../model/rows.ts';
import { operation, type S3Answer } from '../operation.ts';
import { textParameter } from './shared/list-reply.ts';

/**
 * Where a page starts. Uploads come first, so that an upload that is completed meanwhile is found later as a
 * version.
 */
type Position =
  | { readonly at: 'default key' }
  | { readonly at: 'uploads'; readonly after: string }
  | { readonly at: 'versions'; readonly after: string; readonly order: number };

interface Input extends Pick<Rekey, 'isExact' | 'keyId' | 'prefix'> {
  readonly position: Position;
  readonly isEstimate: boolean;
  readonly waitsForBackup: boolean;
}

interface Page {
  readonly results: readonly Result[];
  readonly next: Position | undefined;
  /** The ARN of the key that this page made the bucket's default, or SSE_S3. */
  readonly defaultKey?: string;
}

/** Processes one page of a re-encryption pass, and returns the marker of the next page. */
export const rekeyObjects = operation<Input>('RekeyObjects', {
  method: 'POST',
  on: 'bucket',
  marker: ['rekey'],
  readOnly: false,
  needsAllRows: true,
  isLong: true,
  runsOnce: true,
  query: ['key-id', 'prefix', 'exact', 'marker', 'estimate', 'despite-backup'],
  decode: (request) => ({
    keyId: request.query.get('key-id'),
    prefix: textParameter(request, 'prefix'),
    isExact: request.query.has('exact'),
    position: decodeMarker(request.query.get('marker')),
    isEstimate: request.query.has('estimate'),
    waitsForBackup: !request.query.has('despite-backup'),
  }),
  // The response lists versions and uploads, so the caller needs permission to list both.
  alsoNeeds: () => ['s3:ListBucketVersions', 's3:ListBucketMultipartUploads'],
  audit: ({ keyId, prefix, isExact, isEstimate, waitsForBackup }) => ({
    ...(keyId !== undefined && { keyId }),
    prefix,
    exact: isExact,
    ...(isEstimate && { estimate: true }),
    ...(!waitsForBackup && { despiteBackup: true }),
  }),
  async run({ position, isEstimate, waitsForBackup, ...scope }, { bucket, may, early }, call, s3) {
    checkKmsSignature(call);
    call.record.additionalEventData = { materials: [] };
    // One large version can take longer than a client waits for a response.
    early?.offer([]);
    using claim = waitsForBackup ? s3.backupSpace.claim() : undefined;
    const rekey = { ...scope, bucket: assertDefined(bucket, 'bucket'), claim, may, call, s3 };
    if (isEstimate) return estimatePage(rekey, position);
    try {
      return answer(await rekeyPage(rekey, position));
    } catch (error) {
      throw isConflict(error) ? lostRaceError() : error;
    }
  },
});

/**
 * Estimates the backup space that one page needs, and changes nothing. The response has no `BackupBytes` if
 * the server has no backup repository.
 */
async function estimatePage(rekey: Rekey, position: Position): Promise<S3Answer> {
  if (!rekey.s3.backupSpace.hasRepository) return { xml: ['RekeyObjectsResult', {}] };
  const from = position.at === 'versions' ? { after: position.after, order: position.order } : undefined;
  const { bytes, next } = await estimateVersions(rekey, from);
  const marker = next && { NextMarker: encodeMarker({ at: 'versions', ...next }) };
  return { xml: ['RekeyObjectsResult', { BackupBytes: String(bytes), ...marker }] };
}

/** Runs one step of the pass. A call can commit only once, so each step is a page of its own. */
async function rekeyPage(rekey: Rekey, position: Position): Promise<Page> {
  switch (position.at) {
    case 'default key': {
      const defaultKey = await beginPass(rekey);
      return { results: [], next: { at: 'uploads', after: '' }, ...(defaultKey && { defaultKey }) };
    }
    case 'uploads': {
      const { results, next } = await rekeyUploads(rekey, position.after);
      return {
        results,
        next: next === undefined ? { at: 'versions', after: '', order: 0 } : { at: 'uploads', after: next },
      };
    }
    case 'versions': {
      const { after, order } = position;
      const { results, next } = await rekeyVersions(rekey, after === '' ? undefined : { after, order });
      return { results, next: next && { at: 'versions', ...next } };
    }
  }
}

/**
 * Records the pass in the bucket's database row, where writes in progress will see it
 * (model/objects/superseded-write.ts). If the whole bucket moves to a key, the same commit makes that key the
 * default, so that new objects use it too.
 *
 * @returns The key's ARN or SSE_S3, if the default has changed.
 */
async function beginPass(rekey: Rekey): Promise<string | undefined> {
  const { bucket, prefix, call } = rekey;
  const keyArn = await findDestination(rekey);
  const encryption = keyArn !== undefined && prefix === '' ? await newDefault(keyArn, rekey) : undefined;
  const rekeys = withPass(bucket.value.rekeys, prefix, keyArn);
  if (encryption) call.record.additionalEventData = { materials: [], encryption: { ...encryption } };
  const changed = encryption && { encryption, hasDefaultEncryption: false };
  await call.commit(bucketTable.update(bucket, { ...bucket.value, ...changed, rekeys }));
  return encryption && keyArn;
}

/**
 * Returns the ARN of the requested key, if any, or SSE_S3. If only a prefix is moved, a KMS denial does not
 * fail the call here, but is reported for each version later.
 */
async function findDestination({ bucket, keyId, prefix, may, call, s3 }: Rekey): Promise<string | undefined> {
  if (keyId === undefined) return undefined;
  const arn = bucket.value.encryption.bucketKey ? bucketArn(bucket.id) : objectArn(bucket.id, `${prefix}*`);
  const context = encryptionContextWithArn(arn, undefined);
  if (prefix === '')
    return keyId === SSE_S3 ? keyId : (await s3.keys.currentMaterial(call, keyId, context)).keyArn;
  // A recorded move makes concurrent uploads retry, so return a key to record only if the caller is allowed
  // to move objects.
  if (!(await may('s3:PutEncryptionConfiguration'))) return undefined;
  return keyId === SSE_S3 ? keyId : s3.findKeyArn(call, keyId, context);
}

/** Returns and authorizes the bucket's encryption with this key. Returns undefined if nothing changes. */
async function newDefault(
  keyArn: string,
  { bucket, keyId, may }: Rekey,
): Promise<BucketEncryption | undefined> {
  const old = bucket.value.encryption;
  const encryption = keyArn === SSE_S3 ? withSseS3(old) : withKmsKey(old, keyArn, keyId);
  if (encryption === undefined) return undefined;
  if (!(await may('s3:PutEncryptionConfiguration')))
    throw accessDenied('Moving a bucket to another key needs the permission s3:PutEncryptionConfiguration.');
  if (!(await may('s3:PutObject', { key: '*', encryption: encryptionConditions(encryption) })))
    throw accessDenied(
      `You may not upload to this bucket under ${keyText(keyArn)}. Check the bucket policy.`,
    );
  return encryption;
}

/**
 * Returns undefined if the key is the default already. If the request names the key as the bucket does, such
 * as by an alias, the bucket keeps that name.
 */
function withKmsKey(
  old: BucketEncryption,
  keyArn: string,
  requested: string | undefined,
): BucketEncryption | undefined {
  if (old.algorithm === 'AES256') return { ...old, algorithm: 'aws:kms', key: keyArn };
  return [keyArn, requested].includes(old.key ?? 'alias/aws/s3') ? undefined : { ...old, key: keyArn };
}

/** Returns undefined if SSE-S3 is the default already. */
function withSseS3(old: BucketEncryption): BucketEncryption | undefined {
  if (old.algorithm === 'AES256') return undefined;
  const { key: _, ...kept } = old;
  return { ...kept, algorithm: 'AES256' };
}

function answer({ results, next, defaultKey }: Page): S3Answer {
  const count = (wanted: Outcome) => String(results.filter(({ outcome }) => outcome === wanted).length);
  const left = results.flatMap(({ key, versionId, uploadId, outcome }) =>
    outcome instanceof Obstacle
      ? {
          // Percent-encode the object's name, because XML cannot carry every character.
          Key: encodeURIComponent(key),
          ...(versionId !== undefined && { VersionId: versionId }),
          ...(uploadId !== undefined && { UploadId: uploadId }),
          Reason: outcome.message,
          ...(outcome.until !== undefined && { Until: new Date(outcome.until).toISOString() }),
        }
      : [],
  );
  return {
    xml: [
      'RekeyObjectsResult',
      {
        Rekeyed: count('rekeyed'),
        Unchanged: count('unchanged'),
        Changed: count('changed'),
        Left: left,
        ...(defaultKey !== undefined && { DefaultKey: defaultKey }),
        ...(next && { NextMarker: encodeMarker(next) }),
      },
    ],
  };
}

function encodeMarker(position: Position): string {
  if (position.at === 'default key') return '';
  const order = position.at === 'versions' ? String(position.order) : '';
  return Buffer.from(`${order}:${position.after}`).toString('base64url');
}

/** Throws InvalidArgument unless the text has the form that `encodeMarker` returns. */
function decodeMarker(marker = ''): Position {
  if (marker === '') return { at: 'default key' };
  const [, order, after] = /^(\d{0,14}):(.*)$/s.exec(Buffer.from(marker, 'base64url').toString()) ?? [];
  if (after === undefined || after.includes('\0'))
    throw invalidArgument('The marker is not one that an earlier page returned.', 'marker', marker);
  return order === '' ? { at: 'uploads', after } : { at: 'versions', after, order: Number(order) };
}
