/**
 * Assembles the audit log's Merkle tree from a node's database and engine, and connects it to log retention.
 */

import { proxiesIn } from '@lockholm/base/net/proxy';
import type { Audit } from '@lockholm/platform/audit/open-audit';
import type { RetentionRules } from '@lockholm/platform/audit/retention';
import { treeTable } from '@lockholm/platform/audit/tree-rows';
import type { Store } from '@lockholm/platform/database/contract';
import { openRows } from '@lockholm/platform/database/rows';
import type { ApiProcessRows, RowAuthenticator } from '@lockholm/platform/database/rows-contract';
import type { EventParts } from '@lockholm/platform/service/server-event';
import type { StartContext } from '@lockholm/settings/start-context';
import type { BundleStore } from './bundle-store.ts';
import { recordExpiry } from './digests.ts';
import { Leaves } from './leaves.ts';
import type { TreeParts } from './parts.ts';
import { Tiles } from './tiles.ts';
import { ServerTree } from './tree.ts';

interface TreeStart extends StartContext, Pick<TreeParts, 'engine' | 'historyFile'> {
  readonly backedUp: () => Promise<unknown>;
  readonly rows: ApiProcessRows;
  readonly store: Store;
  readonly bundles: BundleStore;
  readonly authenticator: RowAuthenticator;
  readonly audit: Pick<Audit, 'watchEntries'>;
  readonly events: EventParts & Pick<TreeParts, 'journal'>;
}

export interface OpenTree {
  readonly tree: ServerTree;
  /** Records that old entries are about to expire. */
  readonly announceExpiry: RetentionRules['announce'];
}

/**
 * Opens the tree. Checkpoints (the tree's signed size and root) are signed only on demand until the caller
 * starts `tree.lead`.
 */
export async function openServerTree(apiProcess: TreeStart): Promise<OpenTree> {
  const { live, log, closing, store, events } = apiProcess;
  const { rows, engine, authenticator, bundles } = apiProcess;
  const leaves = new Leaves(events.journal);
  closing.defer(apiProcess.audit.watchEntries(leaves.add));
  const treeRows = await openRows(store, authenticator, { cacheRows: 1, damage: rows.damage });
  const tree = new ServerTree({
    ...events,
    leaves,
    rows,
    treeRows,
    tiles: new Tiles({ rows: treeRows, store: bundles, leaves, log }),
    engine,
    historyFile: apiProcess.historyFile,
    backedUp: apiProcess.backedUp,
    witnesses: () => live.current.witnesses,
    proxies: proxiesIn(live.current),
    report: (error) => log.warn('the tree of the log needs attention', { error }),
  });
  closing.defer(() => tree.close());
  // Load the tree whenever it changes. Any node may be the next leader, so each must remember the latest tree
  // to detect a rollback.
  closing.defer(rows.watch(treeTable, () => void tree.status()));
  return { tree, announceExpiry: (first, days) => recordExpiry({ ...events, treeRows }, first, days) };
}
