/**
 * Deletes the items of a plan, and nothing else.
 *
 * Another client can write while the user reads the plan. New keys and new version IDs are safe, because the
 * plan is never listed again. But a key alone, or a key with the version ID `null`, may by then refer to new
 * content. Such a deletion is therefore conditional on the listed ETag and time.
 *
 * A write can also replace a delete marker with the ID `null`. Its deletion is conditional on the empty ETag,
 * which Lockholm matches only to a delete marker.
 */
import { printableJson } from '../../../src/base/text/printable.ts';
import { awsCommand } from '../api/command.ts';
import { ApiError, hasCode } from '../api/error.ts';
import { children, childText, s3, UnaddressableKeyError } from '../api/s3.ts';
import type { DeletionPlan } from './deletion-plan.ts';
import { type Item, NULL_VERSION, versionIdOf } from './listing.ts';
import type { Transfer } from './transfer.ts';
import { requireVersioning } from './versioning.ts';

interface Deletion extends DeletionPlan {
  /** Whether to omit the conditions for which S3 requires permission to read the objects. */
  readonly isUnconditional: boolean;
}

/** An item, with the error if it was not deleted. */
type Outcome = readonly [item: Item, error: Error | undefined];

/** This many of the longest keys fit into one request, even if every character is escaped. */
const BATCH_SIZE = 200;
const CHANGED = 'It has changed since it was listed.';

/** Whether the item's name can come to refer to other content. */
export const canBeOverwritten = (item: Item): boolean =>
  'etag' in item && (versionIdOf(item) ?? NULL_VERSION) === NULL_VERSION;

const isNullMarker = (item: Item): boolean => item.kind === 'marker' && item.versionId === NULL_VERSION;

/** Whether XML 1.0 can represent the key (section 2.2). */
const fitsXml = (key: string): boolean => /^[\t\n\r -\ufffd\u{10000}-\u{10ffff}]*$/u.test(key);

const canBeBatched = (item: Item): boolean => item.kind !== 'upload' && fitsXml(item.key);

function conditionsOf(
  item: Item,
  { isUnconditional }: Deletion,
): { ETag?: string; LastModifiedTime?: string } {
  if (isNullMarker(item)) return { ETag: '""' };
  return 'etag' in item && canBeOverwritten(item) && !isUnconditional
    ? { ETag: item.etag, LastModifiedTime: new Date(item.modified).toUTCString() }
    : {};
}

const identifierOf = (item: Item, deletion: Deletion) => ({
  Key: item.key,
  VersionId: versionIdOf(item),
  ...conditionsOf(item, deletion),
});

/**
 * Deletes the items, and yields the outcome of each. Throws if it cannot continue.
 *
 * Older versions go first and delete markers last, so that an interruption does not make old content current.
 * For the same reason, an object keeps its delete markers if one of its versions could not be deleted.
 */
export async function* deleteItems(deletion: Deletion, transfer: Transfer): AsyncGenerator<Outcome> {
  const items = deletion.items.toReversed();
  const keptKeys = new Set<string>();
  for await (const [item, error] of deleteInBatches(
    items.filter(({ kind }) => kind !== 'marker'),
    deletion,
    transfer,
  )) {
    if (error && item.kind === 'version') keptKeys.add(item.key);
    yield [item, error];
  }
  const markers = items.filter(({ kind }) => kind === 'marker');
  const kept = new Error('It was kept, because a version of the object could not be deleted.');
  for (const marker of markers) if (keptKeys.has(marker.key)) yield [marker, kept];
  yield* deleteInBatches(
    markers.filter(({ key }) => !keptKeys.has(key)),
    deletion,
    transfer,
  );
}

async function* deleteInBatches(
  items: readonly Item[],
  deletion: Deletion,
  transfer: Transfer,
): AsyncGenerator<Outcome> {
  const { bucket, versioning } = deletion;
  for (let start = 0; start < items.length; start += BATCH_SIZE) {
    if (versioning) await requireVersioning(bucket, versioning, transfer.signal);
    const slice = items.slice(start, start + BATCH_SIZE);
    const batch = slice.filter(canBeBatched);
    if (batch.length > 0) yield* await deleteBatch(batch, deletion, transfer);
    for (const item of slice)
      if (!canBeBatched(item)) yield [item, await deleteOne(item, deletion, transfer).catch(failureOf)];
  }
}

/** Returns the error to report for an item, or undefined if the item is gone. Rethrows any other error. */
function failureOf(error: unknown): Error | undefined {
  if (!(error instanceof ApiError || error instanceof UnaddressableKeyError)) throw error;
  if (hasCode(error, 'NoSuchKey')) return undefined;
  return hasCode(error, 'PreconditionFailed') ? new Error(CHANGED) : error;
}

async function deleteBatch(
  items: readonly Item[],
  deletion: Deletion,
  transfer: Transfer,
): Promise<Outcome[]> {
  const body = ['Delete', { Object: items.map((item) => identifierOf(item, deletion)) }] as const;
  const { xml } = await s3(
    { method: 'POST', bucket: deletion.bucket, query: { delete: '' }, body },
    transfer,
  );
  const results = new Map(
    [...children(xml, 'Deleted'), ...children(xml, 'Error')].map((each) => [
      JSON.stringify([childText(each, 'Key'), childText(each, 'VersionId')]),
      each,
    ]),
  );
  return items.map((item) => {
    const result = results.get(JSON.stringify([item.key, versionIdOf(item)]));
    if (result?.localName === 'Deleted') return [item, undefined];
    const message = childText(result, 'Message') ?? 'The server did not confirm the deletion.';
    return [item, failureOf(new ApiError(childText(result, 'Code') ?? '', message, 200))];
  });
}

async function deleteOne(item: Item, deletion: Deletion, transfer: Transfer): Promise<undefined> {
  const { bucket } = deletion;
  const { key } = item;
  const query = item.kind === 'upload' ? { uploadId: item.uploadId } : { versionId: versionIdOf(item) };
  const { ETag, LastModifiedTime } = conditionsOf(item, deletion);
  const headers = {
    ...(ETag && { 'if-match': ETag }),
    ...(LastModifiedTime && { 'x-amz-if-match-last-modified-time': LastModifiedTime }),
  };
  await s3({ method: 'DELETE', bucket, key, query, headers }, transfer);
  return undefined;
}

const MAX_COMMAND_ITEMS = 25;

/** Returns the equivalent commands. For a long plan, they cover only some items, and say so. */
export function deletionCommands(deletion: Deletion): string[] {
  const { bucket, items } = deletion;
  const commands =
    items.length > MAX_COMMAND_ITEMS ? [`# Only the last ${MAX_COMMAND_ITEMS} of ${items.length} items`] : [];
  const Objects = [];
  for (const item of items.slice(-MAX_COMMAND_ITEMS)) {
    // Keys are passed in JSON, because the aws command expands an option that begins with `file://`.
    const single = (operation: string, input: object) =>
      awsCommand('s3api', operation, {
        bucket,
        'cli-input-json': printableJson({ Key: item.key, ...input }),
      });
    if (item.kind === 'upload') commands.push(single('abort-multipart-upload', { UploadId: item.uploadId }));
    else if (fitsXml(item.key)) Objects.push(identifierOf(item, deletion));
    else
      commands.push(
        single('delete-object', {
          VersionId: versionIdOf(item),
          IfMatch: conditionsOf(item, deletion).ETag,
        }),
      );
  }
  if (Objects.length > 0)
    commands.push(awsCommand('s3api', 'delete-objects', { bucket, delete: printableJson({ Objects }) }));
  return commands;
}
