/**
 * Explains why a message of the AWS Encryption SDK was not decrypted. A user may delete a file that is called
 * damaged, so each explanation names every cause that the evidence leaves open. The library's errors have no
 * codes, so the evidence is how far the decryption got.
 */
import type { MessageHeader } from '@aws-crypto/client-node';
import { ApiFailure } from '@lockholm/base/aws/api-failure';
import { messageOf } from '@lockholm/base/errors';
import { Failure } from '@lockholm/base/failure';

const MAX_FRAME_MIB = 64;
/** A frame is held in memory until it is verified, so longer frames are refused. */
export const MAX_FRAME_BYTES = MAX_FRAME_MIB * 1024 * 1024;
/** A message has an encrypted data key for each of its KMS keys, and trying one takes a call to KMS. */
export const MAX_DATA_KEYS = 64;

/** What a decryption has found out, in the order of its steps. */
export interface Evidence {
  /** The first two bytes of the input or more, unless the input is shorter. */
  start: Buffer;
  /** The provider ID of each encrypted data key, once the header is parsed. It identifies a keyring. */
  providers?: readonly string[];
  /** The errors for the data keys that were offered to KMS. */
  readonly refusals: unknown[];
  hasDataKey?: true;
  /** The header, once it is authenticated. */
  header?: MessageHeader;
}

/** The names of the input and of the KMS key, as the user gave them. */
interface Names {
  readonly name: string;
  readonly key: string;
}

const KMS_PROVIDER = 'aws-kms';
const USE_SDK = 'Decrypt such a file with the AWS Encryption SDK.';

const hasCode = (error: unknown, code: string): boolean => error instanceof ApiFailure && error.code === code;

const failure = (name: string, text: string, cause: unknown): Failure =>
  new Failure(`${name} ${text} (${messageOf(cause)})`, undefined, cause);

/** Returns the Failure for an error of the library. */
export function explainFailure(error: unknown, names: Names, evidence: Evidence): Failure {
  const { start, providers, hasDataKey, header } = evidence;
  if (header !== undefined) return failure(names.name, describeBody(header), error);
  if (providers === undefined) return failure(names.name, describeStart(start), error);
  const refusal = hasDataKey ? undefined : explainRefusal(names, providers, evidence.refusals);
  return refusal ?? failure(names.name, 'has a damaged header.', error);
}

/** Describes an input whose header the library has not accepted (specification, "Message Header"). */
function describeStart(start: Buffer): string {
  switch (start.toString('hex', 0, 2)) {
    case '0180':
      return `starts like a message without key commitment, which this command does not support. ${USE_SDK}`;
    case '0204':
    case '0205':
      return `has a damaged or incomplete header, or more than ${MAX_DATA_KEYS} encrypted data keys, which this command does not support.`;
    default:
      return 'does not start like an AWS Encryption SDK message. It may be unencrypted, in another format, or damaged. If it is Base64, as from aws-encryption-cli --encode, decode it with base64 -d.';
  }
}

/** Returns why the named key opened no data key, or undefined if the library stopped before it tried one. */
function explainRefusal(
  { name, key }: Names,
  providers: readonly string[],
  refusals: readonly unknown[],
): Failure | undefined {
  const refusal = refusals.find((each) => !hasCode(each, 'IncorrectKeyException'));
  if (hasCode(refusal, 'InvalidCiphertextException'))
    return failure(
      name,
      `was refused by KMS. It may be intact, and use required encryption context, which this command does not support. ${USE_SDK} Otherwise it is damaged, or was encrypted with another server’s key.`,
      refusal,
    );
  if (refusal instanceof Failure) return refusal;
  const other = providers.find((provider) => provider !== KMS_PROVIDER);
  if (other !== undefined)
    return new Failure(
      `${name} has no data key that ${key} opens with the AWS KMS keyring. Its header names a key provider that this command does not support: ${JSON.stringify(other.slice(0, 100))}. ${USE_SDK}`,
    );
  if (refusals.length === 0) return undefined;
  return failure(
    name,
    `was not encrypted under ${key}, or that key does not exist. Check its name. If an alias has moved, give the ID of its earlier key. Otherwise its header is damaged.`,
    refusals[0],
  );
}

/** Describes a message that has failed after its header. One without frames has a frame length of 0. */
function describeBody({ frameLength }: MessageHeader): string {
  const causes = 'is damaged or incomplete, or contains more than one message';
  if (frameLength > 0 && frameLength <= MAX_FRAME_BYTES) return `${causes}.`;
  const form = frameLength === 0 ? 'unframed content' : 'frames';
  return `may be intact, and have ${form} of more than ${MAX_FRAME_MIB} MiB, which this command does not support. Otherwise it ${causes}.`;
}
