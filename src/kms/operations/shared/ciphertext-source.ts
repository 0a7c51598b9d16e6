/**
 * Finds the key and the material that a ciphertext was encrypted under, and checks that they may be used.
 * Decrypt and the source side of ReEncrypt share this code.
 */

import type { DecryptRequest } from '@lockholm/base/aws/shapes/kms';
import { deniedOrMissing, ServiceError } from '@lockholm/base/errors';
import { type AccountId, assertDefined, keyArn, parseAccountId, parseKeyId } from '@lockholm/base/ids';
import {
  type ParsedHeader,
  parseHeader,
  SCHEME_ENGINE,
  SCHEME_EXTERNAL,
  SCHEME_HSM,
} from '@lockholm/keys/engine/protocol/ciphertext';
import type { Kms, KmsCall } from '../../dependencies.ts';
import { incorrectKey, invalidCiphertext, keyDoesNotExist, validationError } from '../../errors.ts';
import type { MaterialHandle } from '../../model/backend.ts';
import { arnOf, type KeyRecord } from '../../model/key.ts';
import { parseKeyName, type StoredKey } from '../../model/key-lookup.ts';
import { findAdopted, hashCiphertext, hasMaterialOf } from '../../model/migration/adopted.ts';
import type { KeyTarget } from '../../requests/condition-keys.ts';
import { keyNotFound } from '../../requests/find-key.ts';
import { requireKey } from '../../requests/key-rule.ts';

/**
 * The members of a Decrypt request. ReEncrypt has the same members, some with `Source` before their names.
 */
export type SourceRequest = Pick<
  DecryptRequest,
  | 'CiphertextBlob'
  | 'EncryptionContext'
  | 'KeyId'
  | 'EncryptionAlgorithm'
  | 'GrantTokens'
  | 'DryRun'
  | 'DryRunModifiers'
>;

export interface CiphertextSource {
  readonly request: SourceRequest;
  /** Absent only in a dry run that ignores the ciphertext. */
  readonly ciphertext: Uint8Array | undefined;
  /** The header of a ciphertext of SYMMETRIC_DEFAULT. */
  readonly header: ParsedHeader | undefined;
  readonly arn: string;
  readonly account: AccountId;
  readonly key: StoredKey | undefined;
  /** The key that the request names, when it names one. */
  readonly named:
    | { readonly key: StoredKey | undefined; readonly arn: string; readonly alias?: string }
    | undefined;
}

/**
 * Finds the key for a ciphertext, before authorization. The header of a symmetric ciphertext selects it;
 * otherwise KeyId is required. If a migration has registered ("adopted") the ciphertext of another KMS, it is
 * exchanged for its local replacement (model/migration/adopted.ts). Rejects with InvalidCiphertextException
 * if the header is malformed.
 */
export async function findCiphertextSource(
  request: SourceRequest,
  call: KmsCall,
  kms: Kms,
): Promise<CiphertextSource> {
  const ciphertext = ciphertextToUse(request);
  if (ciphertext === undefined) {
    const member = call.operation === 'ReEncrypt' ? 'SourceKeyId' : 'KeyId';
    if (request.KeyId === undefined) throw validationError(`${member} is required with IGNORE_CIPHERTEXT.`);
    const named = await findNamed(request.KeyId, call, kms);
    return { request, ciphertext, header: undefined, named, ...named };
  }
  if (!isSymmetric(request)) {
    // Ciphertexts of other algorithms name no key.
    if (request.KeyId === undefined) throw validationError('KeyId must not be null');
    const named = await findNamed(request.KeyId, call, kms);
    return { request, ciphertext, header: undefined, named, ...named };
  }
  const named = request.KeyId === undefined ? undefined : await findCompared(request.KeyId, call, kms);
  const own = await readHeader(ciphertext, call, kms);
  if (own?.key !== undefined && hasMaterialOf(own.key.value, own.header)) return { request, named, ...own };
  // Look for an adopted ciphertext even if the header is valid: a ciphertext from another Lockholm server has
  // a valid header, which can even name a key here.
  const adopted = await findAdopted(kms.rows, named?.account ?? call.account, hashCiphertext(ciphertext));
  const found = adopted ? await readHeader(Buffer.from(adopted.ciphertext, 'base64'), call, kms) : own;
  if (found === undefined) throw invalidCiphertext();
  return { request, named, ...found };
}

/** Returns the key that a ciphertext names, or undefined if its header is malformed. */
async function readHeader(ciphertext: Uint8Array, call: KmsCall, kms: Kms) {
  const header = parseHeader(ciphertext);
  if (header === undefined) return undefined;
  const account = assertDefined(parseAccountId(header.account), 'account id');
  const id = assertDefined(parseKeyId(header.keyId), 'key id');
  const accountRegion = { account, region: call.region };
  // This reads only the key's row. Its material is not used until the call is authorized.
  const key = await kms.keys.get(accountRegion, id);
  return { ciphertext, header, arn: keyArn(accountRegion, id), account, key };
}

const isSymmetric = ({ EncryptionAlgorithm: algorithm }: SourceRequest): boolean =>
  algorithm === undefined || algorithm === 'SYMMETRIC_DEFAULT';

/**
 * Resolves a KeyId that is only compared with the ciphertext's key. An invalid or unknown id counts as a
 * mismatch.
 */
async function findCompared(keyId: string, call: KmsCall, kms: Kms) {
  try {
    return await findNamed(keyId, call, kms);
  } catch (error) {
    if (error instanceof ServiceError && error.fault === 'client')
      return { key: undefined, arn: '', account: call.account };
    throw error;
  }
}

async function findNamed(keyId: string, call: KmsCall, kms: Kms) {
  const name = parseKeyName(keyId, call, 'any');
  const { account } = name.accountRegion;
  const key = await kms.keys.find(name);
  // Do not reveal whether another account has the key: authorization refuses the call.
  if (key === undefined && account !== call.account) return { key, arn: name.arn, account };
  if (key === undefined) throw keyNotFound(name);
  return { key, arn: arnOf(key.value), account, ...(name.kind === 'alias' && { alias: name.alias }) };
}

/**
 * Returns the ciphertext, or undefined with IGNORE_CIPHERTEXT. That modifier checks only the permission, and
 * requires DryRun.
 */
function ciphertextToUse(request: SourceRequest): Uint8Array | undefined {
  const ignore = request.DryRunModifiers?.includes('IGNORE_CIPHERTEXT') ?? false;
  if (ignore && request.DryRun !== true)
    throw validationError('DryRunModifiers can be specified only when DryRun is set.');
  if (ignore) return undefined;
  if (request.CiphertextBlob === undefined)
    throw validationError(
      "1 validation error detected: Value null at 'ciphertextBlob' failed to satisfy constraint: Member must not be null",
    );
  return request.CiphertextBlob;
}

/** The phrase that replaces the ARN of a ciphertext's key in an AccessDenied message. */
const UNNAMED_SOURCE = 'the resource associated with this ciphertext';

/**
 * Returns the permission check (target) for the ciphertext's key. A denial does not reveal the key's ARN or
 * whether it exists.
 */
export const sourceTarget = ({ arn, account, key, named }: CiphertextSource, action: string): KeyTarget => ({
  action,
  resource: arn,
  account,
  ...(key !== undefined && { policy: key.value.policy }),
  policyIsRequired: true,
  unnamed: UNNAMED_SOURCE,
  // An alias of another key must not satisfy a condition for this one.
  subject: { key: key?.value, alias: named?.arn === arn ? named.alias : undefined },
});

/**
 * Returns the ciphertext's key. Throws if it is missing, differs from the requested key, or cannot decrypt
 * now.
 */
export function requireUsableKey(
  source: CiphertextSource,
  operation: 'Decrypt' | 'ReEncryptFrom',
  call: KmsCall,
): KeyRecord {
  const stored = source.key;
  // The key was destroyed, is in another Region, or never existed.
  if (stored === undefined)
    throw source.header === undefined
      ? keyDoesNotExist(source.arn)
      : deniedOrMissing(call.caller.arn, `kms:${operation}`, UNNAMED_SOURCE);
  const key = stored.value;
  if (source.named !== undefined && source.named.arn !== arnOf(key)) throw incorrectKey();
  const rule = { action: `kms:${operation}`, usage: 'ENCRYPT_DECRYPT', state: 'enabled' } as const;
  requireKey(stored, rule, source.request.EncryptionAlgorithm ?? 'SYMMETRIC_DEFAULT', call);
  return key;
}

/** The backend for each scheme number in a ciphertext header. */
const holders: Readonly<Record<number, MaterialHandle['backend']>> = {
  [SCHEME_ENGINE]: 'engine',
  [SCHEME_HSM]: 'hsm',
  [SCHEME_EXTERNAL]: 'external',
};

/**
 * Returns the material that decrypts the ciphertext. Rejects with InvalidCiphertextException if the header
 * names unknown material or the wrong scheme.
 */
export async function requireMaterial(
  source: CiphertextSource,
  key: KeyRecord,
  kms: Kms,
): Promise<MaterialHandle> {
  const { header } = source;
  if (!isSymmetric(source.request)) return kms.materials.current(key);
  const material = header && (await kms.materials.find(key, header.materialId));
  if (material === undefined || material.backend !== holders[header?.scheme ?? 0]) throw invalidCiphertext();
  return material;
}
