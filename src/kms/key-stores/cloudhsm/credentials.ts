/**
 * Encrypts and decrypts the passwords with which CloudHSM key stores log in to their clusters. The engine
 * process performs the cryptography, and decrypts a password for each login.
 */

import type { Clock } from '@lockholm/base/clock';
import type { AccountRegion } from '@lockholm/base/ids';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import {
  type CredentialName,
  type CredentialRow,
  credentialRowId,
  credentialTable,
  encodedCredentialBinding,
} from '../../model/cloudhsm-key-store.ts';

type StoreName = AccountRegion & { readonly id: string };

export type Password = readonly [CredentialName, string];

/**
 * Encrypts (`seal`), loads and decrypts (`open`) passwords. It does not write to the database: callers commit
 * the encrypted values (tokens).
 */
export class Credentials {
  readonly #rows: Rows;
  readonly #engine: Engine;
  readonly #clock: Clock;

  constructor(rows: Rows, engine: Engine, clock: Clock) {
    this.#rows = rows;
    this.#engine = engine;
    this.#clock = clock;
  }

  async seal(store: StoreName, password: string): Promise<CredentialRow> {
    const binding = encodedCredentialBinding(store);
    return this.#row((await this.#engine.call('sealStoreCredential', { binding, password })).token);
  }

  /** Creates a random password in the engine. */
  async create(store: StoreName): Promise<CredentialRow> {
    const binding = encodedCredentialBinding(store);
    return this.#row((await this.#engine.call('createStoreCredential', { binding })).token);
  }

  async find(store: StoreName, name: CredentialName): Promise<CredentialRow | undefined> {
    return (await this.#rows.get(credentialTable, credentialRowId(store, name)))?.value;
  }

  async open(store: StoreName, { token }: CredentialRow): Promise<string> {
    const binding = encodedCredentialBinding(store);
    const request = { binding, token: Buffer.from(token, 'base64') };
    return (await this.#engine.call('openStoreCredential', request)).password;
  }

  #row(token: Uint8Array): CredentialRow {
    return { token: Buffer.from(token).toString('base64'), created: this.#clock.now() };
  }

  async password(store: StoreName, name: CredentialName): Promise<string | undefined> {
    const row = await this.find(store, name);
    return row && this.open(store, row);
  }

  /**
   * Returns the stored passwords, newest first. There are two while the password is being changed. The read
   * bypasses the cache, because another node may have just changed the password in the HSMs.
   */
  async passwords(store: StoreName): Promise<readonly Password[]> {
    const names = ['next', 'current'] as const;
    const rows = await this.#rows.getTogether(
      names.map((name) => [credentialTable, credentialRowId(store, name)] as const),
    );
    const passwords: Password[] = [];
    for (const name of names) {
      const row = rows.find(({ id }) => id === credentialRowId(store, name));
      if (row !== undefined) passwords.push([name, await this.open(store, row.value)]);
    }
    return passwords;
  }
}
