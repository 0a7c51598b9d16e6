import { createHmac, createSecretKey, hash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Row } from '../../../src/platform/database/contract.ts';
import type { LogAuthenticator, MacInput } from '../../../src/platform/database/rows-contract.ts';

/** Authenticates rows under a key of its own, and counts what it was asked. */
export class HmacAuthenticator implements LogAuthenticator {
  readonly #key: Buffer;
  verified = 0;
  authenticated = 0;

  /** `name`: authenticators of one name share their key, in other processes too. */
  constructor(name?: string) {
    this.#key = name === undefined ? randomBytes(32) : hash('sha256', name, 'buffer');
  }

  async authenticate(rows: readonly MacInput[]): Promise<readonly Uint8Array[]> {
    this.authenticated += rows.length;
    return rows.map((row) => this.#mac(row));
  }

  async verify(rows: readonly (MacInput & Pick<Row, 'mac'>)[]): Promise<readonly boolean[]> {
    this.verified += rows.length;
    return rows.map((row) => row.mac.length === 32 && timingSafeEqual(this.#mac(row), row.mac));
  }

  async writerKeys(name: string) {
    return [createSecretKey(createHmac('sha256', this.#key).update(name).digest())];
  }

  #mac({ table, id, version, content }: MacInput): Buffer {
    const head = JSON.stringify([table, id, version, content.length]);
    return createHmac('sha256', this.#key).update(head).update(content).digest();
  }
}

/** Returns the authenticator of an engine in the middle of a rotation of the seal. */
export const whileRotating = (former: LogAuthenticator, next: LogAuthenticator): LogAuthenticator => ({
  authenticate: (rows) => next.authenticate(rows),
  async verify(rows) {
    const old = await former.verify(rows);
    return (await next.verify(rows)).map((isValid, i) => isValid || old[i] === true);
  },
  writerKeys: async (name) => [...(await next.writerKeys(name)), ...(await former.writerKeys(name))],
});
