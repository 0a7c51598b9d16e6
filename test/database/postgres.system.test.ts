import { after } from 'node:test';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { openPostgresStore } from '../../src/platform/database/postgres/store.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { conditionsSuite } from './conditions-suite.ts';
import type { OpenStore } from './fixtures.ts';
import { storeSuite } from './suite.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
after(() => postgres.destroy());
const url = await postgres.createDatabase();

storeSuite('store on PostgreSQL', open);
conditionsSuite('store on PostgreSQL', open);

async function open(): Promise<OpenStore> {
  let store = await openPostgresStore(parsePostgresUrl(url));
  return {
    store,
    async reopen() {
      await store.close();
      store = await openPostgresStore(parsePostgresUrl(url));
      return store;
    },
    async destroy() {
      await store.close();
      await sql(url, 'DROP SCHEMA lockholm CASCADE');
    },
  };
}
