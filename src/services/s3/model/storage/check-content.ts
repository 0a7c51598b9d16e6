/** Verifies the content of an object as far as possible without KMS or a customer-provided key. */
import type { Call } from '../../../../core/call.ts';
import { Gmac } from '../../../../core/gcm.ts';
import type { Content } from '../../envelope/content.ts';
import { HEADER_SIZE, MANIFEST_MAX, manifestOffset, parseHeader } from '../../envelope/layout.ts';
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

type CheckedFile = ObjectToRead & { readonly gmac: string | undefined };

const READ_BYTES = 1024 * 1024;

/**
 * Rejects if the object is damaged or missing. Resolves with true if every byte was verified, and with false under
 * SSE-KMS and SSE-C if an earlier release recorded no checksum. Only names, minimum sizes and headers are checked then.
 */
export async function checkContent(
  { key, value }: NamedContent,
  bucket: StoredBucket,
  call: Pick<Call, 'caller' | 'region'>,
  s3: S3,
  progress: Progress,
): Promise<boolean> {
  const row: StoredObject = { id: `${bucket.id}/${key}`, version: 0, mac: '', value };
  const described = await openHead(bucket, key, row, s3);
  const { wrap, size, parts, generation } = value;
  if (wrap.by === 's3-root') {
    await readAll(await openObject(bucket, key, described, call, s3), size, progress);
    return true;
  }
  const files = await filesOf(bucket, key, row, s3);
  if (wrap.by === 'customer' || wrap.outer === undefined) {
    for (const file of files) {
      await (file.gmac === undefined ? checkForm(file) : compareChecksum(file, progress));
      await progress(file.size);
    }
    return files.every(({ gmac }) => gmac !== undefined);
  }
  const binding = bindingOf(bucket.id, key, parts?.upload ?? generation);
  const context = { [CONTEXT_KEY]: bucketArn(bucket.id) };
  const outer = await s3.keys.open(binding, bucket.value.account, wrap.outer, context, call);
  try {
    for (const file of files) await readOuter(file, outer, progress);
  } finally {
    outer.erase();
  }
  return true;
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
    source.willReadTo?.(end);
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

async function checkForm({ stored, binding, size }: ObjectToRead): Promise<void> {
  const source = await stored.open();
  try {
    const start = await source.fill(Buffer.alloc(HEADER_SIZE), 0);
    if (parseHeader(start) === undefined) throw altered(binding.generation, 'it has no valid object header');
    const end = await source.fill(Buffer.alloc(1), manifestOffset(size));
    if (end.length === 0) throw altered(binding.generation, 'it ends too early');
  } finally {
    await source.close();
  }
}
