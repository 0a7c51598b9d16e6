/** Connects the tree over the journal with a node's store, engine and retention. */
import { findProof } from '../../log/tree/anchor.ts';
import { Leaves } from '../../log/tree/leaves.ts';
import { ServerTree } from '../../log/tree/tree.ts';
import { treeTable } from '../../platform/audit/tree-rows.ts';
import { openRows } from '../../platform/database/rows.ts';
import type { StartContext, StoreAndJournal } from './store-and-journal.ts';
import type { Unsealed } from './unseal.ts';

/** The caller starts `lead`. Until then, checkpoints are signed only on demand. */
export async function openServerTree(
  { settings, live, log, closing }: StartContext,
  { store, audit, events, fileJournal, retention, freshRows }: StoreAndJournal,
  { rows, engine, authenticator }: Unsealed,
): Promise<ServerTree> {
  const leaves = new Leaves(events.journal);
  if (fileJournal !== undefined) fileJournal.onWrite = leaves.add;
  const tree = new ServerTree({
    ...events,
    leaves,
    rows,
    treeRows: await openRows(store, authenticator, { cacheRows: 1 }),
    engine,
    data: settings.data,
    witnesses: () => live.current.witnesses,
    anchorRows: (kept) => freshRows.anchor(kept, () => findProof(rows)),
    checkViews: audit.checkViews,
    report: (error) => log.warn('no checkpoint was signed', { error }),
  });
  retention.treeNeeds = () => tree.needed;
  closing.defer(() => tree.close());
  // Any node may be the next leader, so each remembers every head.
  closing.defer(rows.watch(treeTable, () => void tree.status()));
  return tree;
}
