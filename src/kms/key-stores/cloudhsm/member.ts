/**
 * The connection of a key store to one HSM of its cluster. A lost connection is retried, with exponential
 * backoff.
 */

import { isDeepStrictEqual } from 'node:util';
import { exponentialBackoff } from '@lockholm/base/scheduling/retry';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { HsmMember } from '../../model/hsm-clusters.ts';
import type { Password } from './credentials.ts';
import { isRefusal } from './failures.ts';
import { logInWithAny } from './find-login.ts';
import { connectToHsm, type Login, type Trusted } from './login.ts';

const pauseAfter = exponentialBackoff(100, 1_000);
/**
 * The pause after an HSM has refused the login. It is long, because a retry rarely helps, and the HSM limits
 * the wrong passwords from each network address.
 */
const REFUSED_MS = 60_000;
const MAX_REFUSALS = 2;

export interface MemberEvents {
  changed(): void;
  failed(hsmId: string, error: HsmError): void;
}

/** Maintains a login to one HSM. It gives up after two refusals without a successful login between them. */
export class Member {
  readonly hsm: HsmMember;
  login: Login | undefined;
  /** The reason why there is no login. */
  failure: HsmError | undefined;
  readonly #trusted: Trusted;
  readonly #passwords: () => Promise<readonly Password[]>;
  readonly #events: MemberEvents;
  #dialling = false;
  #closed = false;
  #failures = 0;
  #refusals = 0;
  #notBefore = 0;

  constructor(
    hsm: HsmMember,
    trusted: Trusted,
    passwords: () => Promise<readonly Password[]>,
    events: MemberEvents,
  ) {
    this.hsm = hsm;
    this.#trusted = trusted;
    this.#passwords = passwords;
    this.#events = events;
  }

  /** Connects unless it is already connected or backing off. Never rejects. */
  async ensure(): Promise<void> {
    if (this.login !== undefined || this.#dialling || this.#closed) return;
    if (performance.now() < this.#notBefore || this.#refusals === MAX_REFUSALS) return;
    this.#dialling = true;
    try {
      await this.#connect();
    } catch (error) {
      if (this.#closed) return;
      this.#failed(error instanceof HsmError ? error : new HsmError('internal', (error as Error).message));
    } finally {
      this.#dialling = false;
    }
    this.#events.changed();
  }

  /** Closes the connection, so that pending calls fail. The next `ensure` reconnects. */
  drop(login: Login): void {
    login.connection.close();
    if (this.login === login) this.login = undefined;
  }

  close(): void {
    this.#closed = true;
    this.login?.connection.close();
    this.login = undefined;
  }

  async #connect(): Promise<void> {
    let current: Login | undefined;
    const connection = await connectToHsm(this.hsm, this.#trusted, () => {
      if (current === undefined || this.login !== current) return;
      this.login = undefined;
      this.#events.changed();
    });
    try {
      const login = await this.#logIn(connection);
      if (this.#closed || !connection.open) throw new HsmError('unavailable', 'the connection is closed');
      this.login = current = login;
      this.failure = undefined;
      this.#failures = 0;
      this.#refusals = 0;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  /** Logs in. A refusal counts only if the password was not being changed meanwhile. */
  async #logIn(connection: Login['connection']): Promise<Login> {
    const tried = await this.#passwords();
    try {
      return (await logInWithAny(connection, tried, false)).login;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const passwords = await this.#passwords();
      if (passwords.length < 2 && isDeepStrictEqual(passwords, tried)) throw error;
      return (await logInWithAny(connection, passwords, false)).login;
    }
  }

  #failed(error: HsmError): void {
    const refused = isRefusal(error);
    const pause = refused ? REFUSED_MS : pauseAfter(this.#failures + 1);
    this.#failures += 1;
    if (refused) this.#refusals += 1;
    this.#notBefore = performance.now() + pause;
    if (this.failure?.code !== error.code) this.#events.failed(this.hsm.id, error);
    this.failure = error;
  }
}
