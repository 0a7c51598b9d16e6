/**
 * Pads the SQLite rows that contain secrets, so that deleting such a row reliably overwrites its secret on
 * disk.
 *
 * `secure_delete` zeroes a deleted row. But when SQLite rebalances a B-tree, it moves rows between pages and
 * can leave a copy behind, which no later deletion finds. It moves only the beginning of a row, which is in
 * the tree's page. The rest is in overflow pages. Without `auto_vacuum` those never move, and `secure_delete`
 * zeroes them when they are freed.
 *
 * So a row with a secret has enough zeros before its content to push all of the content into overflow pages.
 * Once such a row is deleted or replaced, only the write-ahead log (WAL) has its content, and emptying the
 * WAL erases it.
 */
import type { TableName } from '../contract.ts';
import { PADDED_TABLES } from './padded-tables.ts';

/** SQLite's page size, in bytes. The padding is long enough only for pages of this size. */
export const PAGE_SIZE = 4096;

/** The most bytes of one row that a table's leaf page can hold: sqlite.org/fileformat2.html, section 1.6. */
export const PADDING_BYTES = PAGE_SIZE - 35;

/** Returns the length of the column `padding` in a row of this table. */
export const paddingOf = (table: TableName): number => (PADDED_TABLES.has(table) ? PADDING_BYTES : 0);
