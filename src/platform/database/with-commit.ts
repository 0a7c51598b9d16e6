import type { Store } from './contract.ts';

/**
 * Wraps the database interface. Returns a store that uses the given `commit`, and forwards all other methods
 * to `store`.
 */
export const withCommit = (store: Store, commit: Store['commit']): Store => ({
  commit,
  get: (table, id) => store.get(table, id),
  getTogether: (refs) => store.getTogether(refs),
  scan: (table, prefix, options) => store.scan(table, prefix, options),
  count: (table, prefix) => store.count(table, prefix),
  usage: (account) => store.usage(account),
  tallies: (bucket) => store.tallies(bucket),
  changes: (position, limit) => store.changes(position, limit),
  position: () => store.position(),
  erase: () => store.erase(),
  eraseAll: () => store.eraseAll(),
  readSnapshot: () => store.readSnapshot(),
  verify: () => store.verify(),
  damage: () => store.damage(),
  close: () => store.close(),
});
