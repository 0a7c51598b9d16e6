/**
 * Implements the import of key material (BYOK) with the engine. The engine is the separate process that
 * performs the cryptography, and the only one that can use the private import keys.
 */
import { PARTITION } from '@lockholm/base/ids';
import { type Binding, encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { ImportBackend, Wrapping } from '../model/backend.ts';
import type { KeyRecord } from '../model/key.ts';
import { materialBinding } from './engine.ts';

/**
 * Returns the attributes (the binding) to which the encrypted form of a private import key is tied: its KMS
 * key, its wrapping parameters and its own public key.
 */
export const importKeyBinding = (
  key: Pick<KeyRecord, 'id' | 'account' | 'region' | 'multiRegion'>,
  wrapping: Wrapping,
  publicKeyHash: string,
): Binding => ({
  kind: 'import-key',
  partition: PARTITION,
  account: key.account,
  region: key.multiRegion ? '*' : key.region,
  keyId: key.id,
  materialId: publicKeyHash,
  keySpec: wrapping.keySpec,
  usage: wrapping.algorithm,
  origin: 'EXTERNAL',
});

/**
 * The import token, which GetParametersForImport gives to the client, is authenticated as if it were a
 * database row of this table. No real table has this name, so its MAC cannot pass as the MAC of a row.
 */
const TOKEN_TABLE = 'import-token';
const tokenRow = (id: string, content: Uint8Array) => ({ table: TOKEN_TABLE, id, version: 1, content });

/**
 * Creates the import backend. It authenticates import tokens with the MAC that the engine uses for database
 * rows.
 */
export function engineImports(engine: Engine): ImportBackend {
  return {
    async createKey(key, wrapping) {
      const binding = encodeBinding(importKeyBinding(key, wrapping, ''));
      return { ...wrapping, ...(await engine.call('createImportKey', { binding })) };
    },
    async importMaterial(key, { publicKeyHash, token, ...wrapping }, wrapped, expected) {
      return engine.call('importMaterial', {
        binding: encodeBinding(materialBinding(key, '')),
        importBinding: encodeBinding(importKeyBinding(key, wrapping, publicKeyHash)),
        importToken: token,
        wrapped,
        ...expected,
      });
    },
    async authenticate(name, content) {
      const { macs } = await engine.call('authenticateRows', { rows: [tokenRow(name, content)] });
      const [mac] = macs;
      if (mac === undefined) throw new Error('the engine gave no MAC for an import token');
      return mac;
    },
    async isAuthentic(name, content, mac) {
      const { valid } = await engine.call('verifyRows', { rows: [{ ...tokenRow(name, content), mac }] });
      return valid[0] === true;
    },
  };
}
