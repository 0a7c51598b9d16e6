/**
 * The interface for a restore, which fills a new database with rows that keep their versions and MACs.
 *
 * A restore first assembles the rows in SQLite, with `openStoreLoader`. If the target is PostgreSQL, it must
 * be empty (`requireEmpty`). `loadRows` then copies the rows there, and nodes wait until `completeRestore`.
 */
export { completeRestore, hasData, lastRestore, loadRows, requireEmpty } from './postgres/loader.ts';
export { openDiskMap, openStoreLoader, type StoreLoader } from './sqlite/loader.ts';
