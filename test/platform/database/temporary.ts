import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openRows } from '../../../src/platform/database/rows.ts';
import type { ApiProcessRows } from '../../../src/platform/database/rows-contract.ts';
import type { SqliteOptions, SqliteStore } from '../../../src/platform/database/sqlite/store.ts';
import { openTestStore } from '../../support/store-threads.ts';
import type { OpenStore } from './fixtures.ts';
import { HmacAuthenticator } from './hmac-authenticator.ts';

export async function temporaryFolder(): Promise<{ path: string; remove(): Promise<void> }> {
  const path = await mkdtemp(join(tmpdir(), 'lockholm-store-'));
  return { path, remove: () => rm(path, { recursive: true, force: true }) };
}

/** A SQLite store in a folder of its own. */
export async function temporaryStore(
  options?: SqliteOptions,
): Promise<OpenStore & { readonly store: SqliteStore; readonly file: string }> {
  const folder = await temporaryFolder();
  const file = join(folder.path, 'store.db');
  let store = await openTestStore(file, options);
  return {
    store,
    file,
    async reopen() {
      await store.close();
      store = await openTestStore(file, options);
      return store;
    },
    async destroy() {
      await store.close();
      await folder.remove();
    },
  };
}

/** Real rows in a store of their own, which is removed after the test. */
export async function temporaryDatabase(t: { after(cleanUp: () => Promise<void>): void }) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  return { store, rows: await openRows(store, new HmacAuthenticator()) };
}

export const temporaryRows = async (t: Parameters<typeof temporaryDatabase>[0]): Promise<ApiProcessRows> =>
  (await temporaryDatabase(t)).rows;
