/** Connects the tree over the journal with a node's store, engine and retention. */

import type { Audit } from '../../platform/audit/open-audit.ts';
import { treeTable } from '../../platform/audit/tree-rows.ts';
import type { Store } from '../../platform/database/contract.ts';
import type { PostgresStore } from '../../platform/database/postgres/store.ts';
import { openRows } from '../../platform/database/rows.ts';
import type { FrontRows, RowAuthenticator } from '../../platform/database/rows-contract.ts';
import type { EventParts } from '../../platform/service/server-event.ts';
import type { StartContext } from '../../settings/start-context.ts';
import { bundlesInDatabase, bundlesInFolder } from './bundle-store.ts';
import { recordExpiry } from './digests.ts';
import { Leaves } from './leaves.ts';
import type { TreeParts } from './parts.ts';
import { Tiles } from './tiles.ts';
import { ServerTree } from './tree.ts';

interface TreeStart extends StartContext, Pick<TreeParts, 'engine' | 'historyFile'> {
  readonly backedUp: () => Promise<unknown>;
  readonly rows: FrontRows;
  readonly store: Store;
  readonly postgres: PostgresStore | undefined;
  readonly authenticator: RowAuthenticator;
  readonly audit: Pick<Audit, 'watchEntries'>;
  readonly events: EventParts & Pick<TreeParts, 'journal'>;
  readonly retention: { treeNeeds(): number; announce(first: number, days: number): Promise<void> };
}

/** The caller starts `lead`. Until then, checkpoints are signed only on demand. */
export async function openServerTree(front: TreeStart): Promise<ServerTree> {
  const { settings, live, log, closing, store, events, retention } = front;
  const { rows, engine, authenticator, postgres } = front;
  const leaves = new Leaves(events.journal);
  closing.defer(front.audit.watchEntries(leaves.add));
  const treeRows = await openRows(store, authenticator, { cacheRows: 1 });
  const bundles = postgres ? bundlesInDatabase(postgres.database) : bundlesInFolder(settings.data);
  const tree = new ServerTree({
    ...events,
    leaves,
    rows,
    treeRows,
    tiles: new Tiles({ rows: treeRows, store: bundles, leaves, log }),
    engine,
    historyFile: front.historyFile,
    backedUp: front.backedUp,
    witnesses: () => live.current.witnesses,
    report: (error) => log.warn('the tree of the log needs attention', { error }),
  });
  retention.announce = (first, days) => recordExpiry({ ...events, treeRows }, first, days);
  retention.treeNeeds = () => tree.needed;
  closing.defer(() => tree.close());
  // Any node may be the next leader, so each remembers every head.
  closing.defer(rows.watch(treeTable, () => void tree.status()));
  return tree;
}
