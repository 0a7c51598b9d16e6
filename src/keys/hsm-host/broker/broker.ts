/**
 * The request handlers of the broker, the process through which a cluster's HSMs use a PKCS #11 token
 * (hardware HSM). The HSMs share one session with the token, which is reopened after a failure.
 */

import { type Routes, routesOf } from '@lockholm/base/wire/link';
import { toBroker } from '../../hsm/broker.ts';
import { HsmError } from '../../hsm/protocol/errors.ts';
import { checkToken } from '../../pkcs11/check.ts';
import type { Cipher } from '../../pkcs11/cipher.ts';
import { Pkcs11Error } from '../../pkcs11/errors.ts';
import { lacksMechanism, type TokenSession } from '../../pkcs11/session.ts';
import { Pkcs11Token, type TokenSettings } from '../../pkcs11/token.ts';

interface Login {
  readonly pin: string;
  readonly session: TokenSession;
  readonly since: number;
}

/** The token is opened at most this often, so that failing calls do not flood it with logins. */
const REOPEN_MS = 500;

/** The PKCS #11 mechanisms that a token must offer. */
const REQUIRED_MECHANISMS = ['AES_CBC', 'AES_KEY_GEN'] as const;

/** Serves the requests of keys/hsm/protocol/broker-messages.ts for one token. */
export class Broker {
  readonly #settings: TokenSettings;
  /**
   * The reason for each refused PIN. Such a PIN is not tried again automatically, because the token may lock.
   */
  readonly #refused = new Map<string, string>();
  #token: Pkcs11Token | undefined;
  #login: Login | undefined;
  #failure: { readonly error: unknown; readonly until: number } | undefined;

  constructor(settings: TokenSettings) {
    this.#settings = settings;
  }

  /** Returns the handlers for one connection. */
  routes(): Routes {
    let pin: string | undefined;
    const run = <T>(work: (login: Login) => T): T => this.#guarded(() => work(this.#loginWith(pin)), pin);
    // If the token was removed, an old session may find no keys. If the PIN was changed, a new session cannot
    // be opened. So keys are generated and destroyed only in a fresh session.
    const runInNewSession = (work: (session: TokenSession) => unknown) => {
      run(() => this.close());
      run(({ session }) => work(session));
      return {};
    };
    return routesOf(toBroker, {
      describe: () =>
        this.#guarded(() => ({
          ...this.#open().info,
          missing: this.#missing().map((name) => `CKM_${name}`),
        })),
      login: ({ pin: given, isEntered }) => {
        pin = given;
        // A person has just entered the PIN, so try it even if it was refused before.
        if (isEntered) {
          this.#refused.delete(pin);
          this.#failure = undefined;
        }
        return run(() => ({}));
      },
      generateKey: ({ label }) => runInNewSession((session) => session.generateKey(label)),
      destroyKey: ({ label }) => runInNewSession((session) => session.destroyKey(label)),
      encrypt: ({ plaintext, aad, label }) =>
        run((login) => ({ sealed: this.#cipher(login, label).encrypt(plaintext, aad) })),
      decrypt: ({ sealed, aad, label }) =>
        run((login) => {
          const plaintext = this.#cipher(login, label).decrypt(sealed, aad);
          if (plaintext === undefined)
            throw new HsmError('invalid-ciphertext', 'the ciphertext does not decrypt');
          return { plaintext };
        }),
      random: ({ length }) => run(({ session }) => ({ plaintext: session.random(length) })),
      probe: () =>
        run(({ session }) => {
          session.random(1);
          return {};
        }),
      check: (options) => run(({ session }) => checkToken(session, { ...options, testsDerivation: true })),
    });
  }

  close(): void {
    this.#token?.close();
    this.#token = undefined;
    this.#login = undefined;
  }

  /**
   * Runs `work` and converts the token's errors to HsmError. Most errors leave the session in an unknown
   * state, so the session is then closed.
   */
  #guarded<T>(work: () => T, pin?: string): T {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof Pkcs11Error)) throw error;
      if (error.code !== 'key') this.close();
      if (error.code === 'wrong-pin' && pin !== undefined) this.#refused.set(pin, error.message);
      throw new HsmError(error.code === 'wrong-pin' ? 'wrong-credential' : 'device', error.message);
    }
  }

  #open(): Pkcs11Token {
    this.#token ??= new Pkcs11Token(this.#settings);
    return this.#token;
  }

  #missing() {
    return REQUIRED_MECHANISMS.filter((name) => !this.#open().offers(name));
  }

  /**
   * Returns a session that is logged in with `pin`. The token verifies the PIN, unless it equals the PIN of
   * the open session.
   */
  #loginWith(pin: string | undefined): Login {
    if (pin === undefined) throw new HsmError('not-allowed', 'log in first');
    if (this.#login?.pin === pin) return this.#login;
    const refusal = this.#refused.get(pin);
    if (refusal !== undefined) throw new HsmError('wrong-credential', refusal);
    if (this.#failure !== undefined && performance.now() < this.#failure.until) throw this.#failure.error;
    this.close();
    try {
      if (!this.#open().offers('AES_CBC')) throw lacksMechanism('AES_CBC');
      const session = this.#open().login(Buffer.from(pin));
      this.#login = { pin, session, since: performance.now() };
      return this.#login;
    } catch (error) {
      if (!(error instanceof Pkcs11Error && error.code === 'wrong-pin'))
        this.#failure = { error, until: performance.now() + REOPEN_MS };
      throw error;
    }
  }

  #cipher({ session, since }: Login, label: string): Cipher {
    const cipher = session.findKey(label);
    if (cipher !== undefined) return cipher;
    // The session may be stale, as after the token was removed and put back.
    if (performance.now() - since > REOPEN_MS) this.close();
    throw new HsmError('device', `the token has no key ${label}`);
  }
}
