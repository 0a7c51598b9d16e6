/** Verifies the content of an object without KMS or a customer-provided key. */
import type { Call } from '../../../../../base/aws/call.ts';
import { Gmac } from '../../../../../base/crypto/gcm.ts';
import type { Content } from '../../envelope/content.ts';
import { MANIFEST_MAX, manifestOffset } from '../../envelope/layout.ts';
import { altered } from '../../envelope/object-errors.ts';
import type { ObjectKey } from '../../envelope/object-key.ts';
import { ObjectReader, type ObjectToRead } from '../../envelope/reader.ts';
import { innerSize } from '../../envelope/two-layers.ts';
import { bucketArn, CONTEXT_KEY } from '../names.ts';
import { bindingOf, type StoredBucket, type StoredObject } from '../rows.ts';
import type { S3 } from '../s3.ts';
import { openHead, openObject, readPartList } from '../stored-object.ts';
import type { NamedContent } from './content-rows.ts';

/** Receives the number of bytes just read. It may delay in order to throttle the check. */
export type Progress = (bytes: number) => Promise<void>;

type CheckedFile = ObjectToRead & { readonly gmac: string };

const READ_BYTES = 1024 * 1024;

/** Rejects if any byte of the object is damaged or missing. */
export async function checkContent(
  { key, value }: NamedContent,
  bucket: StoredBucket,
  call: Pick<Call, 'caller' | 'region'>,
  s3: S3,
  progress: Progress,
): Promise<void> {
  const row: StoredObject = { id: `${bucket.id}/${key}`, version: 0, mac: '', value };
  const described = await openHead(bucket, key, row, s3);
  const { wrap, size, parts, generation } = value;
  if (wrap.by === 's3-root') {
    return readAll(await openObject(bucket, key, described, call, s3), size, progress);
  }
  const files = await filesOf(bucket, key, row, s3);
  if (wrap.by === 'customer' || wrap.outer === undefined) {
    for (const file of files) {
      await compareChecksum(file, progress);
      await progress(file.size);
    }
    return;
  }
  const binding = bindingOf(bucket.id, key, parts?.upload ?? generation);
  const context = { [CONTEXT_KEY]: bucketArn(bucket.id) };
  const outer = await s3.keys.open(binding, bucket.value.account, wrap.outer, context, call);
  try {
    for (const file of files) await readOuter(file, outer, progress);
  } finally {
    outer.erase();
  }
}

async function filesOf(
  bucket: StoredBucket,
  key: string,
  row: StoredObject,
  s3: S3,
): Promise<readonly CheckedFile[]> {
  const { generation, size, parts, gmac } = row.value;
  if (parts === undefined)
    return [
      { stored: s3.content.locate(row.value), binding: bindingOf(bucket.id, key, generation), size, gmac },
    ];
  const list = await readPartList(bucket, key, row, s3);
  return list.parts.map((part) => ({
    stored: s3.content.locate(part),
    binding: bindingOf(bucket.id, key, part.generation),
    size: part.size,
    gmac: part.gmac,
  }));
}

async function readAll(content: Content, size: number, progress: Progress): Promise<void> {
  const all = { start: 0, end: size };
  if (content.bytes(all) !== undefined) {
    await progress(size);
    return;
  }
  for await (const pieces of content.read(all))
    await progress(pieces.reduce((sum, { length }) => sum + length, 0));
}

async function readOuter(file: ObjectToRead, key: ObjectKey, progress: Progress): Promise<void> {
  const sealed = innerSize(file.size);
  await readAll(await ObjectReader.open({ ...file, size: sealed }, key), sealed, () => progress(0));
  await progress(file.size);
}

async function compareChecksum(
  { stored, binding, size, gmac }: CheckedFile,
  progress: Progress,
): Promise<void> {
  const digest = new Gmac(gmac);
  // The limit keeps a hostile store from sending without end.
  const end = manifestOffset(size) + MANIFEST_MAX + 1;
  const buffer = Buffer.allocUnsafe(Math.min(READ_BYTES, end));
  const source = await stored.open();
  try {
    source.prefetch?.({ start: 0, end });
    for (let at = 0; at < end; at += buffer.length) {
      const bytes = await source.fill(buffer.subarray(0, end - at), at);
      digest.update(bytes);
      await progress(0);
      if (bytes.length < buffer.length) break;
    }
  } finally {
    await source.close();
  }
  if (digest.digest() !== gmac)
    throw altered(binding.generation, 'it does not match the checksum of its upload');
}
