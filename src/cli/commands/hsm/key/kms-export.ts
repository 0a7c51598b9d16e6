/**
 * Performs `lockholm hsm key export-to-kms`: creates a KMS key for imported material, wraps the HSM key under
 * KMS's public wrapping key, and imports it. Progress is saved, so an interrupted export resumes.
 */

import { hash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import type { KeySpec, KeyUsageType } from '@lockholm/base/aws/shapes/kms';
import { messageOf } from '@lockholm/base/errors';
import { wrapMechanisms } from '@lockholm/keys/hsm/protocol/values';
import { ApiClient } from '../../../client/api-client.ts';
import {
  importMaterial,
  importParameters,
  requireAuthenticServer,
  WRAPPING,
} from '../../../client/key-material.ts';
import { createNamedKey, type Key } from '../../../client/named-key.ts';
import { callOperator } from '../../../client/operator-client.ts';
import { showStep } from '../../../client/task.ts';
import { localClusters } from '../../../hsm-client/cluster-profile.ts';
import { type HsmSession, withUserSession } from '../../../hsm-client/login.ts';
import { readState, statePath, writeState } from '../../../installation/user-state.ts';
import { Failure } from '../../../terminal/failure.ts';
import { printNotice } from '../../../terminal/output.ts';
import { recordChange } from '../../../terminal/partial-changes.ts';
import { finishTask } from '../../custody/task-result.ts';
import { type KeyInfo, keyReference } from './describe.ts';
import type { ExportOptions } from './export-options.ts';
import { findOne, hasAttribute } from './key-filter.ts';

/** KMS's parameters for one import. Bytes are in base64, and `validTo` is in ms since the epoch. */
interface ImportParameters {
  readonly publicKey: string;
  readonly token: string;
  readonly validTo: number;
}

/** The wrapped key and the HSM's signed receipt of the export, in base64. */
interface WrappedKey {
  readonly wrapped: string;
  readonly receipt: string;
}

/** What an earlier run has saved. */
type Progress = ImportParameters | (ImportParameters & WrappedKey);

/**
 * An import token from KMS is replaced if it expires within this time, unless the key is already wrapped for
 * it.
 */
const TOKEN_MARGIN_MS = 10 * 60_000;

export async function exportToKms(alias: string, options: ExportOptions): Promise<void> {
  const api = await ApiClient.open(options);
  requireAuthenticServer(api);
  const result = await withUserSession(options, async (hsm) => {
    const found = await findOne(hsm.connection, options.filter, 'key', hasAttribute('extractable'));
    const { handle, extractable, owner } = found;
    const kind = kmsKindOf(found, options.keyUsage);
    if (!extractable) throw new Failure('A key created without --extractable cannot be exported.');
    if (found.attributes['wrap-with-trusted'])
      throw new Failure('This key leaves only under a trusted key, so it cannot be exported in one step.');
    if (owner !== hsm.user) throw new Failure(`Only ${owner}, the owner of the key, can export it.`);
    const created = await createNamedKey(api, {
      alias,
      request: {
        Origin: 'EXTERNAL',
        ...kind,
        Description: `Exported from the HSM key ${keyReference(handle)}`,
      },
      complete: (key) => transfer(api, hsm, handle, key, options.data),
    });
    return { ...created, clusterId: hsm.connection.peer.clusterId };
  });
  await finishTask(options, result);
}

/** The key specs of KMS, by the curve, or by the type and size of the key. */
const keySpecs: Readonly<Record<string, KeySpec>> = {
  'aes 32': 'SYMMETRIC_DEFAULT',
  'generic-secret 28': 'HMAC_224',
  'generic-secret 32': 'HMAC_256',
  'generic-secret 48': 'HMAC_384',
  'generic-secret 64': 'HMAC_512',
  'rsa 2048': 'RSA_2048',
  'rsa 3072': 'RSA_3072',
  'rsa 4096': 'RSA_4096',
  secp256r1: 'ECC_NIST_P256',
  secp384r1: 'ECC_NIST_P384',
  secp521r1: 'ECC_NIST_P521',
  secp256k1: 'ECC_SECG_P256K1',
  ed25519: 'ECC_NIST_EDWARDS25519',
};

/** Returns the KMS key spec and usage for an HSM key. Throws a Failure if KMS cannot import such a key. */
function kmsKindOf(
  { attributes }: KeyInfo,
  chosen: KeyUsageType | undefined,
): { KeySpec: KeySpec; KeyUsage: KeyUsageType } {
  const type = attributes['key-type'];
  const KeySpec =
    keySpecs[
      String(
        attributes.curve ?? `${type} ${attributes['modulus-size-bits'] ?? attributes['key-length-bytes']}`,
      )
    ];
  if (KeySpec === undefined || attributes.class === 'public-key')
    throw new Failure(
      `KMS imports only secret and private keys of these specs: ${Object.values(keySpecs).join(', ')}`,
    );
  if (type === 'aes') return { KeySpec, KeyUsage: chosen ?? 'ENCRYPT_DECRYPT' };
  if (type === 'generic-secret') return { KeySpec, KeyUsage: chosen ?? 'GENERATE_VERIFY_MAC' };
  return {
    KeySpec,
    KeyUsage:
      chosen ?? (attributes.sign ? 'SIGN_VERIFY' : type === 'rsa' ? 'ENCRYPT_DECRYPT' : 'KEY_AGREEMENT'),
  };
}

/**
 * Exports the key and imports it into KMS. A retry imports the saved bytes instead of exporting again,
 * because a second export would have no matching import. The custody report would count that export as a copy
 * of the key with an unknown holder.
 */
async function transfer(
  api: ApiClient,
  hsm: HsmSession,
  handle: string,
  key: Key,
  data: string,
): Promise<void> {
  const file = statePath('tasks', `export-${hash('sha256', key.KeyId)}.json`);
  if (key.KeyState === 'PendingImport') {
    const progress = await resumeOrStart(api, key, file);
    const { wrapped, receipt } = 'wrapped' in progress ? progress : await wrap(hsm, handle, progress, file);
    recordChange(
      `The HSM key ${keyReference(handle)}`,
      'has been exported, wrapped for KMS. Run the command again to finish its import.',
    );
    await submitReceipt(data, hsm, key, receipt);
    await importMaterial(api, key, Buffer.from(progress.token, 'base64'), Buffer.from(wrapped, 'base64'));
  } else printNotice('The KMS key already has material, so nothing was exported or compared with it.');
  await rm(file, { force: true });
}

/**
 * Returns the saved progress, or requests and saves new import parameters. If the HSM's administrators must
 * approve the export, they approve one specific wrapping key, so a repeated command must use the same
 * parameters.
 */
async function resumeOrStart(api: ApiClient, key: Key, file: string): Promise<Progress> {
  const saved = await readState<Progress>(file);
  if (saved && saved.validTo > Date.now() + ('wrapped' in saved ? 0 : TOKEN_MARGIN_MS)) return saved;
  const { publicKey, token, validTo } = await importParameters(api, key);
  const parameters = { publicKey: base64(publicKey), token: base64(token), validTo };
  await writeState(file, parameters);
  return parameters;
}

async function wrap(
  { connection }: HsmSession,
  handle: string,
  parameters: ImportParameters,
  file: string,
): Promise<WrappedKey> {
  const publicKey = Buffer.from(parameters.publicKey, 'base64');
  showStep(`Wrapping the key in the HSM, for KMS's public key ${hash('sha256', publicKey)}`);
  const { key: wrappingKey } = await connection.call('importPublicKey', {
    label: 'export-to-kms',
    publicKey,
  });
  try {
    const made = await connection.call('wrapKey', {
      handle,
      wrappingHandle: wrappingKey.handle,
      mechanism: wrapMechanisms.indexOf(WRAPPING),
    });
    const result = { wrapped: base64(made.wrapped), receipt: base64(made.receipt) };
    await writeState(file, { ...parameters, ...result });
    return result;
  } finally {
    // Ignore a failure here. A leftover public key is harmless, and this error must not hide an error of the
    // export.
    await connection.call('deleteKey', { handle: wrappingKey.handle }).catch(() => undefined);
  }
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

/**
 * Sends the HSM's signed receipt of the export to the server, if this user is the operator. Otherwise the
 * server fetches the receipt from the HSMs later.
 */
async function submitReceipt(
  data: string,
  { connection }: HsmSession,
  key: Key,
  Receipt: string,
): Promise<void> {
  if (!(await localClusters(data)).some(({ ClusterId }) => ClusterId === connection.peer.clusterId)) return;
  await callOperator(data, 'AddExportReceipt', { Receipt, AccountId: key.AWSAccountId }).catch(
    (error: unknown) => printNotice(`The receipt was not recorded: ${messageOf(error)}`),
  );
}
