/**
 * The HSM's handlers for the cryptographic operations of PKCS #11: sign, verify, encrypt, decrypt, derive,
 * wrap and unwrap.
 */
import { createSecretKey, diffieHellman } from 'node:crypto';
import { CKD_NULL, CKK, CKO } from '../../pkcs11/constants.ts';
import { isStored } from '../keys/keys.ts';
import {
  attributeError,
  attributesOf,
  impose,
  nested,
  numberOf,
  parseTemplate,
} from '../objects/attributes.ts';
import { cipherFor } from '../objects/ciphers.ts';
import { MIN_SECRET_SIZE } from '../objects/generate.ts';
import { curveOf, importPkcs8, importPoint, isSecretSize } from '../objects/material.ts';
import { isReadable } from '../objects/object.ts';
import { requireParameter } from '../objects/parameters.ts';
import { type KeyFunction, newRecord, type Permitted, permit, requireImposed } from '../objects/rules.ts';
import { signerFor } from '../objects/signatures.ts';
import { attributeName, encodeAttribute } from '../protocol/attributes.ts';
import { HsmError } from '../protocol/errors.ts';
import type { Mechanism } from '../protocol/mechanisms.ts';
import { MAX_CIPHERTEXT, MAX_PLAINTEXT } from '../protocol/messages.ts';
import type { Session } from '../users/sessions.ts';
import type { Hsm, Operations } from './operation.ts';
import { addObjects, newObject, unwrap, wrap } from './transfers.ts';

type Names =
  | 'checkOperation'
  | 'sign'
  | 'verify'
  | 'encryptData'
  | 'decryptData'
  | 'deriveKey'
  | 'wrapObject'
  | 'unwrapObject';
interface KeyUse {
  readonly handle: string;
  readonly mechanism: Mechanism;
}

/** Returns the handlers. Uses of stored keys are counted instead of audited individually. */
export function mechanismOperations(parts: Hsm): Operations<Names> {
  const { hsm, keys } = parts;

  const use = ({ handle, mechanism }: KeyUse, session: Session, name: KeyFunction): Permitted => {
    const object = keys.visible(handle, session);
    const permitted = permit(object, name, mechanism);
    if (isStored(object)) hsm.uses.count(handle);
    return permitted;
  };

  return {
    checkOperation({ handle, mechanism, function: type }, session) {
      const name = attributeName(type);
      if (name !== 'SIGN' && name !== 'VERIFY' && name !== 'ENCRYPT' && name !== 'DECRYPT')
        throw new HsmError('refused', 'no such function');
      const permitted = permit(keys.visible(handle, session), name, mechanism);
      const { size = 0 } =
        name === 'SIGN' || name === 'VERIFY'
          ? signerFor(permitted, mechanism)
          : cipherFor(permitted, mechanism, name);
      return { size };
    },

    sign: (request, session) => ({
      signature: signerFor(use(request, session, 'SIGN'), request.mechanism).sign(request),
    }),

    verify(request, session) {
      const signer = signerFor(use(request, session, 'VERIFY'), request.mechanism);
      if (request.signature.length !== signer.size)
        throw new HsmError('signature-length', `a signature has ${signer.size} bytes`);
      if (!signer.verify(request, request.signature))
        throw new HsmError('invalid-signature', 'the signature is invalid');
      return {};
    },

    encryptData(request, session) {
      const { mechanism, plaintext } = request;
      const cipher = cipherFor(use(request, session, 'ENCRYPT'), mechanism, 'ENCRYPT');
      if (plaintext.length > MAX_PLAINTEXT || !cipher.canEncrypt(plaintext.length))
        throw new HsmError('data-length', 'the plaintext has the wrong length for this mechanism');
      return { ciphertext: cipher.encrypt(plaintext) };
    },

    decryptData(request, session) {
      const { mechanism, ciphertext } = request;
      const cipher = cipherFor(use(request, session, 'DECRYPT'), mechanism, 'DECRYPT');
      if (ciphertext.length > MAX_CIPHERTEXT || !cipher.canDecrypt(ciphertext.length))
        throw new HsmError('ciphertext-length', 'the ciphertext has the wrong length for this mechanism');
      const plaintext = cipher.decrypt(ciphertext);
      if (plaintext === undefined)
        throw new HsmError('invalid-ciphertext', 'the ciphertext does not decrypt');
      return { plaintext };
    },

    async deriveKey(request, session) {
      const given = parseTemplate(request.template);
      const secret = agree(use(request, session, 'DERIVE'), request.mechanism);
      try {
        const parent = keys.visible(request.handle, session);
        impose(given, nested(parent.attributes, 'DERIVE_TEMPLATE'));
        if (!given.has('KEY_TYPE')) given.set('KEY_TYPE', encodeAttribute(CKK.GENERIC_SECRET));
        const size = (given.has('VALUE_LEN') && numberOf(given, 'VALUE_LEN')) || secret.length;
        // Refuse short keys that the user may not read. By deriving keys of 1, 2, 3 and more bytes, a user
        // could guess the shared secret byte by byte.
        const isGuessable = size < MIN_SECRET_SIZE && !isReadable(given);
        if (size > secret.length || isGuessable || !isSecretSize(numberOf(given, 'KEY_TYPE'), size))
          throw attributeError(
            'template-inconsistent',
            'VALUE_LEN',
            'does not fit the secret or the type of the key',
          );
        given.delete('VALUE_LEN');
        // PKCS #11 v3.1, section 6.3.17: truncation removes bytes from the leading end.
        const material = createSecretKey(secret.subarray(-size));
        const object = newObject(newRecord({ owner: session.user, origin: 'derived', material, given }));
        requireImposed(object, nested(parent.attributes, 'DERIVE_TEMPLATE'));
        await addObjects(parts, session, 'DERIVE_KEY', [object]);
        return { handle: object.handle };
      } finally {
        secret.fill(0);
      }
    },

    wrapObject: ({ handle, wrappingHandle, mechanism }, session) =>
      wrap(parts, session, handle, wrappingHandle, mechanism),

    async unwrapObject({ wrappingHandle, mechanism, wrapped, template }, session) {
      const wrapping = keys.visible(wrappingHandle, session);
      const given = parseTemplate(template);
      impose(given, nested(wrapping.attributes, 'UNWRAP_TEMPLATE'));
      if (keys.wasEverTrusted(wrapping)) impose(given, attributesOf({ WRAP_WITH_TRUSTED: true }));
      const objectClass = numberOf(given, 'CLASS');
      const keyType = numberOf(given, 'KEY_TYPE');
      const material = unwrap(wrapping, mechanism, wrapped, (bytes) => {
        if (objectClass === CKO.PRIVATE_KEY) return importPkcs8(keyType, bytes);
        return isSecretSize(keyType, bytes.length) ? createSecretKey(bytes) : undefined;
      });
      const object = newObject(newRecord({ owner: session.user, origin: 'unwrapped', material, given }));
      requireImposed(object, nested(wrapping.attributes, 'UNWRAP_TEMPLATE'));
      await addObjects(parts, session, 'UNWRAP_KEY', [object]);
      return { handle: object.handle };
    },
  };
}

/**
 * Computes an ECDH shared secret (SP 800-56A, section 5.7.1.2). The caller erases the result. Throws
 * `mechanism-parameter`.
 */
function agree({ key }: Permitted, { kdf, publicData = new Uint8Array() }: Mechanism): Buffer {
  requireParameter(kdf === CKD_NULL, 'the only key derivation function is CKD_NULL');
  const publicKey = importPoint(curveOf(key), publicData);
  requireParameter(publicKey !== undefined, 'the public key is not a point on the curve of the key');
  return diffieHellman({ privateKey: key, publicKey });
}
