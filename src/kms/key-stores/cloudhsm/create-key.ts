/**
 * Creates the material of a KMS key in the HSMs: an AES-256 key that is never extractable. It is owned by
 * `kmsuser`, the HSM user that a CloudHSM key store logs in as. Its label is the id of the KMS key.
 */
import { createHash } from 'node:crypto';
import type { KeyId } from '@lockholm/base/ids';
import type { ReplyOf } from '@lockholm/keys/hsm/client';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { type KeyUsage, keyOrigins, keyUsages } from '@lockholm/keys/hsm/protocol/values';
import { storeInvalidState } from '../../errors.ts';
import type { NewHsmMaterial } from '../../model/backend.ts';
import { type KeyStoreRecord, KMS_USER } from '../../model/cloudhsm-key-store.ts';
import { tooFewHsms } from '../preconditions.ts';
import type { Connections } from './connections.ts';
import { deleteLeftovers } from './erase-key.ts';
import { storeBusy } from './failures.ts';
import type { Login } from './login.ts';

type HsmKey = ReplyOf<'generateKey'>['key'];

const USAGE = keyUsages.indexOf('kms' satisfies KeyUsage);

/**
 * Generates the key, and checks that the HSM reports it as never extractable. HSM errors become KMS errors.
 *
 * A retry never reuses the key of an earlier attempt, because only a successful reply proves that every HSM
 * of the cluster has the key.
 */
export async function createHsmKey(
  store: KeyStoreRecord,
  keyId: KeyId,
  connections: Connections,
  { isIdChosen } = { isIdChosen: false },
): Promise<NewHsmMaterial> {
  try {
    const pool = await connections.pool(store);
    let begun = false;
    const key = await pool.run(async (login) => {
      // On a retry, delete the key that the earlier try may have generated. Skip this if the caller chose the
      // id, because a concurrent call may have chosen the same id, and its key has the same label.
      if (begun && !isIdChosen) await deleteLeftovers(login.connection, keyId);
      begun = true;
      return generate(login, keyId);
    });
    requireNeverExtractable(key);
    const { handle, lineage } = key;
    return { materialId: hsmMaterialId(keyId, lineage), handle, lineage };
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    if (error.code === 'members-down') throw tooFewHsms(store.clusterId);
    if (error.code === 'busy') throw storeBusy(error);
    throw storeInvalidState(`Custom key store ${store.id} cannot create a key: ${error.message}.`);
  }
}

async function generate({ connection }: Login, label: KeyId): Promise<HsmKey> {
  return (await connection.call('generateKey', { label, usage: USAGE, extractable: false })).key;
}

function requireNeverExtractable({ neverExtractable, owner, origin, usage }: HsmKey): void {
  if (!neverExtractable || owner !== KMS_USER || keyOrigins[origin] !== 'generated' || usage !== USAGE)
    throw new Error('an HSM created a key that does not match the request');
}

/**
 * Derives the material id from the key id and the lineage, the identifier that all copies of an HSM key
 * share. It does not depend on the key bytes, which never leave the HSMs.
 */
export const hsmMaterialId = (keyId: string, lineage: string): string =>
  createHash('sha256').update(`lockholm/hsm-material/1\0${keyId}\0${lineage}`).digest('hex');
