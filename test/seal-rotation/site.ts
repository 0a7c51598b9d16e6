/** A store and a journal, for API processes whose engines run in the test's own process. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../src/base/clock.ts';
import { parseRegion } from '../../src/base/ids.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import { endedSealTable, nodeTable } from '../../src/platform/database/nodes.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { defineTable, settingTable, type Tables, untypedTable } from '../../src/platform/database/table.ts';
import { Domain, type DomainParts } from '../../src/seal-rotation/domain-keys/domain.ts';
import { accessKeyBinding } from '../support/bindings.ts';
import { openJournal } from '../support/journal.ts';
import { localEngine } from '../support/local-engine.ts';
import { openTestStore } from '../support/store-threads.ts';

/** The only table with tokens. The row `orphan` has lost its owner. */
export const secretTable = defineTable<{ readonly token: string }>({
  ...untypedTable('material'),
  token: { binding: ({ id }) => (id === 'orphan' ? undefined : accessKeyBinding) },
});
const allTables = [secretTable, settingTable, nodeTable, endedSealTable, untypedTable('job')].map((table) =>
  table.as<object>(),
);
const tables: Tables = {
  allTables,
  tableNamed: (name) => allTables.find((table) => table.name === name) ?? assert.fail(name),
};

export async function openSite() {
  const closing = new AsyncDisposableStack();
  const folder = await mkdtemp(join(tmpdir(), 'lockholm-test-'));
  closing.defer(() => rm(folder, { recursive: true }));
  const database = await openTestStore(join(folder, 'lockholm.db'));
  closing.defer(() => database.close());
  const journal = await openJournal(join(folder, 'journal'), { node: 'test', database, isLazy: true });
  closing.defer(() => journal.close());
  const parts = {
    store: journal.journalCommits(database),
    journal,
    tables,
    encodeEvent: createEncoder('test'),
    clock: systemClock,
    region: parseRegion('us-east-1') ?? assert.fail(),
    log: () => undefined,
  };
  /** Returns an API process that has loaded the domain state. */
  async function load(given: Partial<DomainParts> = {}) {
    const { engine = localEngine() } = given;
    const domain = new Domain({ ...parts, ...given, engine });
    closing.defer(() => domain.stop());
    await domain.load();
    await journal.catchUp();
    const authenticator = engineAuthenticator(engine);
    return {
      ...parts,
      engine,
      domain,
      authenticator,
      rows: await openRows(domain.guardedStore, authenticator),
    };
  }
  async function start(given: Partial<DomainParts> = {}) {
    const apiProcess = await load(given);
    await apiProcess.domain.start(apiProcess.rows);
    return apiProcess;
  }
  return { ...parts, load, start, [Symbol.asyncDispose]: () => closing.disposeAsync() };
}
