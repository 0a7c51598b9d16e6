/**
 * Loads the database rows of a restore, and keeps the damaged ones apart.
 *
 * A damaged row must not be left out, because a missing Deny or lock would grant something. Nor may the
 * restore act on the row's content. So it is added after the content has been restored, unless the repository
 * still has an intact copy to use instead.
 */

import type { Row } from '@lockholm/platform/database/contract';
import type { StoreLoader } from '@lockholm/platform/database/restore';
import { decodeRow } from '@lockholm/platform/database/row-content';
import type { Table } from '@lockholm/platform/database/table';
import { findRows, type RowRecord, rowKey } from '../copies/rows.ts';
import { ignoreDamage } from '../errors.ts';
import { type Archive, openArchive, readRecords } from '../repository/archive.ts';
import { historyOf } from '../repository/histories.ts';
import type { CopiedRow, RecoveryPoint } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';

const isSame = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

/**
 * Whether the second row is the damaged row as it was before the damage. Damage leaves either the MAC intact,
 * or the version and the content, so an older state of the row never passes. The restored server checks the
 * MAC, as it does for every row. Only the row of the domain state (the encrypted list of the server's
 * top-level keys) has no MAC.
 */
function isOriginalOf(damaged: Row, { version, content, mac }: Row): boolean {
  const hasSameValue = version === damaged.version && isSame(content, damaged.content);
  const hasSameMac = isSame(mac, damaged.mac) && (mac.length > 0 || version === damaged.version);
  return hasSameValue !== hasSameMac;
}

/** Passes intact rows to the new database, and collects the damaged ones. */
export class TargetRows {
  readonly #put: StoreLoader['put'];
  readonly #files: ReadonlyMap<string, Table<object>['files']>;
  readonly #damaged = new Map<string, Row>();

  constructor(put: StoreLoader['put'], tables: readonly Table<object>[]) {
    this.#put = put;
    this.#files = new Map(tables.map(({ name, files }) => [name, files]));
  }

  /** The rows that are damaged in their latest state. They have not been loaded. */
  get damaged(): readonly Row[] {
    return [...this.#damaged.values()];
  }

  /** Adds one state of a row. The states of a row MUST be added in order. */
  readonly add = (row: CopiedRow): void => {
    const isDamaged = row.isDamaged === true || !this.#canListFiles(row);
    if (isDamaged) this.#damaged.set(rowKey(row), { ...row, content: Buffer.from(row.content) });
    else if (this.#damaged.size > 0) this.#damaged.delete(rowKey(row));
    // Version 0 is a deletion, which removes any earlier state of a damaged row.
    this.#put(isDamaged ? { ...row, version: 0 } : row);
  };

  /**
   * Loads the good copies of damaged rows, from the intact archives up to `point`, and returns the archives
   * that they came from. The first start MUST authenticate those archives: the restore writes the files that
   * a row names, so a forged row could replace the audit log.
   */
  async repair(repository: Repository, point: RecoveryPoint): Promise<readonly Archive[]> {
    if (this.#damaged.size === 0) return [];
    const damaged = this.#damaged;
    const opened = new Map<string, Archive>();
    const used = new Set<string>();
    async function readWhole(name: string): Promise<readonly RowRecord[]> {
      const archive = await openArchive<RecoveryPoint>(repository, name);
      // The first start cannot authenticate the archives of an earlier seal.
      if (archive.summary.seal !== point.seal) return [];
      const records: RowRecord[] = [];
      for await (const [head, body] of readRecords(repository, archive))
        if (head[0] === 'row' && damaged.has(rowKey({ table: head[1], id: head[2] })))
          records.push([head, Buffer.from(body)]);
      if (records.length > 0) opened.set(name, archive);
      return records;
    }
    async function* recordsOf(name: string): AsyncGenerator<RowRecord> {
      yield* (await readWhole(name).catch(ignoreDamage)) ?? [];
    }
    function isGood(row: Row, archive: string): boolean {
      const isOriginal = isOriginalOf(damaged.get(rowKey(row)) ?? row, row);
      if (isOriginal) used.add(archive);
      return isOriginal;
    }
    for (const row of await findRows(historyOf(repository, point), this.damaged, isGood, recordsOf))
      this.add(row);
    return [...used].flatMap((name) => opened.get(name) ?? []);
  }

  /**
   * Whether the row can be parsed to list its files. A restore cannot check MACs, so it treats a row that
   * cannot be parsed as damaged.
   */
  #canListFiles(row: Row): boolean {
    const files = this.#files.get(row.table) ?? 'none';
    try {
      if (files !== 'none' && row.version > 0) files.of(decodeRow<object>(row).value);
      return true;
    } catch {
      return false;
    }
  }
}
