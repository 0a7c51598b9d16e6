/**
 * Tests whether a PKCS #11 token, such as a hardware HSM, can protect the seal (the file with the root key)
 * or back a custom key store. `hsm device check` prints the result, and a token must pass before it is added
 * to the seal as an unseal method.
 */

import { randomUUID } from '@lockholm/base/crypto/random';
import type { Cipher } from './cipher.ts';
import { Pkcs11Error } from './errors.ts';
import { CANNOT_GENERATE, type Derivation, type TokenSession } from './session.ts';

export interface TokenCheck {
  /** Why the token cannot protect a seal, or empty if it can. */
  readonly sealProblem: string;
  /** Why the token cannot back a custom key store, or empty if it can. */
  readonly keyStoreProblem: string;
  /** The time to generate a key and find it again, or 0 if the token cannot. */
  readonly generationMs: number;
  /** The mean time of one encryption, or 0 if it was not measured. */
  readonly callMicroseconds: number;
  /**
   * Whether CKA_DERIVE can be enabled on a key, which lets the key be extracted from some tokens. It is
   * `unknown` if it was not tested.
   */
  readonly derivation: Derivation;
}

export interface CheckOptions {
  /**
   * The label of the seal's key. The check uses that key only if the token cannot generate a temporary key.
   */
  readonly sealLabel: string;
  /** How long to measure encryptions. */
  readonly measureMs: number;
  /** Whether to try to enable CKA_DERIVE on the temporary key. */
  readonly testsDerivation?: boolean;
}

/** The most random bytes that `GenerateRandom` and `GenerateDataKey` request. */
const MAX_RANDOM = 1024;
const SLOT_KEY_SIZE = 32;
const DATA_KEY = Buffer.alloc(32);

/**
 * Generates a temporary key, finds it again after a restart of the module, uses it and destroys it. Throws
 * Pkcs11Error if the token refuses the PIN meanwhile, or if the key may remain.
 */
export function checkToken(session: TokenSession, options: CheckOptions): TokenCheck {
  const { sealLabel, measureMs, testsDerivation } = options;
  const label = `lockholm-check-${randomUUID().slice(0, 8)}`;
  let callMicroseconds = 0;
  let derivation: Derivation = 'unknown';
  const tryAll = (cipher: Cipher): void => {
    session.random(SLOT_KEY_SIZE);
    callMicroseconds = measure(cipher, measureMs);
  };
  const began = performance.now();
  const generation = problemOf(() => {
    // The process that drives the token for a key store also restarts the module first, so this counts
    // toward the time.
    session.restart();
    session.generateKey(label);
  });
  if (generation === '') {
    const generationMs = Math.ceil(performance.now() - began);
    const use = problemOf(() => tryAll(session.tryKey(label)));
    const random = problemOf(() => session.random(MAX_RANDOM));
    if (testsDerivation)
      problemOf(() => {
        derivation = session.tryEnablingDerivation(label);
      });
    destroy(session, label);
    const sealKey = problemOf(() => session.hasKey(sealLabel));
    const problems = { sealProblem: use || sealKey, keyStoreProblem: use || random };
    return { ...problems, generationMs, callMicroseconds, derivation };
  }
  const sealProblem = problemOf(() => {
    if (!session.hasKey(sealLabel)) throw new Pkcs11Error('key', withoutKey(generation, sealLabel));
    tryAll(session.tryKey(sealLabel));
  });
  return { sealProblem, keyStoreProblem: generation, generationMs: 0, callMicroseconds, derivation };
}

const withoutKey = (problem: string, label: string): string =>
  problem === CANNOT_GENERATE
    ? `the token cannot generate AES keys: create an AES-256 key with the label ${label}, with the tools of its maker`
    : problem;

/**
 * Runs `work`, and returns the message of the token's failure, or an empty string. A refused PIN is rethrown,
 * and ends the whole check.
 */
function problemOf(work: () => unknown): string {
  try {
    work();
    return '';
  } catch (error) {
    if (!(error instanceof Pkcs11Error) || error.code === 'wrong-pin') throw error;
    return error.message;
  }
}

function destroy(session: TokenSession, label: string): void {
  const problem = problemOf(() => {
    session.destroyKey(label);
    if (session.hasKey(label)) throw new Pkcs11Error('failed', 'it is still there');
  });
  if (problem !== '')
    throw new Pkcs11Error(
      'failed',
      `the temporary key ${label} was not destroyed (${problem}): delete it with the tools of its maker`,
    );
}

function measure(cipher: Cipher, durationMs: number): number {
  const began = performance.now();
  let calls = 0;
  for (; calls === 0 || performance.now() - began < durationMs; calls += 1)
    cipher.encrypt(DATA_KEY, DATA_KEY);
  return Math.ceil((1000 * (performance.now() - began)) / calls);
}
