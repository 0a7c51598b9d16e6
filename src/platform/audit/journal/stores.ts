/**
 * Opens a `JournalStore` (store.ts): in files beside SQLite for a single server, or in PostgreSQL for a node
 * of a cluster. All other code uses only that interface.
 */
export { openLocalStore } from './local/store.ts';
export { PostgresJournalStore } from './postgres-store.ts';
