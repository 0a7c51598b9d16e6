/** Generates secret keys and key pairs from the attributes of a PKCS #11 template. */
import { generateKeyPair, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { promisify } from 'node:util';
import { MAX_EXPONENT } from '../../algorithms/private-key.ts';
import { CKK } from '../../pkcs11/constants.ts';
import { newAesKey } from '../aes-key.ts';
import { HsmError } from '../protocol/errors.ts';
import { keySizes } from '../protocol/mechanisms.ts';
import { type Attributes, numberOf, required } from './attributes.ts';
import { integerOf, isSecretSize, parseCurve } from './material.ts';

/** The minimum size of a generated secret, in bytes. A shorter one could be found by brute force. */
export const MIN_SECRET_SIZE = 16;
/** The smallest RSA public exponent (FIPS 186-5, section 5.4). */
const MIN_EXPONENT = 65_537n;
const MODULUS_STEP = 256;
const MAX_WAITING = 8;

/** Generates a secret key of CKA_VALUE_LEN bytes. Throws `template-incomplete` or `key-size`. */
export function generateSecret(keyType: number, given: Attributes): KeyObject {
  const size = numberOf(given, 'VALUE_LEN');
  if (size < MIN_SECRET_SIZE || !isSecretSize(keyType, size))
    throw new HsmError('key-size', 'an AES key has 16, 24 or 32 bytes, and a generic secret 16 to 1,024');
  return newAesKey(size);
}

/**
 * Generates an elliptic-curve key pair and returns its private key. Throws `template-incomplete` or `curve`.
 */
export function generateOnCurve(keyType: number, given: Attributes): KeyObject {
  const namedCurve = parseCurve(keyType, required(given, 'EC_PARAMS'));
  return (
    namedCurve === 'ed25519' ? generateKeyPairSync('ed25519') : generateKeyPairSync('ec', { namedCurve })
  ).privateKey;
}

/**
 * Generates RSA keys on the thread pool, one at a time, so that logins and the main thread keep their share
 * of the CPU.
 */
export class RsaGenerator {
  readonly #isKeyStoreBusy: () => boolean;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(isKeyStoreBusy: () => boolean) {
    this.#isKeyStoreBusy = isKeyStoreBusy;
  }

  /**
   * Resolves with the private key. `requireWanted` is called before the generation, and throws if the client
   * has disconnected. Throws `key-size`, `attribute-value`, `busy`.
   */
  generate(given: Attributes, requireWanted: () => void): Promise<KeyObject> {
    const modulusLength = numberOf(given, 'MODULUS_BITS');
    const exponent = given.has('PUBLIC_EXPONENT')
      ? integerOf(required(given, 'PUBLIC_EXPONENT'))
      : MIN_EXPONENT;
    const [min, max] = keySizes[CKK.RSA];
    if (modulusLength < min || modulusLength > max || modulusLength % MODULUS_STEP !== 0)
      throw new HsmError('key-size', 'an RSA key has 2,048 to 4,096 bits, in steps of 256');
    if (exponent < MIN_EXPONENT || exponent >= MAX_EXPONENT || exponent % 2n === 0n)
      throw new HsmError(
        'attribute-value',
        'the public exponent must be odd, at least 65,537, and below 2^32',
      );
    if (this.#waiting >= MAX_WAITING) throw new HsmError('busy', 'too many RSA keys are being generated');
    this.#waiting += 1;
    let began = 0;
    const key = this.#last
      .then(async () => {
        began = performance.now();
        requireWanted();
        return (await promisify(generateKeyPair)('rsa', { modulusLength, publicExponent: Number(exponent) }))
          .privateKey;
      })
      .finally(() => {
        this.#waiting -= 1;
      });
    // A small machine has no spare core, so while a custom key store is using this HSM, pause after each
    // generation for as long as it took.
    const rest = () => this.#isKeyStoreBusy() && wait(performance.now() - began, undefined, { ref: false });
    this.#last = key.then(rest, rest);
    return key;
  }
}
