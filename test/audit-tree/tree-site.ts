/** A node with a real journal, store and engine, for the tests of its tree. */

import assert from 'node:assert/strict';
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { after, type TestContext } from 'node:test';
import { HistoryFile } from '../../src/audit-tree/history/history-file.ts';
import { bundlesInFolder } from '../../src/audit-tree/tree/bundle-store.ts';
import { Leaves } from '../../src/audit-tree/tree/leaves.ts';
import type { TreeParts } from '../../src/audit-tree/tree/parts.ts';
import { Tiles } from '../../src/audit-tree/tree/tiles.ts';
import { ServerTree } from '../../src/audit-tree/tree/tree.ts';
import { journalPath } from '../../src/base/files/data-files.ts';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { registerAudit } from '../../src/cli/commands/audit/index.ts';
import type { JournalEntry } from '../../src/platform/audit/contract.ts';
import { lockholmEvent } from '../../src/platform/audit/lockholm-event.ts';
import { TREE_ROW, treeTable } from '../../src/platform/audit/tree-rows.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import type { Table } from '../../src/platform/database/table.ts';
import { ACCOUNT, type NodeOptions, REGION, startNode } from '../operator/node.ts';
import { inThisProcess } from '../support/command-line.ts';
import { startEngines } from '../support/engines.ts';
import { openJournal } from '../support/journal.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

export const [folder, engines] = await Promise.all([temporaryFolder(), startEngines({ domain: false })]);
// One pair of engines has one domain state, so every test begins with a copy of this folder.
await (await startNode(join(folder.path, 'first'), engines)).stop();
after(() => engines.stop().then(folder.remove));

export async function setUp(t: TestContext, options: NodeOptions = {}) {
  const data = join(folder.path, crypto.randomUUID());
  await cp(join(folder.path, 'first'), data, { recursive: true });
  const logged: string[] = [];
  const note = (message: string) => void logged.push(message);
  const site = {
    data,
    logged,
    log: { info: note, warn: note, error: note },
    node: await startNode(data, engines, options),
    /** Each tree stands for a start of the server, or for another node. */
    tree(more: Partial<TreeParts> = {}) {
      const { parts, rows, journal } = site.node;
      const leaves = new Leaves(journal);
      const witnesses = () => [];
      const report = assert.ifError;
      const tiles = new Tiles({ rows, store: bundlesInFolder(data), leaves, log: site.log });
      const own = {
        ...parts,
        leaves,
        tiles,
        rows,
        treeRows: rows,
        engine: engines.engine,
        historyFile: new HistoryFile(data),
        witnesses,
        proxies: NO_PROXIES,
        report,
      };
      return new ServerTree({ ...own, ...more });
    },
    async write(count: number, account: string = ACCOUNT, name = 'Test', time = Date.now()) {
      const { journal, encodeEvent } = site.node.parts;
      const event = () => encodeEvent(lockholmEvent(name, { account, region: REGION }, time, {}));
      await Promise.all(Array.from({ length: count }, () => journal.append(event())));
    },
    /** Replaces the journal by an authentic one with other entries. */
    async rewrite(change: (entries: JournalEntry[]) => readonly JournalEntry[]) {
      const entries = change(await Array.fromAsync(site.node.journal.read(0)));
      await site.node.stop();
      await rm(journalPath(data), { recursive: true });
      const journal = await openJournal(journalPath(data), {
        node: 'node-1',
        authenticator: engineAuthenticator(engines.engine),
      });
      await Promise.all(entries.map((entry) => journal.append(entry)));
      await journal.close();
      site.node = await startNode(data, engines);
    },
    /** Returns a function that puts the row back as it is now, with a valid MAC. */
    async keep<Row extends object>(table: Table<Row>, id: string) {
      const { rows } = site.node;
      const kept = await rows.get(table, id);
      assert.ok(kept);
      return async () => rows.commit(table.upsert(id, await rows.get(table, id), kept.value));
    },
    prefix: async () => (await site.node.rows.get(treeTable, TREE_ROW))?.value.prefix ?? '',
    verify: (...args: string[]) =>
      inThisProcess(
        registerAudit,
        ['audit', 'verify', '--data', data, '--state', join(data, 'saved'), ...args],
        {},
      ),
  };
  t.after(() => site.node.stop());
  return site;
}
