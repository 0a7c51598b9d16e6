/** A verifier over real rows, with access keys whose secrets are known. */

import type { Clock } from '../../../src/base/clock.ts';
import { assertDefined, parseAccountId, rootArn } from '../../../src/base/ids.ts';
import type { AccessKey } from '../../../src/platform/auth/access-keys.ts';
import type { SigV4Parts } from '../../../src/platform/auth/sigv4/verifier.ts';
import type { Store } from '../../../src/platform/database/contract.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import type { ApiProcessRows } from '../../../src/platform/database/rows-contract.ts';
import { overwriteRow } from '../../support/rows.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';
import { KnownSecrets } from './known-secrets.ts';

export const account = assertDefined(parseAccountId('111122223333'), 'account');
export const accessKeyId = 'AKIAIOSFODNN7EXAMPLE';
export const secret = 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY';

class TestClock implements Clock {
  ms: number;
  constructor(ms: number) {
    this.ms = ms;
  }
  now(): number {
    return this.ms;
  }
}

export interface World extends SigV4Parts {
  readonly rows: ApiProcessRows;
  /** Under the rows: what is written here is none of theirs. */
  readonly store: Store;
  readonly engine: KnownSecrets;
  readonly clock: TestClock;
  putAccessKey(id: string, status: AccessKey['status']): Promise<void>;
  close(): Promise<void>;
}

export async function openWorld(secrets: Record<string, string> = { [accessKeyId]: secret }): Promise<World> {
  const { store, destroy } = await temporaryStore();
  const rows = await openRows(store, new HmacAuthenticator());
  const clock = new TestClock(Date.parse('2026-11-24T12:00:00Z'));
  const putAccessKey = (id: string, status: AccessKey['status']): Promise<void> => {
    const value: AccessKey = {
      account,
      principal: rootArn(account),
      type: 'Root',
      status,
      created: clock.ms,
      token: Buffer.from('token').toString('base64'),
    };
    return overwriteRow(rows, 'access-key', id, value);
  };
  for (const id of Object.keys(secrets)) await putAccessKey(id, 'Active');
  return {
    rows,
    store,
    engine: new KnownSecrets(secrets),
    clock,
    sessionKeys: () => [],
    putAccessKey,
    close: destroy,
  };
}
