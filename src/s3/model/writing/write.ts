/**
 * The write path for object content: generates and wraps an object key, then encrypts and stores the body
 * while verifying its digests. The content is not visible until a database row refers to it
 * (../objects/put-row.ts).
 *
 * A small object is appended to a *pack*, a file that many objects share. "Sealed" means encrypted, and `key`
 * is an object's name, whereas `objectKey` is its encryption key.
 */
import { backupBytesOf } from '@lockholm/base/aws/bulk-work';
import { assertDefined } from '@lockholm/base/ids';
import { release } from '@lockholm/base/release-buffer';
import { forEachPiece, type Pieces } from '@lockholm/platform/api/http/body-stream';
import type { Reservation } from '@lockholm/platform/api/ledger';
import { incompleteBody } from '@lockholm/platform/api/rest-xml/error';
import type { Payload } from '@lockholm/platform/api/rest-xml/payload';
import {
  type Algorithm,
  type BodyDigests,
  createBodyDigester,
  DEFAULT_ALGORITHM,
} from '../../content/digests.ts';
import type { Packed } from '../../content/packs.ts';
import type { ContentWriter } from '../../content/store.ts';
import { countUpload, inTurns } from '../../content/upload-memory.ts';
import type { S3, S3Call } from '../../dependencies.ts';
import type { ObjectBinding } from '../../envelope/binding.ts';
import type { Content, Range } from '../../envelope/content.ts';
import { opaqueEtag, type Wrap, wrapByCustomer } from '../../envelope/key-wrapping.ts';
import type { Checksum, Manifest } from '../../envelope/manifest.ts';
import { ObjectKey } from '../../envelope/object-key.ts';
import { PACKED_MAX } from '../../envelope/pack-location.ts';
import { countDownload } from '../../envelope/read-buffers.ts';
import { endStream, startStream, type Unbuffered } from '../../envelope/sealed-file.ts';
import { innerSize, sealInner } from '../../envelope/two-layers.ts';
import { type BodyChecks, checkDigests, digestsFor } from '../body-checksums.ts';
import { checkCustomerKeysAllowed } from '../customer-key.ts';
import { checkKmsSignature, encryptionContextWithArn, MANAGED_KEY, usesBucketKey } from '../encryption.ts';
import type { EncryptionChoice, ObjectEncryption } from '../encryption-choice.ts';
import { bucketArn, CONTEXT_KEY, objectArn } from '../names.ts';
import { bindingOf, type StoredBucket } from '../rows.ts';

/** The body to write: the payload of a request, or the content of a copied object. */
export type Body = Pick<Payload, 'length' | 'trailers'> & Pieces;

const NO_TRAILERS: ReadonlyMap<string, string> = new Map();

/** Presents a range of a stored object as a body to write. */
export const bodyOf = (content: Content, range: Range): Body => ({
  length: range.end - range.start,
  trailers: NO_TRAILERS,
  async *[Symbol.asyncIterator]() {
    using _counted = countDownload(range.end - range.start);
    const whole = content.bytes(range);
    if (whole !== undefined) yield* whole;
    else for await (const batch of content.read(range)) yield* batch;
  },
});

/**
 * Returns a body that is read through `pieces`. The length of a form's file and the trailers are known only
 * at the end, so they are getters.
 */
export const withPieces = (body: Body, pieces: () => AsyncIterator<Buffer>): Body => ({
  get length() {
    return body.length;
  },
  get trailers() {
    return body.trailers;
  },
  [Symbol.asyncIterator]: pieces,
});

export interface ContentToWrite extends EncryptionChoice, Pick<BodyToSeal, 'isForm'> {
  readonly payload: Body;
  readonly checks: BodyChecks;
  /** The checksum to compute if the client sent none. Defaults to DEFAULT_ALGORITHM. */
  readonly checksum?: Algorithm;
  /** Called before a body that is too large for a pack is read. */
  readonly beforeLargeBody?: (wrap: Wrap) => Promise<void>;
}

/** Content that is on the disk, or is being written. */
export interface SealedContent {
  /** The unique random name under which the content is stored. */
  readonly generation: string;
  /** The size and digests of the plaintext. */
  readonly manifest: Manifest;
  /** All checksums that were computed over the plaintext. */
  readonly checksums: readonly Checksum[];
  /** The checksum of the ciphertext, with which damage can be detected without any key. */
  readonly gmac: string;
  /** The location of a small object in its pack. It must be durable before a row refers to it. */
  readonly packed: Packed | undefined;
}

export interface WrittenContent extends SealedContent {
  /** The wrapped object key. For a small object the promise may still be pending, and may reject. */
  readonly wrap: Promise<Wrap>;
  /**
   * The reservation against the storage limit and the disk. Dispose of it once the commit has succeeded or
   * failed.
   */
  readonly reserved?: Disposable;
}

/** Returns the MD5 of the content under SSE-S3, and otherwise a random ETag that reveals nothing about it. */
export const etagOf = (algorithm: ObjectEncryption['algorithm'], { md5 }: Pick<Manifest, 'md5'>): string =>
  algorithm === 'AES256' && md5 !== undefined ? md5 : opaqueEtag();

/**
 * Writes a body under a new object key. Resolves once the body matches the client's digests and is either
 * durable or queued for a pack. On failure, nothing is left on disk.
 */
export async function writeObject(
  { payload, isForm, checks, checksum = DEFAULT_ALGORITHM, beforeLargeBody, ...how }: ContentToWrite,
  key: string,
  bucket: StoredBucket,
  call: S3Call,
  s3: S3,
): Promise<WrittenContent> {
  using reserved = new DisposableStack();
  const reservation = reserved.use(await reserveSpace(bucket, payload.length, s3));
  const generation = s3.content.newName();
  const { objectKey, wrap } = createObjectKey(how, key, generation, bucket, call, s3);
  try {
    // A large body is read only after the key is wrapped, so that a refused upload costs little.
    if (payload.length > PACKED_MAX) await wrap.then(beforeLargeBody);
    const wanted = checks.checksum?.algorithm ?? checksum;
    const digests = digestsFor(checks, how.encryption.algorithm === 'AES256', wanted);
    const place = { generation, binding: bindingOf(bucket.id, key, generation) };
    const body = { payload, isForm, checks, digests, reservation, ...place };
    const sealed = await writeSealed(body, objectKey, s3);
    reserved.defer(() => s3.backupSpace.count(backupBytesOf(sealed.manifest.size)));
    return { ...sealed, wrap, reserved: reserved.move() };
  } finally {
    void Promise.allSettled([wrap]).then(() => objectKey.erase());
  }
}

/** Frees content that no row refers to. */
export function discard({ generation, packed }: SealedContent, { content, reclaimer }: S3): void {
  if (packed === undefined) content.remove([generation]);
  else reclaimer.addGarbage(packed.place.size);
}

/**
 * Returns an empty reservation for an upload. Rejects if `length` bytes exceed the account's limit or the
 * disk.
 */
export const reserveSpace = async (
  bucket: StoredBucket,
  length: number,
  { ledger, disk }: S3,
): Promise<Reservation> => disk.reserve(length, await ledger.reserve(bucket.value.account, length));

/**
 * Generates an object key and starts wrapping it. The caller erases the key, but not before `wrap` has
 * settled.
 */
export function createObjectKey(
  { encryption, context, requestedKey }: EncryptionChoice,
  key: string,
  generation: string,
  bucket: StoredBucket,
  call: S3Call,
  { keys }: Pick<S3, 'keys'>,
): { readonly objectKey: ObjectKey; readonly wrap: Promise<Wrap> } {
  const binding = bindingOf(bucket.id, key, generation);
  if (encryption.algorithm === 'SSE-C') {
    checkCustomerKeysAllowed(bucket, key, call);
    const objectKey = ObjectKey.generate();
    const { bytes } = assertDefined(call.customerKey, 'customer key');
    return { objectKey, wrap: Promise.resolve(wrapByCustomer(objectKey, binding, bytes)) };
  }
  const hasTwoLayers = encryption.algorithm === 'aws:kms:dsse';
  const objectKey = hasTwoLayers ? ObjectKey.generateForTwoLayers() : ObjectKey.generate();
  const byRoot = (wrapped: ObjectKey) =>
    keys.wrap(wrapped, binding, bucket.value.account, { [CONTEXT_KEY]: bucketArn(bucket.id) });
  const byKms = async (kmsKey = MANAGED_KEY): Promise<Wrap> => {
    const bucketKey = usesBucketKey(encryption);
    const made = await wrapUnderKms(
      objectKey,
      { kmsKey, bucketKey, context, generation },
      bucket,
      key,
      call,
      { keys },
    );
    await requestedKey?.confirm(made.keyArn);
    const outer = objectKey.outer && (await byRoot(objectKey.outer));
    return { ...made, ...(outer && { outer }) };
  };
  const wrap = encryption.algorithm === 'AES256' ? byRoot(objectKey) : byKms(encryption.key);
  wrap.catch(() => undefined);
  return { objectKey, wrap };
}

interface KmsWrapping {
  /** Any key identifier that KMS accepts. */
  readonly kmsKey: string;
  /** Whether the encryption context has the ARN of the bucket instead of the object's. */
  readonly bucketKey: boolean;
  /** The encryption context that the client supplied. */
  readonly context: EncryptionChoice['context'];
  readonly generation: string;
}

/** Wraps an object key under a KMS key, adding the ARN of the object or bucket to the encryption context. */
export async function wrapUnderKms(
  objectKey: ObjectKey,
  { kmsKey, bucketKey, context, generation }: KmsWrapping,
  bucket: StoredBucket,
  key: string,
  call: S3Call,
  { keys }: Pick<S3, 'keys'>,
): Promise<Extract<Wrap, { readonly by: 'kms' }>> {
  checkKmsSignature(call);
  const bound = encryptionContextWithArn(
    bucketKey ? bucketArn(bucket.id) : objectArn(bucket.id, key),
    context,
  );
  const binding = bindingOf(bucket.id, key, generation);
  const made = await keys.wrapByKms(objectKey, binding, kmsKey, bound, call);
  return { ...made, ...(bucketKey && { of: 'bucket' }) };
}

export interface BodyToSeal {
  readonly payload: Body;
  /**
   * Whether the payload is the file of a form, whose length is only an upper bound until it has been read.
   */
  readonly isForm?: boolean | undefined;
  readonly checks: BodyChecks;
  readonly digests: ReturnType<typeof digestsFor>;
  readonly generation: string;
  readonly binding: ObjectBinding;
  /** Whether to write a file even if the body is small enough for a pack. */
  readonly ownFile?: boolean;
  /** The storage reservation. It is grown by the size of each piece before that piece is written. */
  readonly reservation?: Reservation;
}

/** Writes a body under an object key. If that fails, the partial content is removed. */
export async function writeSealed(
  body: BodyToSeal,
  objectKey: ObjectKey,
  s3: Pick<S3, 'content'>,
): Promise<SealedContent> {
  using memory = countUpload(body.payload.length);
  const layer = memory.isUnbuffered ? withoutBuffers(body) : body;
  const { outer } = objectKey;
  if (outer === undefined) return await writeLayer(layer, objectKey, s3);
  const { inner, plaintext } = sealedBody(layer, objectKey);
  const sealed = await writeLayer(inner, outer, s3);
  return { ...sealed, ...(await plaintext) };
}

/** The input of one layer of encryption. */
interface Layer extends BodyToSeal {
  readonly unbuffered?: Unbuffered | undefined;
}

/** Returns the layer for an upload that exceeds its share of memory (../../content/upload-memory.ts). */
function withoutBuffers({ payload, ...body }: BodyToSeal): Layer {
  const exactLength = body.isForm ? undefined : payload.length;
  return { ...body, payload: withPieces(payload, () => inTurns(payload)), unbuffered: { exactLength } };
}

type PlaintextSummary = Pick<SealedContent, 'manifest' | 'checksums'>;

function describe(size: number, { md5, checksums }: BodyDigests): PlaintextSummary {
  const [checksum] = checksums;
  const manifest = { size, ...(md5 !== undefined && { md5 }), ...(checksum && { checksum }) };
  return { manifest, checksums };
}

/** Returns the encrypted inner layer of a DSSE-KMS object, as the body for the outer layer. */
function sealedBody(
  { payload, checks, digests, reservation, unbuffered, ...place }: Layer,
  objectKey: ObjectKey,
): { readonly inner: Layer; readonly plaintext: Promise<PlaintextSummary> } {
  const digester = createBodyDigester(digests);
  const plaintext = Promise.withResolvers<PlaintextSummary>();
  async function* digested(): AsyncGenerator<Buffer> {
    for await (const piece of payload) {
      await reservation?.grow(piece.length);
      digester.update(piece);
      yield piece;
      release(piece);
    }
  }
  const finish = (size: number): Manifest => {
    if (size !== payload.length) throw incompleteBody();
    const computed = digester.digests();
    checkDigests(computed, checks, payload.trailers);
    const described = describe(size, computed);
    plaintext.resolve(described);
    return described.manifest;
  };
  const exactLength = unbuffered?.exactLength;
  const inner = {
    // This is a getter because the length of a form's file is known only after it has been read.
    get length() {
      return innerSize(payload.length);
    },
    trailers: payload.trailers,
    [Symbol.asyncIterator]: () => sealInner(digested(), objectKey, place.binding, finish, exactLength),
  };
  const outer = unbuffered && { exactLength: exactLength && innerSize(exactLength) };
  return {
    inner: { ...place, payload: inner, checks: {}, digests: digestsFor({}, false), unbuffered: outer },
    plaintext: plaintext.promise,
  };
}

async function writeLayer(
  { payload, checks, digests, generation, binding, reservation, unbuffered, ownFile = false }: Layer,
  objectKey: ObjectKey,
  { content }: Pick<S3, 'content'>,
): Promise<SealedContent> {
  const stream = startStream(objectKey);
  const options = { ownFile, unbuffered, ...stream, ...digests };
  const writer = content.createWriter(generation, payload.length, options);
  try {
    const size = await writePayload(payload, writer, reservation);
    const computed = await writer.digests();
    checkDigests(computed, checks, payload.trailers);
    const described = describe(size, computed);
    const packed = await writer.finish(endStream(objectKey, binding, stream, described.manifest));
    return { generation, ...described, gmac: writer.gmac(), packed };
  } catch (error) {
    await writer.abort();
    throw isConnectionReset(error) ? incompleteBody() : error;
  }
}

/**
 * Writes the payload and returns its size. Each piece is freed afterwards, because the payload keeps no
 * reference to it.
 */
async function writePayload(
  payload: Body,
  writer: ContentWriter,
  reservation?: Reservation,
): Promise<number> {
  let size = 0;
  const write = (piece: Buffer) => writer.write(piece)?.then(() => release(piece)) ?? void release(piece);
  await forEachPiece(payload, (piece) => {
    size += piece.length;
    return reservation?.grow(piece.length)?.then(() => write(piece)) ?? write(piece);
  });
  if (size !== payload.length) throw incompleteBody();
  return size;
}

/** Whether the client disconnected in the middle of the body. */
const isConnectionReset = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ECONNRESET';
