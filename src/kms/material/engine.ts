/**
 * The KMS backend for keys of origin AWS_KMS and EXTERNAL. It forwards each operation to the engine, the
 * separate process that performs the cryptography. Key material is stored as tokens: encrypted blobs that
 * only the engine can decrypt.
 */
import { PARTITION } from '@lockholm/base/ids';
import { type Binding, encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type {
  DecryptionRequest,
  EncryptionRequest,
  KeyBackend,
  MaterialGenerator,
  TokenMaterial,
} from '../model/backend.ts';
import type { KeyRecord } from '../model/key.ts';

/**
 * Returns the binding of key material: the attributes that its token is tied to. The binding of a
 * multi-Region key has no Region, so that replicas can use the token.
 */
export function materialBinding(
  key: Pick<KeyRecord, 'id' | 'account' | 'region' | 'multiRegion' | 'keySpec' | 'usage' | 'origin'>,
  materialId: string,
): Binding {
  return {
    kind: 'key-material',
    partition: PARTITION,
    account: key.account,
    region: key.multiRegion ? '*' : key.region,
    keyId: key.id,
    materialId,
    keySpec: key.keySpec,
    usage: key.usage,
    origin: key.origin,
  };
}

/**
 * Creates the generator of key material. Its `create` works only for keys of origin AWS_KMS or
 * EXTERNAL_KEY_STORE.
 */
export const engineMaterialGenerator = (engine: Engine): MaterialGenerator => ({
  async create(key, chosen) {
    const binding = encodeBinding(materialBinding(key, ''));
    const made = await (chosen === undefined
      ? engine.call('createMaterial', { binding })
      : engine.call('sealChosenMaterial', { binding, material: chosen }));
    return { materialId: made.materialId, token: made.token, fingerprint: made.fingerprint };
  },
  async copy(materials) {
    const tokens = materials.map(({ binding, token }) => ({ binding, token }));
    return (await engine.call('rewrapTokens', { tokens })).tokens;
  },
  async publicKey(material) {
    if (material.backend !== 'engine') throw new TypeError('keys in custom key stores have no public key');
    const { binding, token } = material;
    return (await engine.call('publicKey', { binding, token })).publicKey;
  },
});

/** Creates the backend that forwards each use to the engine. */
export function engineBackend(engine: Engine): KeyBackend<TokenMaterial> {
  // The record of a use, for the audit log. Only HSMs count the uses of a key, so the counter is 0.
  const used = ({ keyArn, materialId }: TokenMaterial) => ({
    keyArn,
    materialId,
    session: 'engine',
    counter: 0,
  });
  return {
    async use(material, request) {
      const { binding, token } = material;
      // The compiler cannot correlate `request.use` with the other members of the union.
      const reply = await engine.call(request.use, { ...request, binding, token } as never);
      return { reply, use: used(material) };
    },
    async reEncrypt(source, decryption, destination, encryption) {
      const request = {
        sourceBinding: source.binding,
        sourceToken: source.token,
        ciphertext: decryption.ciphertext,
        sourceContext: contextOf(decryption),
        destinationBinding: destination.binding,
        destinationToken: destination.token,
        destinationContext: contextOf(encryption),
      };
      const symmetric = decryption.use === 'decrypt' && encryption.use === 'encrypt';
      const name = symmetric ? 'reEncrypt' : 'rsaReEncrypt';
      const algorithms = {
        sourceAlgorithm: algorithmOf(decryption),
        destinationAlgorithm: algorithmOf(encryption),
      };
      const reply = await engine.call(name, { ...request, ...algorithms });
      return {
        ciphertext: reply.ciphertext,
        uses: [used(source), used(destination)],
      };
    },
    async destroy({ binding, token }) {
      await engine.call('forget', { binding, token });
      return undefined;
    },
  };
}

const NO_CONTEXT = Buffer.alloc(0);
const contextOf = (request: DecryptionRequest | EncryptionRequest): Uint8Array =>
  'context' in request ? request.context : NO_CONTEXT;
const algorithmOf = (request: DecryptionRequest | EncryptionRequest): string =>
  'algorithm' in request ? request.algorithm : 'SYMMETRIC_DEFAULT';
