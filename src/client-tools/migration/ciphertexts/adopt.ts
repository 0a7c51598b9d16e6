/**
 * Adopts one KMS ciphertext blob, so that a ciphertext from the source of a migration also decrypts at the
 * destination. The blob is decrypted at the source, and its plaintext is encrypted at the destination under
 * the migrated key and the same encryption context. The server stores the new ciphertext as the replacement
 * for the old ciphertext.
 *
 * The blob comes from a file that an attacker may have written, and is decrypted with the migrating user's
 * permissions. So the file does not choose the new key: that is the migrated copy of the key in the source's
 * Decrypt response. The encryption context is the one with which decryption succeeded. The adopted blob is
 * then readable by the same principals as at the source.
 *
 * Another user may have adopted the blob first, under a key which that user controls. So an existing adoption
 * is accepted only if its key is the key that the file names, or that the source's response names.
 */
import { hash, timingSafeEqual } from 'node:crypto';
import { DecryptCommand, EncryptCommand, type KMSClient, KMSServiceException } from '@aws-sdk/client-kms';
import { ApiFailure } from '../../../base/aws/api-failure.ts';
import type { EncryptionContext } from '../../../base/aws/encryption-context.ts';
import { messageOf } from '../../../base/errors.ts';
import { Failure } from '../../../base/failure.ts';
import type { CallLockholm, Report } from '../../copier/contract.ts';
import { throwIfFatalRefusal } from '../../copier/mirror.ts';
import { isOutage } from '../../sdk/errors.ts';
import type { FoundBlob } from './blob.ts';
import * as problems from './problems.ts';
import { CONTENT_ALGORITHM } from './s3-client.ts';

const INVALID = 'InvalidCiphertextException';
const LOGIN_CODES = ['ExpiredTokenException', 'UnrecognizedClientException', 'InvalidClientTokenId'];

/** The clients and parameters for adopting blobs. */
export interface AdoptJob {
  sourceKms(region: string): KMSClient;
  kms(region: string): KMSClient;
  /** The Regions of the selected keys. Each is tried for a blob that names no key. */
  readonly regions: readonly string[];
  /** Returns the ARN that a source key has at the destination, or undefined if the key was not migrated. */
  keyFor(sourceKeyArn: string): string | undefined;
  /** The encryption contexts to try, after the empty context, for files that do not store their context. */
  readonly contexts: readonly Readonly<Record<string, string>>[];
  readonly lockholm: CallLockholm;
  readonly report: Report;
}

/** A decrypted blob. */
interface Opened {
  readonly keyArn: string;
  readonly context: EncryptionContext;
  readonly plaintext: Uint8Array;
}

/**
 * The destination key's ARN if the blob was adopted now, undefined if there was nothing to do, or the problem
 * that prevented the adoption.
 */
type AdoptionResult = string | problems.Outcome | undefined;

/**
 * Adopts a blob unless it already decrypts at the destination.
 * @throws Failure if the source or the destination cannot be used at all.
 */
export async function adoptBlob(job: AdoptJob, blob: FoundBlob): Promise<AdoptionResult> {
  let adoptedUnder: string | undefined;
  try {
    adoptedUnder = await findAdoptedKey(job, blob);
  } catch (error) {
    return problems.notAdopted(refusalOf('destination', error));
  }
  const namedArn = keyArnOf(blob);
  if (namedArn !== undefined) {
    if (idOf(namedArn) === adoptedUnder) return undefined;
    if (job.keyFor(namedArn) === undefined) return problems.otherKey;
  }
  if (Object.keys(blob.context ?? {}).some(isReserved)) return problems.serviceContext;
  const regions = job.regions.filter((region) => namedArn === undefined || region === regionOf(namedArn));
  if (regions.length === 0) return problems.otherKey;

  const clients = regions.map((region) => job.sourceKms(region));
  const opened = await decrypt('source', clients, blob, contextsToTry(job, blob));
  if (typeof opened !== 'string') return adoptDecrypted(job, blob, opened, adoptedUnder);
  // The source cannot decrypt the blob, so try the destination. An application that has already switched
  // writes blobs that only the destination can decrypt, and those need no adoption.
  const isNative = adoptedUnder === undefined && (await decryptsAtDestination(job, blob, regions));
  return isNative ? undefined : problems.notDecrypted(opened);
}

/** Returns the ARN of a blob's key, if its file has one. */
const keyArnOf = ({ keyName }: FoundBlob): string | undefined =>
  keyName?.startsWith('arn:') && keyName.includes(':key/') ? keyName : undefined;

const contextsToTry = (job: AdoptJob, { context }: FoundBlob): readonly EncryptionContext[] =>
  context === undefined ? [{}, ...job.contexts] : [context];

async function decryptsAtDestination(
  job: AdoptJob,
  blob: FoundBlob,
  regions: readonly string[],
): Promise<boolean> {
  const clients = regions.map((region) => job.kms(region));
  const opened = await decrypt('destination', clients, blob, contextsToTry(job, blob));
  if (typeof opened === 'string') return false;
  opened.plaintext.fill(0);
  return true;
}

/**
 * Adopts a blob that the source has decrypted, and zeroes its plaintext. If the blob is already adopted under
 * the key with the ID `adoptedUnder`, this only checks that key.
 */
async function adoptDecrypted(
  job: AdoptJob,
  blob: FoundBlob,
  opened: Opened,
  adoptedUnder: string | undefined,
): Promise<AdoptionResult> {
  try {
    if (adoptedUnder !== undefined)
      return adoptedUnder === idOf(opened.keyArn) ? undefined : problems.otherMeaning;
    const keyArn = job.keyFor(opened.keyArn);
    return keyArn === undefined ? problems.otherKey : await store(job, blob, { ...opened, keyArn });
  } catch (error) {
    return problems.notAdopted(refusalOf('destination', error));
  } finally {
    opened.plaintext.fill(0);
  }
}

/**
 * Whether a name in an encryption context marks the data key of an AWS service, which no application
 * decrypts.
 */
const isReserved = (name: string): boolean =>
  name.toLowerCase().startsWith('aws:') && name !== CONTENT_ALGORITHM;

const regionOf = (arn: string): string => arn.split(':')[3] ?? '';

/** Returns the key id in an ARN. A key keeps its id in a migration, and its replicas share that id. */
const idOf = (arn: string): string => arn.slice(arn.lastIndexOf('/') + 1);

/** Returns the id of the key under which the blob is adopted, or undefined if it is not adopted. */
async function findAdoptedKey(job: AdoptJob, { ciphertext }: FoundBlob): Promise<string | undefined> {
  const { Adopted } = await job.lockholm('ListAdoptedCiphertexts', { Hashes: [hash('sha256', ciphertext)] });
  return Adopted[0]?.KeyId;
}

/**
 * Tries to decrypt the blob with each client and context. If all fail, returns the most specific error code.
 */
async function decrypt(
  side: string,
  clients: readonly KMSClient[],
  { ciphertext }: FoundBlob,
  contexts: readonly EncryptionContext[],
): Promise<Opened | string> {
  const codes = new Set<string>();
  for (const client of clients)
    for (const context of contexts) {
      try {
        const request = { CiphertextBlob: ciphertext, EncryptionContext: context };
        const { KeyId, Plaintext } = await client.send(new DecryptCommand(request));
        if (KeyId !== undefined && Plaintext !== undefined)
          return { keyArn: KeyId, context, plaintext: Plaintext };
      } catch (error) {
        codes.add(refusalOf(side, error));
      }
    }
  // Prefer other codes to these two. A wrong encryption context gives the first, and a Region that lacks the
  // key gives the second.
  const vague = [INVALID, 'AccessDeniedException'];
  return [...codes].find((code) => !vague.includes(code)) ?? vague.find((code) => codes.has(code)) ?? INVALID;
}

async function store(job: AdoptJob, blob: FoundBlob, { keyArn, context, plaintext }: Opened) {
  const kms = job.kms(regionOf(keyArn));
  const request = { KeyId: keyArn, Plaintext: plaintext, EncryptionContext: context };
  const { CiphertextBlob = new Uint8Array() } = await kms.send(new EncryptCommand(request));
  try {
    await job.lockholm('AdoptCiphertext', { SourceCiphertextBlob: blob.ciphertext, CiphertextBlob });
    return keyArn;
  } catch (error) {
    if (!(error instanceof ApiFailure && error.code === 'AlreadyExistsException')) throw error;
  }
  // Another run adopted the blob first. Encryption is randomized, so compare the keys and the plaintexts.
  const adoptedUnder = await findAdoptedKey(job, blob);
  if (adoptedUnder !== undefined && adoptedUnder !== idOf(keyArn)) return problems.otherMeaning;
  const stored = await decrypt('destination', [kms], blob, [context]);
  if (typeof stored === 'string') return stored === INVALID ? problems.otherMeaning : undefined;
  const isSame = stored.plaintext.length === plaintext.length && timingSafeEqual(stored.plaintext, plaintext);
  stored.plaintext.fill(0);
  return isSame ? undefined : problems.otherMeaning;
}

/**
 * Returns the error code of a refused call. Throws Failure if the error ends the run: there was no response,
 * the credentials are invalid, or the disk is full.
 */
function refusalOf(side: string, error: unknown): string {
  if (error instanceof ApiFailure) throwIfFatalRefusal(error);
  const code = error instanceof ApiFailure ? error.code : error instanceof KMSServiceException && error.name;
  if (code === false || isOutage(error))
    throw error instanceof Failure
      ? error
      : new Failure(`A call to the ${side}'s KMS failed: ${messageOf(error)}`);
  if (LOGIN_CODES.includes(code))
    throw new Failure(
      `The login for the ${side} is not valid any more (${code}). Renew it, and run the command again.`,
    );
  return /^\w{1,64}$/.test(code) ? code : 'Unknown';
}
