/**
 * Extracts the KMS-wrapped data keys from a message of the AWS Encryption SDK (see "Message Header" in the
 * SDK's specification).
 *
 * Version 1 begins with `01 80`, the algorithm suite's id and 16 bytes of message id. Version 2 begins with
 * `02`, the suite's id and 32 bytes of message id. The encryption context and the wrapped keys follow. Each
 * count and each length is two bytes, big-endian.
 */
import { countOf, type Findings, type FoundBlob } from './blob.ts';

/**
 * The offset of the encryption context's length field, by the first two bytes of the message in hexadecimal.
 */
const CONTEXT_AT: ReadonlyMap<string, number> = new Map([
  ['0180', 20],
  ['0204', 35],
  ['0205', 35],
]);
/** Matches a message in base64, as `aws-encryption-cli --encode` and many applications store it. */
const IN_BASE64 = /^(?:AYA[A-P]|Ag[RV]4)/;
const MAX_BASE64_HEADER = 256 * 1024;

/** The provider field, with its length, of each keyring that depends on KMS. Only the first is supported. */
const KMS_PROVIDERS = ['aws-kms', 'aws-kms-hierarchy', 'aws-kms-rsa', 'aws-kms-ecdh'].map(
  (name) => `\0${String.fromCharCode(name.length)}${name}`,
);
/** The characters that each provider field always has in base64, at each of its three possible alignments. */
const KMS_PROVIDERS_IN_BASE64 = KMS_PROVIDERS.flatMap((field) =>
  [0, 1, 2].map((offset) =>
    btoa('\0'.repeat(offset) + field).slice(
      Math.ceil((offset * 4) / 3),
      Math.floor(((offset + field.length) * 4) / 3),
    ),
  ),
);

/**
 * Returns the keys that KMS has wrapped, from a complete header at the start of the content. The result is
 * partial if the content has other keys that depend on KMS, such as those of a second message.
 */
export function parseSdkMessage(content: Buffer): Findings {
  const blobs = readHeader(content);
  return { blobs, isPartial: countSdkKeys(content) > blobs.length };
}

/** Counts the wrapped keys that depend on KMS anywhere in the content, whether binary or in base64. */
export function countSdkKeys(content: Buffer): number {
  const unwrapped = content.toString('latin1').replaceAll(/[\t\n\r ]/g, '');
  const counts = [
    ...KMS_PROVIDERS.map((field) => countOf(content, field)),
    ...KMS_PROVIDERS_IN_BASE64.map((field) => countOf(unwrapped, field)),
  ];
  return counts.reduce((sum, count) => sum + count);
}

function readHeader(content: Buffer): readonly FoundBlob[] {
  const message = IN_BASE64.test(content.toString('latin1', 0, 4))
    ? Buffer.from(content.toString('latin1', 0, MAX_BASE64_HEADER), 'base64')
    : content;
  const contextAt = CONTEXT_AT.get(message.toString('hex', 0, 2));
  if (contextAt === undefined) return [];
  try {
    const header = new Fields(message.subarray(contextAt));
    const context = readContext(header.bytes());
    const blobs: FoundBlob[] = [];
    for (let count = header.number(); count > 0; count--) {
      const [provider, keyName, ciphertext] = [header.text(), header.text(), header.bytes()];
      if (provider === 'aws-kms') blobs.push({ ciphertext, context, keyName });
    }
    return blobs;
  } catch (error) {
    if (error instanceof RangeError) return [];
    throw error;
  }
}

function readContext(bytes: Buffer): Record<string, string> {
  if (bytes.length === 0) return {};
  const fields = new Fields(bytes);
  return Object.fromEntries(Array.from({ length: fields.number() }, () => [fields.text(), fields.text()]));
}

/** Reads one field after another. Throws RangeError at the end of the bytes. */
class Fields {
  readonly #bytes: Buffer;
  #position = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  number(): number {
    return this.#take(2).readUInt16BE();
  }

  bytes(): Buffer {
    return this.#take(this.number());
  }

  text(): string {
    return this.bytes().toString();
  }

  #take(length: number): Buffer {
    if (this.#position + length > this.#bytes.length) throw new RangeError('the header is cut short');
    this.#position += length;
    return this.#bytes.subarray(this.#position - length, this.#position);
  }
}
