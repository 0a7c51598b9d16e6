/**
 * Searches the archives (recovery points and snapshots) of a backup repository for the newest intact copies
 * of database rows.
 */

import { stateOf } from '@lockholm/platform/audit/fresh-rows/state-map';
import type { Row, RowRef } from '@lockholm/platform/database/contract';
import { ignoreDamage } from '../errors.ts';
import { checkArchive } from '../repository/archive.ts';
import { type RecordHeader, rowOfRecord } from '../repository/recovery-point.ts';
import { listNumbered, pointNumberOf, type Repository } from '../repository/repository.ts';
import { salvageRecords } from '../repository/salvage.ts';
import type { RequiredRow } from './contract.ts';

export const rowKey = ({ table, id }: RowRef): string => `${table} ${id}`;

export type RowRecord = readonly [Extract<RecordHeader, { 0: 'row' }>, Buffer];

/** The state of `findRows`. Rows are identified by their `rowKey`. */
interface RowSearch {
  /** The rows whose search has not ended. */
  wanted: Set<string>;
  /** The hash of the required version, for the rows that have one. */
  readonly states: ReadonlyMap<string, RequiredRow['state']>;
  readonly found: Row[];
  readonly isGood: (row: Row, archive: string) => Promise<boolean> | boolean;
}

/**
 * Returns the newest record of each row that passes `isGood`. Unless the reference has a `state` (the hash of
 * the required version), the search for a row ends at the row's deletion, or at an intact snapshot that lacks
 * the row. So the search usually reads no further back than the last snapshot. Without `recordsOf`, damaged
 * archives are searched too, so `isGood` MUST check the MAC.
 */
export async function findRows(
  repository: Repository,
  refs: readonly RequiredRow[],
  isGood: RowSearch['isGood'],
  recordsOf = (name: string): AsyncIterable<RowRecord> => salvageRecords(repository, name, 'row'),
): Promise<readonly Row[]> {
  const states = new Map(refs.flatMap((ref) => (ref.state === undefined ? [] : [[rowKey(ref), ref.state]])));
  const search: RowSearch = { wanted: new Set(refs.map(rowKey)), states, found: [], isGood };
  for (const name of await listNewestFirst(repository)) {
    if (search.wanted.size === 0) break;
    const badRows = await searchArchive(search, name, recordsOf(name));
    if (!name.startsWith('snapshots/')) continue;
    // The rows whose search continues past a snapshot: those with a `state`, and those that have a bad record
    // here.
    const continued = badRows.union(states);
    if (search.wanted.isSubsetOf(continued)) continue;
    if (await checkArchive(repository, name).catch(ignoreDamage))
      search.wanted = search.wanted.intersection(continued);
  }
  return search.found;
}

/** Lists the recovery points and snapshots. A snapshot comes before the point that has the same number. */
async function listNewestFirst(repository: Repository): Promise<readonly string[]> {
  const points = await listNumbered(repository, 'points');
  const snapshots = await listNumbered(repository, 'snapshots');
  return [...points, ...snapshots].sort((a, b) => pointNumberOf(a) - pointNumberOf(b)).reverse();
}

/**
 * Ends the search for each wanted row that has a good record or a deletion in one archive. Returns the wanted
 * rows that have a bad record there.
 */
async function searchArchive(
  { wanted, states, found, isGood }: RowSearch,
  archive: string,
  records: AsyncIterable<RowRecord>,
): Promise<ReadonlySet<string>> {
  const badRows = new Set<string>();
  for await (const [head, body] of records) {
    const [, table, id] = head;
    const key = rowKey({ table, id });
    if (!wanted.has(key)) continue;
    const row = rowOfRecord(head, Buffer.from(body));
    if (states.has(key) && states.get(key) !== stateOf(row)) continue;
    const isDeletion = row.version === 0 && body.length === 0;
    if (isDeletion) wanted.delete(key);
    else if (row.isDamaged || !(await isGood(row, archive))) badRows.add(key);
    else {
      found.push(row);
      wanted.delete(key);
    }
    if (wanted.size === 0) break;
  }
  return badRows;
}
