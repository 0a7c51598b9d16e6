/**
 * Proves that a client has a cluster's unlock code (the tenant's secret that unlocks the HSMs) without
 * sending it. The HSM wraps a new secret to the public key of the code, and the client returns a key that is
 * derived from the secret. An attacker who poses as the HSM, and sends another wrapped key instead, learns
 * nothing about that key.
 */
import { type KeyObject, timingSafeEqual } from 'node:crypto';
import { derive, kdfLabel } from '@lockholm/base/crypto/kdf';
import { AES_KEY_SIZE, newAesKey } from '../aes-key.ts';
import type { ValueOf } from '../files/objects.ts';
import { HsmError } from '../protocol/errors.ts';
import { wrapToUnlockKey } from './wraps.ts';

const label = kdfLabel('lockholm/hsm-code-proof/1', 0);

/** Derives the client's response from the unwrapped secret. The derivation is one-way. */
export const codeProof = (secret: KeyObject): Buffer => derive(secret, label, Buffer.alloc(0));

/** The HSM's side of the challenge on one connection. */
export class CodeProof {
  #secret: KeyObject | undefined;
  #isProven = false;

  get isProven(): boolean {
    return this.#isProven;
  }

  /**
   * Returns the wrapped secret. Throws `state` the second time, because wrapping costs the HSM more than the
   * request costs a client.
   */
  begin({ unlockKey, formerUnlockKey }: ValueOf<'cluster'>): Uint8Array[] {
    if (this.#secret !== undefined)
      throw new HsmError('state', 'a proof was already requested: connect again');
    const secret = newAesKey(AES_KEY_SIZE);
    this.#secret = secret;
    const unlockKeys = [unlockKey, formerUnlockKey].filter(({ length }) => length > 0);
    return unlockKeys.map((each) => wrapToUnlockKey(each, secret).data);
  }

  /**
   * Verifies the response in constant time. Throws `wrong-credential`, or `state` if `begin` was not called.
   */
  finish(proof: Uint8Array): void {
    if (this.#secret === undefined) throw new HsmError('state', 'no proof was requested');
    const expected = codeProof(this.#secret);
    if (proof.length !== expected.length || !timingSafeEqual(proof, expected))
      throw new HsmError('wrong-credential', 'the proof of the unlock code is wrong');
    this.#isProven = true;
  }
}
