import { after, before } from 'node:test';
import { PGlite } from '@electric-sql/pglite';
import { conditionsSuite } from './conditions-suite.ts';
import type { OpenStore } from './fixtures.ts';
import { emptyPglite, PgliteStore } from './pglite-store.ts';
import { storeSuite } from './suite.ts';
import { temporaryFolder } from './temporary.ts';

/** Starting PGlite takes a second: the tests share one, emptied for each. */
let pg: PGlite;
before(async () => {
  pg = await PGlite.create();
});
after(() => pg.close());

storeSuite('store on PGlite', open);
conditionsSuite('store on PGlite', open);

async function open(): Promise<OpenStore> {
  const folder = await temporaryFolder();
  await emptyPglite(pg);
  return {
    store: new PgliteStore(pg, false),
    reopen: async () => new PgliteStore(pg, false),
    destroy: () => folder.remove(),
  };
}
