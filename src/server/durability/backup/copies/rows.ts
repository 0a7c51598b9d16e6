/**
 * Searches the archives (recovery points and snapshots) of a backup repository for the newest intact copies
 * of database rows.
 */

import { stateOf } from '../../../platform/audit/fresh-rows/state-map.ts';
import type { Row, RowRef } from '../../../platform/database/contract.ts';
import { ignoreDamage } from '../errors.ts';
import { checkArchive } from '../repository/archive.ts';
import { type RecordHeader, rowOfRecord } from '../repository/recovery-point.ts';
import { listNumbered, pointNumberOf, type Repository } from '../repository/repository.ts';
import { salvageRecords } from '../repository/salvage.ts';
import type { RequiredRow } from './contract.ts';

export const rowKey = ({ table, id }: RowRef): string => `${table} ${id}`;

export type RowRecord = readonly [Extract<RecordHeader, { 0: 'row' }>, Buffer];

/**
 * Returns the newest record of each row that passes `isGood`. Unless the reference has a `state` (the hash of
 * the required version), the search for a row ends at the row's deletion, or at an intact snapshot that lacks
 * the row. So the search usually reads no further back than the last snapshot. Without `recordsOf`, damaged
 * archives are searched too, so `isGood` MUST check the MAC.
 */
export async function findRows(
  repository: Repository,
  refs: readonly RequiredRow[],
  isGood: (row: Row, archive: string) => Promise<boolean> | boolean,
  lastPoint = Number.POSITIVE_INFINITY,
  recordsOf = (name: string): AsyncIterable<RowRecord> => salvageRecords(repository, name, 'row'),
): Promise<readonly Row[]> {
  let wanted = new Set(refs.map(rowKey));
  const states = new Map(refs.flatMap((ref) => (ref.state === undefined ? [] : [[rowKey(ref), ref.state]])));
  const found: Row[] = [];
  const archives = [
    ...(await listNumbered(repository, 'points')),
    ...(await listNumbered(repository, 'snapshots')),
  ];
  for (const name of archives.sort((a, b) => pointNumberOf(a) - pointNumberOf(b)).reverse()) {
    if (wanted.size === 0) break;
    if (pointNumberOf(name) > lastPoint) continue;
    // The rows whose search continues past a snapshot: those with a `state`, and those that have a bad record
    // here.
    const existing = new Set(states.keys());
    for await (const [head, body] of recordsOf(name)) {
      const key = rowKey({ table: head[1], id: head[2] });
      if (!wanted.has(key)) continue;
      const row = rowOfRecord(head, Buffer.from(body));
      if (states.has(key) && states.get(key) !== stateOf(row)) continue;
      const isDeletion = row.version === 0 && body.length === 0;
      if (!isDeletion && (row.isDamaged || !(await isGood(row, name)))) {
        existing.add(key);
        continue;
      }
      if (!isDeletion) found.push(row);
      wanted.delete(key);
      if (wanted.size === 0) break;
    }
    const lacksSome = name.startsWith('snapshots/') && !wanted.isSubsetOf(existing);
    if (lacksSome && (await checkArchive(repository, name).catch(ignoreDamage)))
      wanted = wanted.intersection(existing);
  }
  return found;
}
