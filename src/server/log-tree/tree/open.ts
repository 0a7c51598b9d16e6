/**
 * Assembles the audit log's Merkle tree from a node's database and engine, and connects it to log retention.
 */

import { proxiesIn } from '../../../base/net/proxy.ts';
import type { Audit } from '../../platform/audit/open-audit.ts';
import type { RetentionRules } from '../../platform/audit/retention.ts';
import { treeTable } from '../../platform/audit/tree-rows.ts';
import type { Store } from '../../platform/database/contract.ts';
import { openRows } from '../../platform/database/rows.ts';
import type { ApiProcessRows, RowAuthenticator } from '../../platform/database/rows-contract.ts';
import type { EventParts } from '../../platform/service/server-event.ts';
import type { StartContext } from '../../settings/start-context.ts';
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
