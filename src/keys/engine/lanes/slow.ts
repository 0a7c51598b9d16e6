/**
 * The request handlers of the slow lane, one of the two engine processes that hold key material. This lane
 * uses key pairs and generates keys and secrets. Only it changes the domain state, which has the server's
 * internal keys. protocol/messages.ts documents the requests.
 *
 * To *seal* a secret here is to encrypt it into a token, the form in which the server stores it
 * (../tokens.ts). A token's *binding* states what the secret belongs to.
 */
import { createPrivateKey } from 'node:crypto';
import { GCM_NONCE_SIZE } from '@lockholm/base/crypto/gcm';
import { randomBytes } from '@lockholm/base/crypto/random';
import { digestFallback } from '../../algorithms/digests.ts';
import { generateAccessKeySecret } from '../algorithms/access-key/generate.ts';
import { requireAccessKey } from '../algorithms/access-key/rule.ts';
import { fitChosenMaterial } from '../algorithms/chosen-material.ts';
import { dataKeyPairUses } from '../algorithms/data-key-pair.ts';
import { eccUses } from '../algorithms/ecc/use.ts';
import { families } from '../algorithms/families.ts';
import { generateImportKey, publicKeyHash } from '../algorithms/import-key/generate.ts';
import { importKeyRule, requireSameKey } from '../algorithms/import-key/rule.ts';
import { newMaterialSpec } from '../algorithms/key-material.ts';
import { mlKemUses } from '../algorithms/ml-kem/use.ts';
import { rsaUses } from '../algorithms/rsa/use.ts';
import { requireS3Root, S3_ROOT_SIZE } from '../algorithms/s3-root/rule.ts';
import { signatureUses } from '../algorithms/signatures.ts';
import { generatePassword } from '../algorithms/store-credential/generate.ts';
import { requirePassword, requireStoreCredential } from '../algorithms/store-credential/rule.ts';
import { SymmetricCipher } from '../algorithms/symmetric/cipher.ts';
import type { Domain } from '../domain.ts';
import type { DomainState } from '../domain-state.ts';
import type { Handlers } from '../handlers.ts';
import { logKeyUses } from '../log-key.ts';
import { fingerprint, materialIdIn } from '../material-ids.ts';
import { OpenedTokens, type OpenToken } from '../opened-tokens.ts';
import { type Binding, encodeBinding, type TokenKind } from '../protocol/binding.ts';
import { EngineError, type MessagesOf, type RequestOf } from '../protocol/messages.ts';
import { openToken, readBinding, sealToken } from '../tokens.ts';

/**
 * Sends a domain state to the other engine. Resolves when that engine has it, or at once if it is not
 * connected.
 */
export type PushDomain = (blob: Buffer) => Promise<void>;

/** Returns the handlers of the slow lane. `push` sends each newly loaded domain state to the fast lane. */
export function slowLane(
  domain: Domain,
  push: PushDomain,
  opened: OpenedTokens = new OpenedTokens(),
): Handlers<MessagesOf<'slow'>> {
  const open: OpenToken = ({ token, binding }) => opened.open(domain.state, token, binding);
  const cipher = new SymmetricCipher();
  const seal = (kind: TokenKind, binding: Uint8Array, secret: Buffer): Buffer =>
    sealToken(domain.state.current, kind, binding, secret, randomBytes(GCM_NONCE_SIZE));
  /**
   * Throws `sealed` if no domain state is loaded. Handlers call it early, before the request is validated.
   */
  const needState = (): DomainState => domain.state;
  /** Seals the material into a token, computes its id and fingerprint, and erases it. */
  const sealMaterial = (binding: Binding, material: Buffer) => {
    const id = materialIdIn(domain.state, binding.keyId, material);
    const print = fingerprint(domain.state.fingerprintKey, binding.account, material);
    const token = seal(binding.kind, encodeBinding({ ...binding, materialId: id }), material);
    material.fill(0);
    return { token, materialId: id, fingerprint: print };
  };
  /** Seals the password into a token and erases it. */
  const sealPassword = (binding: Uint8Array, password: Buffer) => {
    const token = seal('store-credential', binding, password);
    password.fill(0);
    return { token };
  };
  return {
    ...signatureUses(open),
    ...rsaUses(open, cipher),
    ...eccUses(open),
    ...mlKemUses(open),
    ...dataKeyPairUses(open, cipher),
    ...logKeyUses(domain),
    createDomain: ({ dev }) => domain.proposeFirst(dev),
    async loadDomain({ blob }) {
      const loaded = domain.examine(blob);
      // Update the fast lane first, so that it has the new domain key before this lane creates tokens under
      // it.
      await push(loaded.blob);
      domain.apply(loaded);
      return { epoch: domain.epoch };
    },
    rotateDomainKey: ({ minimumEpoch }) => domain.proposeRotation(minimumEpoch),
    retireDomainKeys: () => domain.proposeRetirement(),
    revokeSessions: () => domain.proposeSessionRevocation(),
    sealRules: ({ serial }) => domain.proposeRulesSerial(serial),
    beginSealRotation: ({ generation }) => domain.proposeSealRotation(generation),
    retireRowKey: () => domain.proposeRowKeyRetirement(),
    describeDomain() {
      const { epoch, keys, current, isDev, rulesSerial = 0, sealGeneration = 1, formerRowKey } = domain.state;
      const domainKeys = [...keys.values()].map(({ id, created }) => ({ id, created }));
      const sessionKeys = domain.state.sessionKeys.map(({ id, created }) => ({ id, created }));
      return {
        epoch,
        domainKeys,
        currentDomainKey: current.id,
        sessionKeys,
        dev: isDev,
        rulesSerial,
        sealGeneration,
        hasFormerRowKey: formerRowKey !== undefined,
        hasRowLog: domain.state.hasRowLog === true,
        digestFallback: digestFallback(),
      };
    },
    async createMaterial(request) {
      needState();
      const binding = readBinding(request.binding);
      const spec = newMaterialSpec(binding, 'AWS_KMS');
      return sealMaterial(binding, await families[spec.family].generate(spec));
    },
    sealChosenMaterial(request) {
      if (!domain.state.isDev) throw new EngineError('refused', 'material can be chosen only with --dev');
      const binding = readBinding(request.binding);
      const material = fitChosenMaterial(Buffer.from(request.material), newMaterialSpec(binding, 'AWS_KMS'));
      if (material === undefined)
        throw new EngineError('incorrect-material', 'the material is not a key of this spec');
      return sealMaterial(binding, material);
    },
    createAccessKey(request) {
      const binding = readBinding(request.binding);
      requireAccessKey(binding);
      const secret = generateAccessKeySecret(binding.usage);
      const token = seal(binding.kind, request.binding, secret);
      const text = secret.toString('ascii');
      secret.fill(0);
      return { token, secret: text };
    },
    createStoreCredential(request) {
      requireStoreCredential(readBinding(request.binding));
      return sealPassword(request.binding, generatePassword());
    },
    sealStoreCredential(request) {
      requireStoreCredential(readBinding(request.binding));
      requirePassword(readBinding(request.binding), request.password);
      return sealPassword(request.binding, Buffer.from(request.password, 'ascii'));
    },
    openStoreCredential(request) {
      requireStoreCredential(readBinding(request.binding));
      const secret = openToken(domain.state.keys, 'store-credential', request.binding, request.token);
      const password = secret.toString('ascii');
      secret.fill(0);
      return { password };
    },
    async createImportKey(request) {
      needState();
      const binding = readBinding(request.binding);
      const { modulusLength } = importKeyRule(binding);
      if (binding.materialId !== '') throw new EngineError('refused', 'a new import key has no hash yet');
      const { publicKey, privateKey } = await generateImportKey(modulusLength);
      const hash = publicKeyHash(publicKey);
      const token = seal(binding.kind, encodeBinding({ ...binding, materialId: hash }), privateKey);
      privateKey.fill(0);
      return { token, publicKey, publicKeyHash: hash };
    },
    importMaterial(request) {
      needState();
      const binding = readBinding(request.binding);
      const spec = newMaterialSpec(binding, 'EXTERNAL');
      const found = unwrapMaterial(domain, request, binding);
      const material = families[spec.family].import?.(found, spec);
      if (material !== found) found.fill(0);
      if (material === undefined) throw eraseAndRefuse(found, 'the material is not a key of this spec');
      const id = materialIdIn(domain.state, binding.keyId, material);
      // A reimport (`existing`) must supply material that the key has had, and any other import must not.
      if (request.known.includes(id) !== request.existing)
        throw eraseAndRefuse(material, 'the material is not the one expected');
      return sealMaterial(binding, material);
    },
    forgetAll() {
      opened.clear();
      return {};
    },
    forget({ token }) {
      opened.forget(token);
      return {};
    },
    createS3Root(request) {
      const binding = readBinding(request.binding);
      requireS3Root(binding);
      const root = randomBytes(S3_ROOT_SIZE);
      const token = seal(binding.kind, request.binding, root);
      root.fill(0);
      return { token };
    },
    rewrapTokens({ tokens }) {
      const { keys } = domain.state;
      return {
        tokens: tokens.map(({ binding, token }) => {
          const { kind } = readBinding(binding);
          const secret = openToken(keys, kind, binding, token);
          const fresh = seal(kind, binding, secret);
          secret.fill(0);
          return fresh;
        }),
      };
    },
  };
}

/** Unwraps the request's material with its import key. The caller validates and erases the result. */
function unwrapMaterial(domain: Domain, request: RequestOf<'importMaterial'>, material: Binding): Buffer {
  const binding = readBinding(request.importBinding);
  const { unwrap } = importKeyRule(binding);
  requireSameKey(binding, material);
  const der = openToken(domain.state.keys, 'import-key', request.importBinding, request.importToken);
  const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  der.fill(0);
  const found = unwrap(key, request.wrapped);
  if (found === undefined) throw new EngineError('invalid-ciphertext', 'the material does not unwrap');
  return found;
}

/** Erases rejected material, and returns the error to throw. */
function eraseAndRefuse(material: Buffer, why: string): EngineError {
  material.fill(0);
  return new EngineError('incorrect-material', why);
}
