/**
 * Adopts one KMS ciphertext blob, so that a ciphertext from the source of a migration also decrypts at the
 * destination. The blob is decrypted at the source, and its plaintext is encrypted at the destination under
 * the mapped key and the same encryption context. The server stores the new ciphertext as the replacement for
 * the old ciphertext.
 *
 * The blob comes from a file that an attacker may have written, and is decrypted with the migrating user's
 * permissions. So the file does not choose the new key: the mapping is applied to the key in the source's
 * Decrypt response.
 *
 * An adoption is permanent. So the request that the file's client will send is first tried with the
 * replacement, and nothing is stored if it fails. That request is then repeated with the original blob. This
 * also detects an earlier adoption under another key, or with another plaintext.
 */
import { timingSafeEqual } from 'node:crypto';
import type { Clients } from '@lockholm/aws-clients/clients';
import { errorName } from '@lockholm/aws-clients/error-name';
import { describeError, isFinalResponse, throwIfFatal } from '@lockholm/aws-clients/errors';
import { ApiFailure } from '@lockholm/base/aws/api-failure';
import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import { Failure } from '@lockholm/base/failure';
import type { Destination } from '../copier/destination.ts';
import type { Sides } from '../source.ts';
import type { FoundBlob } from './blob.ts';
import { isKeyArn, type KeyMap, regionOf } from './keys.ts';
import * as problems from './problems.ts';
import { CONTENT_ALGORITHM } from './s3-client.ts';

export interface AdoptJob extends Sides {
  readonly keys: KeyMap;
  /** Pairs of the encryption context that files do not store. */
  readonly context: EncryptionContext | undefined;
}

/** The outcome for one blob. With `adopted` and `alreadyOpen`, it has been decrypted at the destination. */
export type AdoptionResult = 'adopted' | 'alreadyOpen' | problems.Outcome;

/** A decrypted blob. */
interface Opened {
  readonly keyArn: string;
  readonly context: EncryptionContext;
  readonly plaintext: Uint8Array;
}

/** The error code of a call that was refused. */
type Refusal = string;

interface Attempt {
  readonly region: string | undefined;
  readonly keyName: string | undefined;
  readonly context: EncryptionContext;
}

/**
 * Adopts a blob unless it already decrypts at the destination.
 * @throws Failure if the source or the destination cannot be used at all.
 */
export async function adoptBlob(job: AdoptJob, blob: FoundBlob): Promise<AdoptionResult> {
  const contexts = [blob.context, ...(job.context ? [{ ...job.context, ...blob.context }] : [])];
  if (contexts.some((context) => Object.keys(context).some(isReserved))) return problems.serviceContext;
  const attempts = (regions: readonly (string | undefined)[], keyName?: string) =>
    [...new Set(regions)].flatMap((region) => contexts.map((context) => ({ region, keyName, context })));

  // Begin with the Region that the file names, because every replica of a key answers with its own ARN.
  const named = regionOf(blob.keyName ?? '');
  const sourceRegions = [...job.keys.keys()]
    .map(regionOf)
    .sort((a, b) => Number(b === named) - Number(a === named));
  const opened = await decrypt(job.source, blob.ciphertext, attempts(sourceRegions));
  if (typeof opened !== 'string')
    return adoptOpened(job, blob, opened).finally(() => opened.plaintext.fill(0));

  // An application that has already switched writes blobs that only the destination can decrypt.
  const regions = named ? [named] : [...job.keys.values()].map(regionOf);
  const here = await decrypt(job.destination, blob.ciphertext, attempts(regions, blob.keyName));
  if (typeof here !== 'string') {
    here.plaintext.fill(0);
    return 'alreadyOpen';
  }
  const { keyName = '' } = blob;
  return isKeyArn(keyName) && !job.keys.has(keyName)
    ? problems.unmappedKey(keyName)
    : problems.refusedAtSource(opened);
}

/**
 * Whether a name in an encryption context marks the data key of an AWS service, which no application
 * decrypts.
 */
const isReserved = (name: string): boolean =>
  name.toLowerCase().startsWith('aws:') && name !== CONTENT_ALGORITHM;

/** Adopts a blob that the source has decrypted. */
async function adoptOpened(job: AdoptJob, blob: FoundBlob, opened: Opened): Promise<AdoptionResult> {
  const { source, destination } = job;
  const keyArn = job.keys.get(opened.keyArn);
  if (keyArn === undefined) return problems.unmappedKey(opened.keyArn);
  const region = regionOf(keyArn);
  const { keyName = keyArn } = blob;
  const check = (ciphertext: Uint8Array, name: string) =>
    compare(destination, ciphertext, opened, { region: regionOf(name) ?? region, keyName: name });

  const encrypted = await destination
    .kms(region)
    .encrypt({ KeyId: keyArn, Plaintext: opened.plaintext, EncryptionContext: opened.context })
    .catch((error: unknown) => refusalOf(destination, error));
  if (typeof encrypted === 'string') return problems.refusedHere(encrypted);
  const { CiphertextBlob = new Uint8Array() } = encrypted;
  if ((await check(CiphertextBlob, keyName)) !== undefined) {
    const refusal = await check(CiphertextBlob, keyArn);
    return refusal === undefined ? problems.namesOtherKey(keyName, keyArn) : problems.refusedHere(refusal);
  }

  const adoption = { Source: source.name, SourceCiphertextBlob: blob.ciphertext, CiphertextBlob };
  const refusal = await destination.lockholm('AdoptCiphertext', adoption, region).then(
    () => undefined,
    (error: unknown) => refusalOf(destination, error),
  );
  const isEarlier = refusal === 'AlreadyExistsException';
  if (refusal !== undefined && !isEarlier) return problems.refusedHere(refusal);
  const mismatch = await check(blob.ciphertext, keyName);
  if (mismatch === undefined) return isEarlier ? 'alreadyOpen' : 'adopted';
  return isEarlier ? problems.adoptedDifferently : problems.refusedHere(mismatch);
}

/** Returns undefined if the ciphertext decrypts to the expected plaintext, and an error code otherwise. */
async function compare(
  destination: Destination,
  ciphertext: Uint8Array,
  { context, plaintext }: Opened,
  request: Omit<Attempt, 'context'>,
): Promise<Refusal | undefined> {
  const found = await decrypt(destination, ciphertext, [{ ...request, context }]);
  if (typeof found === 'string') return found;
  const isSame = found.plaintext.length === plaintext.length && timingSafeEqual(found.plaintext, plaintext);
  found.plaintext.fill(0);
  return isSame ? undefined : 'DifferentPlaintext';
}

/** Tries each way to decrypt a ciphertext. If all fail, returns the most specific error code. */
async function decrypt(
  side: Clients,
  CiphertextBlob: Uint8Array,
  attempts: readonly Attempt[],
): Promise<Opened | Refusal> {
  const codes: Refusal[] = [];
  for (const { region, keyName, context } of attempts) {
    try {
      const request = { CiphertextBlob, KeyId: keyName, EncryptionContext: context };
      const { KeyId, Plaintext } = await side.kms(region).decrypt(request);
      if (KeyId !== undefined && Plaintext !== undefined)
        return { keyArn: KeyId, context, plaintext: Plaintext };
    } catch (error) {
      codes.push(refusalOf(side, error));
    }
  }
  // Prefer other codes to these two. A wrong encryption context gives the first, and a Region that lacks the
  // key gives the second.
  const vague = [problems.INVALID, 'AccessDeniedException'];
  return (
    codes.find((code) => !vague.includes(code)) ??
    vague.find((code) => codes.includes(code)) ??
    problems.INVALID
  );
}

/**
 * Returns the error code of a refused call. Throws Failure if the error ends the run: there was no response,
 * the credentials are invalid, or the destination has reached a limit.
 */
function refusalOf({ label }: Clients, error: unknown): Refusal {
  if (error instanceof ApiFailure && error.status < 500 && error.code !== 'LimitExceededException')
    return error.code;
  throwIfFatal(error, label);
  if (isFinalResponse(error)) return errorName(error);
  throw new Failure(`A call to the KMS of ${label} failed (${describeError(error)}). Run the command again.`);
}
