/**
 * Encrypts and decrypts streams in the message format of the AWS Encryption SDK. AWS's library implements the
 * format and the cryptography. This file adds what the library leaves to its caller: choosing the key,
 * comparing the encryption context, limiting memory, and reporting errors.
 */
import { addAbortSignal, type Duplex, PassThrough, pipeline } from 'node:stream';
import {
  buildClient,
  CommitmentPolicy,
  type EncryptionContext,
  KeyringNode,
  type MessageHeader,
  type Newable,
  type NodeAlgorithmSuite,
  NodeDefaultCryptographicMaterialsManager,
  type NodeMaterialsManager,
} from '@aws-crypto/client-node';
import { type AwsEsdkKMSInterface, KmsKeyringClass } from '@aws-crypto/kms-keyring';
import type * as kms from '@lockholm/base/aws/shapes/kms';
import { messageOf } from '@lockholm/base/errors';
import { Failure } from '@lockholm/base/failure';
import { release } from '@lockholm/base/release-buffer';
import { type Evidence, explainFailure, MAX_DATA_KEYS, MAX_FRAME_BYTES } from './decryption-failure.ts';
import { MessageEnd } from './message-end.ts';

const MIB = 1024 * 1024;
/** Each frame has a fixed cost in CPU time, which dominates at the library's default of 4 KiB. */
const FRAME_BYTES = MIB;
/** More than the longest header, and than the input that the library's streams can have in their buffers. */
const MAX_BUFFERED_BYTES = 16 * MIB;
const TRAILING_DATA = 'Data follows the end of the message';

const { encryptStream, decryptStream } = buildClient({
  commitmentPolicy: CommitmentPolicy.REQUIRE_ENCRYPT_REQUIRE_DECRYPT,
  maxEncryptedDataKeys: MAX_DATA_KEYS,
});

/** The library's `KmsKeyringNode` without its default client, which would load the AWS SDK at each start. */
class KmsKeyring extends KmsKeyringClass<NodeAlgorithmSuite, AwsEsdkKMSInterface>(
  KeyringNode as Newable<KeyringNode>,
) {}

/** The only calls to KMS. Each MUST reject with a Failure, and with an ApiFailure if KMS refuses the call. */
interface KmsCalls {
  generateDataKey(request: kms.GenerateDataKeyRequest): Promise<kms.GenerateDataKeyResponse>;
  decrypt(request: kms.DecryptRequest): Promise<kms.DecryptResponse>;
}

export interface MessageJob {
  readonly kms: KmsCalls;
  /** The alias, ID or ARN of the KMS key. */
  readonly key: string;
  readonly context: EncryptionContext;
  /** The bytes to read, in chunks of at most 1 MiB, which the job frees. A read error MUST be a Failure. */
  readonly input: AsyncIterable<Buffer>;
  /** The name of the input in messages. */
  readonly name: string;
  readonly signal: AbortSignal;
}

/** Yields a signed message with key commitment. Throws a Failure, also if the job's signal aborts. */
export async function* encryptMessage(job: MessageJob): AsyncGenerator<Buffer> {
  try {
    const keyring = new KmsKeyring({ generatorKeyId: job.key, clientProvider: providerOf(job.kms) });
    const encryption = encryptStream(keyring, { encryptionContext: job.context, frameLength: FRAME_BYTES });
    const input = releaseBehind(job.input, () => MAX_BUFFERED_BYTES + FRAME_BYTES);
    yield* transform(input, encryption, job.signal);
  } catch (error) {
    if (error instanceof Failure) throw error;
    throw new Failure(`${job.name} cannot be encrypted: ${messageOf(error)}`, undefined, error);
  }
}

/**
 * Yields the plaintext of a message that is encrypted under the job's key, and whose encryption context has
 * every pair of the job's. The signature is at the end of a message, so the plaintext is verified only when
 * the generator has returned. Throws a Failure, also if the job's signal aborts.
 */
export async function* decryptMessage(job: MessageJob): AsyncGenerator<Buffer> {
  const evidence: Evidence = { start: Buffer.alloc(0), refusals: [] };
  const decryption = decryptStream(materialsManagerOf(job, evidence), { maxBodySize: MAX_FRAME_BYTES });
  let limit = MAX_BUFFERED_BYTES;
  decryption.once('MessageHeader', (parsed: MessageHeader) => {
    evidence.header = parsed;
    // A message without frames has a frame length of 0.
    limit += Math.min(parsed.frameLength || MAX_FRAME_BYTES, MAX_FRAME_BYTES);
  });
  // The library collects everything after the last frame as the signature, however long it is.
  let readSinceOutput = 0;
  const end = new MessageEnd();
  async function* limitedInput(): AsyncGenerator<Buffer> {
    for await (const chunk of releaseBehind(job.input, () => limit)) {
      readSinceOutput += chunk.length;
      if (readSinceOutput > limit) throw new Error(TRAILING_DATA);
      if (evidence.start.length < 2) evidence.start = Buffer.concat([evidence.start, chunk.subarray(0, 2)]);
      end.addInput(chunk);
      yield chunk;
    }
  }
  try {
    for await (const chunk of transform(limitedInput(), decryption, job.signal)) {
      readSinceOutput = 0;
      end.addPlaintext(chunk);
      yield chunk;
    }
    if (evidence.header && end.hasTrailingData(evidence.header)) throw new Error(TRAILING_DATA);
  } catch (error) {
    throw error instanceof Failure ? error : explainFailure(error, job, evidence);
  }
}

/** Returns the library's default materials manager for the job's key, which adds to `evidence`. */
function materialsManagerOf(job: MessageJob, evidence: Evidence): NodeMaterialsManager {
  const manager = new NodeDefaultCryptographicMaterialsManager(namedKeyring(job, evidence.refusals));
  return {
    getEncryptionMaterials: (request) => manager.getEncryptionMaterials(request),
    async decryptMaterials(request) {
      evidence.providers = request.encryptedDataKeys.map(({ providerId }) => providerId);
      const material = await manager.decryptMaterials(request);
      evidence.hasDataKey = true;
      return material;
    },
  };
}

/**
 * Returns a keyring that decrypts only with the job's key. The library's strict keyring matches only ARNs,
 * and resolving an alias would need kms:DescribeKey. So a discovery keyring offers each encrypted data key to
 * KMS, which compares its key with `KeyId`. The keyring reduces errors to text, so they are also added to
 * `refusals`.
 */
function namedKeyring(job: MessageJob, refusals: unknown[]): KeyringNode {
  const decrypt: KmsCalls['decrypt'] = async (request) => {
    try {
      const response = await job.kms.decrypt({ ...request, KeyId: job.key });
      // A header can omit pairs, or be damaged. Only KMS's answer proves that this is the whole context.
      requireContext(job, request.EncryptionContext ?? {});
      // The keyring expects the ARN in the header, but a replica of a multi-Region key has its own.
      return { ...response, KeyId: request.KeyId };
    } catch (error) {
      refusals.push(error);
      throw error;
    }
  };
  return new KmsKeyring({ discovery: true, clientProvider: providerOf({ ...job.kms, decrypt }) });
}

function requireContext({ context, name }: MessageJob, stored: Readonly<EncryptionContext>): void {
  for (const [key, value] of Object.entries(context))
    if (stored[key] !== value)
      throw new Failure(`The encryption context of ${name} does not have ${key}=${value}.`);
}

/** The library's type of a client also has `encrypt`, which only a keyring with several keys calls. */
const providerOf = (calls: KmsCalls) => () => calls as unknown as AwsEsdkKMSInterface;

/**
 * Yields the chunks, and frees each once more than `heldBytes()` have been read after it, which MUST be more
 * than the consumer can hold. Otherwise, full garbage collections would take as long as the cryptography.
 */
async function* releaseBehind(input: AsyncIterable<Buffer>, heldBytes: () => number): AsyncGenerator<Buffer> {
  const held: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    held.push(chunk);
    bytes += chunk.length;
    yield chunk;
    for (let oldest = held[0]; oldest && bytes - oldest.length > heldBytes(); oldest = held[0]) {
      bytes -= oldest.length;
      held.shift();
      release(oldest);
    }
  }
}

/**
 * Passes the input through one of the library's streams.
 *
 * The library's encrypting stream has an inner pipeline without a callback, which throws an uncaught
 * exception when the stream is destroyed, as after Ctrl-C or on a full disk. The process would crash without
 * removing its partial output. So an uncaught exception counts as an error of the stream, and the listener
 * remains after a failure.
 */
async function* transform(
  input: AsyncIterable<Buffer>,
  stream: Duplex,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const output = addAbortSignal(signal, new PassThrough());
  const fail = (error: Error): void => void output.destroy(error);
  process.on('uncaughtException', fail);
  pipeline(input, stream, output, (error) => error && fail(error));
  yield* output;
  process.off('uncaughtException', fail);
}
