/** Gives a stopped server a past of many calls, whose entries retention has removed. */
import { hash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { BUNDLE_LEAVES, encodeBundle } from '../../src/audit-tree/tree/bundle.ts';
import { bundlesInFolder } from '../../src/audit-tree/tree/bundle-store.ts';
import { readRecord } from '../../src/audit-tree/tree/stored-tree.ts';
import { leafHash } from '../../src/audit-verifier/log/entry.ts';
import { databasePath, historyPath, journalPath } from '../../src/base/files/data-files.ts';
import { OPERATOR_ACCOUNT } from '../../src/base/ids.ts';
import { HASH_SIZE, rootOf } from '../../src/base/tlog/merkle.ts';
import { blankTile, TILE_WIDTH, TreeEdge } from '../../src/base/tlog/tiles.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { SNAPSHOT_NAMES, Snapshots } from '../../src/platform/audit/follower/snapshots.ts';
import { createHead, extendLog, readHead } from '../../src/platform/audit/journal/head.ts';
import { openLocalStore } from '../../src/platform/audit/journal/local/store.ts';
import { lockholmEvent } from '../../src/platform/audit/lockholm-event.ts';
import { bundleId, bundleTable, tileId, tileTable, treeTable } from '../../src/platform/audit/tree-rows.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { readState } from '../../src/seal-rotation/domain-keys/state-row.ts';
import { startEngines } from '../support/engines.ts';

const PREFIX = 'filler';

/**
 * Replaces the journal by one that begins after `calls` entries, rounded up to whole bundles. The tree gets
 * all their tiles, which are all that such calls leave behind. The server MUST have signed a checkpoint, and
 * stopped cleanly.
 */
export async function addPastCalls(data: string, calls: number, seal = join(data, 'seal')): Promise<void> {
  await using closing = new AsyncDisposableStack();
  const engines = closing.adopt(await startEngines({ domain: false, seal }), (open) => open.stop());
  const store = closing.adopt(await openSqliteStore(databasePath(data)), (open) => open.close());
  await engines.loadDomain((await readState(store))?.blob ?? Buffer.alloc(0));
  const authenticator = engineAuthenticator(engines.engine);
  const rows = await openRows(store, authenticator, { cacheRows: 1 });
  const bundles = Math.ceil(calls / BUNDLE_LEAVES);
  const first = bundles * BUNDLE_LEAVES;

  const earlier = await openLocalStore(journalPath(data), store);
  const { name } = (await readHead({ store: earlier, authenticator }).finally(() => earlier.close())).head;
  for (const path of [journalPath(data), historyPath(data)]) rmSync(path, { recursive: true });
  const journal = {
    store: closing.adopt(await openLocalStore(journalPath(data), store), (open) => open.close()),
    authenticator,
  };
  // Retention keeps the last entry of the tree.
  const home = { account: OPERATOR_ACCOUNT, region: 'us-east-1' };
  const last = createEncoder(name)(lockholmEvent('Filler', home, Date.now(), {}));
  await createHead(journal, { name, first });
  await extendLog(journal, await readHead(journal), { events: [last], now: Date.now() });

  for (const snapshot of SNAPSHOT_NAMES) {
    const snapshots = new Snapshots({ store, authenticator, name: snapshot });
    const base = await snapshots.load();
    await snapshots.save(base, { index: first }, { changes: [], apply: () => undefined });
  }
  const edge = await writeBundles(data, rows, bundles);
  edge.append(leafHash(last.envelope));
  await writeTile(rows, 0, first / TILE_WIDTH, leafHash(last.envelope));
  const head = await readRecord(rows);
  if (head === undefined) throw new Error('the server has no tree yet');
  const tree = {
    prefix: PREFIX,
    first: 0,
    size: edge.size,
    root: edge.root.toString('base64'),
    bundled: bundles,
  };
  await rows.commit(
    treeTable.update(head, {
      ...tree,
      origin: head.value.origin,
      digested: edge.size,
      chains: {},
      earlier: [],
    }),
  );
}

const writeTile = (rows: Rows, level: number, index: number, hashes: Buffer) =>
  rows.commit(tileTable.insert(tileId(PREFIX, level, index), { hashes: hashes.toString('base64') }));

/**
 * Bundles differ only in their first leaf, so that 100 million leaves need few hashes. Returns the edge of
 * their tree.
 */
async function writeBundles(data: string, rows: Rows, count: number): Promise<TreeEdge> {
  const blank = blankTile(0);
  const above = blankTile(1);
  const roots: Buffer[] = [];
  for (let number = 0; number < count; number += 1) {
    const leaves = Buffer.concat([hash('sha256', String(number), 'buffer'), blank.subarray(HASH_SIZE)]);
    const top = Buffer.concat([rootOf(leaves), above.subarray(HASH_SIZE)]);
    const bytes = encodeBundle([leaves, ...Array(TILE_WIDTH - 1).fill(blank), top]);
    const sha256 = hash('sha256', bytes);
    await bundlesInFolder(data).write(sha256, bytes);
    await rows.commit(
      bundleTable.insert(bundleId(PREFIX, number), { first: number * BUNDLE_LEAVES, sha256 }),
    );
    roots.push(rootOf(top));
  }
  // The roots of the bundles are the hashes of level 2, so they are the leaves of a tree that is two levels
  // lower.
  const upper = TreeEdge.blank(0);
  upper.append(Buffer.concat(roots));
  const partial = [Buffer.alloc(0), Buffer.alloc(0)] as Buffer[];
  for (const { level, index, hashes } of upper.changed) {
    await writeTile(rows, level + 2, index, hashes);
    partial[level + 2] = hashes.length < TILE_WIDTH * HASH_SIZE ? hashes : Buffer.alloc(0);
  }
  return new TreeEdge(count * BUNDLE_LEAVES, partial);
}
