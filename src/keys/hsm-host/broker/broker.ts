/** One session with a token, shared by the HSMs of a cluster, and opened again after every failure. */

import { type Routes, routesOf } from '../../../base/wire/link.ts';
import { toBroker } from '../../hsm/protocol/broker-messages.ts';
import { HsmError } from '../../hsm/protocol/errors.ts';
import { Pkcs11Error } from '../../pkcs11/errors.ts';
import type { KeyHandle, TokenSession } from '../../pkcs11/session.ts';
import { Pkcs11Token, type TokenSettings } from '../../pkcs11/token.ts';

interface Login {
  readonly pin: string;
  readonly session: TokenSession;
  /** Searching a token takes milliseconds, so handles are kept. */
  readonly keys: Map<string, KeyHandle>;
  readonly since: number;
}

/** The token is opened at most this often, so that failing calls do not flood it with logins. */
const REOPEN_MS = 500;

/** Serves protocol/broker-messages.ts. */
export class Broker {
  readonly #settings: TokenSettings;
  /** The reason for each refused PIN. */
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
    const run = <T>(work: (login: Login) => T): T => this.#guarded(() => work(this.#loginWith(pin)));
    return routesOf(toBroker, {
      describe: () =>
        this.#guarded(() => ({ ...this.#open().info, missing: this.#open().missingMechanisms() })),
      login: ({ pin: given, isEntered }) => {
        pin = given;
        if (isEntered) {
          this.#refused.delete(pin);
          this.#failure = undefined;
        }
        return run(() => ({}));
      },
      generateKey: ({ label }) =>
        run(({ session }) => {
          session.probe(session.generateKey(label));
          return {};
        }),
      destroyKey: ({ label }) => {
        // A session whose token was removed may find no keys, so only a new one can show that a key is gone.
        run(() => this.close());
        return run(({ session }) => {
          const key = session.findKey(label);
          if (key !== undefined) session.destroyKey(key);
          return {};
        });
      },
      encrypt: ({ label, plaintext, aad }) =>
        run((login) => ({ sealed: login.session.encrypt(this.#key(login, label), plaintext, aad) })),
      decrypt: ({ label, sealed, aad }) =>
        run((login) => {
          const plaintext = login.session.decrypt(this.#key(login, label), sealed, aad);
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
    });
  }

  close(): void {
    this.#token?.close();
    this.#token = undefined;
    this.#login = undefined;
  }

  /** Converts the errors of the token. After most, the state of the session is unknown, so it is closed. */
  #guarded<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof Pkcs11Error)) throw error;
      if (error.code !== 'key') this.close();
      throw new HsmError(error.code === 'wrong-pin' ? 'wrong-credential' : 'device', error.message);
    }
  }

  #open(): Pkcs11Token {
    this.#token ??= new Pkcs11Token(this.#settings);
    return this.#token;
  }

  /** A PIN is accepted only by the token, or if it equals the one that opened the session. */
  #loginWith(pin: string | undefined): Login {
    if (pin === undefined) throw new HsmError('not-allowed', 'log in first');
    if (this.#login?.pin === pin) return this.#login;
    const refusal = this.#refused.get(pin);
    if (refusal !== undefined) throw new HsmError('wrong-credential', refusal);
    if (this.#failure !== undefined && performance.now() < this.#failure.until) throw this.#failure.error;
    this.close();
    try {
      const missing = this.#open().missingMechanisms();
      if (missing.length > 0) throw new Pkcs11Error('failed', `the token lacks ${missing.join(' and ')}`);
      const session = this.#open().login(Buffer.from(pin));
      this.#login = { pin, session, keys: new Map(), since: performance.now() };
      return this.#login;
    } catch (error) {
      if (error instanceof Pkcs11Error && error.code === 'wrong-pin') this.#refused.set(pin, error.message);
      else this.#failure = { error, until: performance.now() + REOPEN_MS };
      throw error;
    }
  }

  #key({ session, keys, since }: Login, label: string): KeyHandle {
    const key = keys.get(label) ?? session.findKey(label);
    if (key === undefined) {
      // The session may be stale, as after the token was removed and put back.
      if (performance.now() - since > REOPEN_MS) this.close();
      throw new HsmError('device', `the token has no key ${label}`);
    }
    keys.set(label, key);
    return key;
  }
}
