/**
 * Adopts one blob: decrypts it at the source, encrypts its plaintext here under the same key and context, and
 * has the server store the new ciphertext for the old one.
 *
 * The blob comes from a file that an attacker may have written, and is decrypted with the rights of the
 * migrating user. So only the source's reply says which key it has, that key must be one that came over, and
 * the context is the one under which it decrypted. Its readers here are then those that the key's policy
 * admitted there.
 *
 * Another user may have adopted the blob first, under a key that this user controls. So an existing adoption
 * counts only if its key is the one that the file names, or else the one that the source's reply names.
 */
import { hash, timingSafeEqual } from 'node:crypto';
import { DecryptCommand, EncryptCommand, type KMSClient, KMSServiceException } from '@aws-sdk/client-kms';
import type { EncryptionContext } from '../../../base/aws/encryption-context.ts';
import { messageOf } from '../../../base/errors.ts';
import { ApiFailure } from '../../api-client.ts';
import { Failure } from '../../failure.ts';
import type { AdoptJob } from '../contract.ts';
import { isOutage } from '../errors.ts';
import { fromApiFailure, throwIfFatal } from '../objects/errors.ts';
import type { FoundBlob } from './blob.ts';
import * as problems from './problems.ts';
import { CONTENT_ALGORITHM } from './s3-client.ts';

const INVALID = 'InvalidCiphertextException';
const LOGIN_CODES = ['ExpiredTokenException', 'UnrecognizedClientException', 'InvalidClientTokenId'];

interface Opened {
  readonly keyArn: string;
  readonly context: EncryptionContext;
  readonly plaintext: Uint8Array;
}

/**
 * Resolves to the ARN of the key here if it has adopted the blob, to a problem, or to undefined if the blob
 * already decrypts here. Rejects with Failure if a side cannot be used at all.
 */
export async function adoptBlob(
  job: AdoptJob,
  blob: FoundBlob,
): Promise<string | problems.Outcome | undefined> {
  const named = blob.keyName?.startsWith('arn:') && blob.keyName.includes(':key/') ? blob.keyName : undefined;
  const adoptedUnder = await findAdoptedKey(job, blob).catch((error: unknown) =>
    problems.notAdopted(refusalOf('destination', error)),
  );
  if (typeof adoptedUnder === 'object') return adoptedUnder;
  if (named !== undefined && idOf(named) === adoptedUnder) return undefined;
  if (named !== undefined && job.keyFor(named) === undefined) return problems.otherKey;
  if (Object.keys(blob.context ?? {}).some(isReserved)) return problems.serviceContext;
  const regions = job.regions.filter((region) => named === undefined || region === regionOf(named));
  if (regions.length === 0) return problems.otherKey;
  const contexts = blob.context === undefined ? [{}, ...job.contexts] : [blob.context];
  const opened = await decrypt(
    'source',
    regions.map((region) => job.sourceKms(region)),
    blob,
    contexts,
  );
  if (typeof opened === 'string') {
    if (adoptedUnder !== undefined) return problems.notDecrypted(opened);
    // An application that has already switched writes blobs that only this side knows.
    const native = await decrypt(
      'destination',
      regions.map((region) => job.kms(region)),
      blob,
      contexts,
    );
    if (typeof native === 'string') return problems.notDecrypted(opened);
    native.plaintext.fill(0);
    return undefined;
  }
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

/** AWS's services use names with `aws:` for their own data keys, which no application decrypts. */
const isReserved = (name: string): boolean =>
  name.toLowerCase().startsWith('aws:') && name !== CONTENT_ALGORITHM;

const regionOf = (arn: string): string => arn.split(':')[3] ?? '';

/** A key keeps its id in a migration, and the replicas of a key share one. */
const idOf = (arn: string): string => arn.slice(arn.lastIndexOf('/') + 1);

/** Returns the id of the key under which the blob is adopted, or undefined if it is not adopted. */
async function findAdoptedKey(job: AdoptJob, { ciphertext }: FoundBlob): Promise<string | undefined> {
  const { Adopted } = await job.lockholm('ListAdoptedCiphertexts', { Hashes: [hash('sha256', ciphertext)] });
  return Adopted[0]?.KeyId;
}

/** Tries each client with each context. If all fail, returns the most telling code. */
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
  // A Region that lacks the key answers that access is denied.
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
  // Another run was faster. Two encryptions differ, so the keys and the plaintexts are compared.
  const adoptedUnder = await findAdoptedKey(job, blob);
  if (adoptedUnder !== undefined && adoptedUnder !== idOf(keyArn)) return problems.otherMeaning;
  const stored = await decrypt('destination', [kms], blob, [context]);
  if (typeof stored === 'string') return stored === INVALID ? problems.otherMeaning : undefined;
  const isSame = stored.plaintext.length === plaintext.length && timingSafeEqual(stored.plaintext, plaintext);
  stored.plaintext.fill(0);
  return isSame ? undefined : problems.otherMeaning;
}

/** Returns the code of a refused call. Throws Failure without a reply, a valid login or disk space. */
export function refusalOf(side: string, error: unknown): string {
  if (error instanceof ApiFailure) throwIfFatal(fromApiFailure(error));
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
