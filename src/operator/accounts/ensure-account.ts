/**
 * Creates accounts on demand, for init files (which list the resources to create at startup) and for
 * development mode (`--dev`).
 */

import { type AccountId, FIRST_ACCOUNT, rootArn } from '@lockholm/base/ids';
import { type Account, accountTable, getAccount } from '@lockholm/platform/auth/accounts';
import { ignoreConflict } from '@lockholm/platform/database/conflict';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { commitWithEvent, type EventParts, encodeServerEvent } from '@lockholm/platform/service/server-event';

export type EnsureAccount = (id: AccountId, name?: string) => Promise<void>;

/**
 * Returns a function that creates an account unless it exists. The new account has no access key until
 * `lockholm account create-access-key` creates one.
 */
export const ensureAccount =
  (rows: Rows, events: EventParts): EnsureAccount =>
  async (id, name = id) => {
    // Skip the first account, which the server's first start creates with an access key.
    if (id === FIRST_ACCOUNT || (await getAccount(rows, id)) !== undefined) return;
    const value: Account = { id, name, created: events.clock.now() };
    const change = accountTable.insert(id, value);
    const event = encodeServerEvent(events, 'CreateAccount', { accountId: id }, [rootArn(id)]);
    // A conflict means that another call has just created it.
    await commitWithEvent(events, event, (recorded) => rows.commit({ ...change, event: recorded })).catch(
      ignoreConflict,
    );
  };
