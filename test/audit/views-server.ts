/** A journal in files with its views. */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { EventFacts } from '../../src/platform/audit/contract.ts';
import {
  type Audit,
  type AuditOptions,
  openAudit,
  type StartupRecovery,
} from '../../src/platform/audit/open-audit.ts';
import { ViewRows } from '../../src/platform/audit/views/view-rows.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { facts, keyArn, material, NODE } from './sample.ts';

export const authenticator = new HmacAuthenticator();
export const viewRows = (store: Store) => new ViewRows({ store, authenticator });
export const home = { account: '000000000000', region: 'us-east-1' };
export const START = Date.UTC(2026, 10, 24);

export interface Server extends Audit, StartupRecovery {
  readonly store: Store;
  readonly reported: readonly Error[];
  append(changes: Partial<EventFacts>): Promise<EventFacts>;
  /** Ends without writing anything more, as a kill does. */
  abandon(): Promise<void>;
}

export async function serve(
  t: TestContext,
  folder: string,
  parts = 'as they are',
  more: Partial<AuditOptions> = {},
): Promise<Server> {
  const store = await openSqliteStore(join(folder, 'store.db'));
  if (parts === 'without rows') await forget(store);
  const clock = { now: () => START };
  const reported: Error[] = [];
  const report = (error: Error) => void reported.push(error);
  const audit = await openAudit({
    folder: join(folder, 'journal'),
    store,
    node: NODE,
    home,
    clock,
    report,
    ...more,
  });
  const left = await audit.begin(authenticator);
  const abandon = async () => {
    await audit.journal.close();
    await store.close();
  };
  t.after(abandon);
  return {
    ...audit,
    ...left,
    store,
    abandon,
    reported,
    async append(changes) {
      const given = facts(changes);
      await audit.journal.append(audit.encodeEvent(given));
      return given;
    },
    async close() {
      await audit.close();
      await store.close();
    },
  };
}

export async function forget(store: Store, prefix = ''): Promise<void> {
  for (const { id, version } of await store.scan('last-usage', prefix, { limit: 1000 })) {
    await store.commit({ delete: [{ table: 'last-usage', id, version }] });
  }
}

export const use = (session: string, number: number, counter: number) => ({
  keyArn: keyArn(number),
  materialId: material(number),
  session,
  counter,
});
