/**
 * The requests that an HSM sends to its broker, the process that has loaded the PKCS #11 module of a hardware
 * HSM (a PKCS #11 *token*). Keys are named by their labels in the token. Every failure of the hardware is
 * reported as the error `device`.
 */
import { bytes, flag, list, struct, text, u32 } from '@lockholm/base/wire/codec';
import { define, empty } from '@lockholm/base/wire/link';

/**
 * The time after which an unfinished call counts as a failure of the hardware. Even with the time in the
 * queue, it is shorter than the timeout of custom key stores, so that they receive the reason.
 */
export const CALL_MS = 7_000;

const named = { label: text } as const;

export const toBroker = {
  /** The token's description, and the mechanisms that it lacks. Only this message needs no login. */
  describe: define(
    1,
    empty,
    struct({ label: text, manufacturer: text, model: text, serial: text, missing: list(text) }),
  ),
  /**
   * Sets the PIN of this connection. Once the token has refused a PIN, every request with it fails as
   * `wrong-credential` without reaching the token, unless a person has just entered it again (`isEntered`).
   */
  login: define(2, struct({ pin: text, isEntered: flag }), empty),
  /** Generates a key for XAES-256-GCM that is never extractable, and checks that it is found again. */
  generateKey: define(3, struct(named), empty),
  /** Succeeds if the token is present and does not have the key. */
  destroyKey: define(4, struct(named), empty),
  /** `sealed`: nonce, ciphertext and tag. */
  encrypt: define(5, struct({ ...named, plaintext: bytes, aad: bytes }), struct({ sealed: bytes })),
  /** Fails as `invalid-ciphertext` if the message does not authenticate. */
  decrypt: define(6, struct({ ...named, sealed: bytes, aad: bytes }), struct({ plaintext: bytes })),
  /** Returns random bytes. The field is named `plaintext` so that the link erases it after sending. */
  random: define(7, struct({ length: u32 }), struct({ plaintext: bytes })),
  /** Fails unless the token is present and the session works. */
  probe: define(8, empty, empty),
  /** Runs the acceptance test of pkcs11/check.ts. */
  check: define(
    9,
    struct({ sealLabel: text, measureMs: u32 }),
    struct({
      sealProblem: text,
      keyStoreProblem: text,
      generationMs: u32,
      callMicroseconds: u32,
      derivation: text,
    }),
  ),
} as const;
