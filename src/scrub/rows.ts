/**
 * Checks the MACs of all database rows, and replaces a damaged row with its copy from the backup.
 *
 * An authentic copy is not necessarily current: the backup may lag, or an attacker may have removed its
 * newest recovery points. An attacker with write access to the database could then damage the row of a
 * revoked permission, so that the repair brings back its earlier state. A copy is therefore used only with
 * corroborating evidence that it equals the row that was damaged. See `isCorroborated`.
 *
 * This is part of the scrub, the background task that finds and repairs damage. A row's *state* is the hash
 * of its version and content.
 */

import { recordTampering } from '@lockholm/audit-tree/tampering';
import type { BackupCopies, RequiredRow } from '@lockholm/backup/readers';
import { HAND_OVER_ROW, progressTable } from '@lockholm/backup/state';
import { type Clock, DAY_MS } from '@lockholm/base/clock';
import { assertDefined } from '@lockholm/base/ids';
import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import { ABSENT, keyOf, stateOf } from '@lockholm/platform/audit/fresh-rows/state-map';
import { entryOfDamaged } from '@lockholm/platform/database/charges';
import type { Row, RowRef, Store } from '@lockholm/platform/database/contract';
import { leaderTable } from '@lockholm/platform/database/nodes';
import { encodeContent } from '@lockholm/platform/database/row-content';
import type { RowAuthenticator, Rows } from '@lockholm/platform/database/rows-contract';
import type { Tables } from '@lockholm/platform/database/table';
import { emptiedTables } from '@lockholm/recovery/emptied-tables';
import { hasRowMacs } from '@lockholm/seal-rotation/row-macs';
import type { Check, Damage, RowSuspect, Step, Suspect } from './contract.ts';

const PAGE = 200;

/**
 * Returns whether a damaged row can simply be deleted. Such a row is in no backup, and the server either does
 * not need it or writes it again. Authorization depends on none of these rows, so an attacker who can damage
 * one could just as well delete it. If the leader's row is deleted, its commits fail and the nodes elect a
 * leader again.
 */
const isDisposable = ({ table, id }: RowRef, tables: RowParts['tables']): boolean =>
  table === leaderTable.name ||
  (table === progressTable.name ? id !== HAND_OVER_ROW : emptiedTables(tables).includes(table));

export interface RowParts {
  readonly store: Pick<Store, 'scan' | 'commit'>;
  readonly freshRows: Pick<FreshRows, 'stateInJournal' | 'readUnchecked'>;
  readonly rows: Rows;
  readonly clock: Pick<Clock, 'now'>;
  readonly authenticator: RowAuthenticator;
  readonly tables: Pick<Tables, 'allTables'>;
  readonly copies: Pick<BackupCopies, 'findRows'> | undefined;
}

/**
 * Returns the daily check of every row's MAC. For the rows that authorization depends on, the database layer
 * also compares each scanned page with the audit log, and raises its own alert.
 */
export const rowsCheck = ({
  store,
  authenticator,
  tables,
}: Pick<RowParts, 'store' | 'authenticator' | 'tables'>): Check => ({
  name: 'rows',
  everyMs: () => DAY_MS,
  async *walk(cursor): AsyncGenerator<Step> {
    const [first = '', start = '']: string[] = JSON.parse(cursor ?? '[]');
    const names = tables.allTables.map(({ name }) => name).filter(hasRowMacs);
    for (const table of names.filter((name) => name >= first).sort())
      for (let after: string | undefined = table === first ? start : ''; after !== undefined; ) {
        const page: readonly Row[] = await store.scan(table, '', { after, limit: PAGE, marksRefused: true });
        const rows = page.filter(({ isRefused }) => !isRefused);
        const valid = await authenticator.verify(rows);
        yield {
          cursor: JSON.stringify([table, page.at(-1)?.id ?? after]),
          items: rows.length,
          bytes: rows.reduce((sum, { content }) => sum + content.length, 0),
          suspects: rows.filter((_, i) => !valid[i]).map(({ id }) => ({ kind: 'row', table, id })),
        };
        after = page[PAGE - 1]?.id;
      }
  },
});

/** Confirms that a row is damaged, and replaces it with a corroborated copy from the backup. */
export class RowRepairs {
  readonly #parts: RowParts;
  /**
   * The backup's copies of rows, for each batch of suspects (rows that appear damaged). A lookup can read a
   * whole snapshot, so a batch shares one lookup.
   */
  readonly #lookups = new WeakMap<readonly Suspect[], Promise<ReadonlyMap<string, Row>>>();

  constructor(parts: RowParts) {
    this.#parts = parts;
  }

  async examine({ table, id }: RowSuspect, batch: readonly Suspect[]): Promise<Damage | undefined> {
    const found = await this.readDamaged({ table, id });
    if (found === undefined) return undefined;
    const repair = async (): Promise<boolean> => {
      if (isDisposable(found, this.#parts.tables)) return this.write(found, found, undefined);
      const lookUp = () => this.lookUp(batch.filter((each) => each.kind === 'row'));
      const copy = (await this.#lookups.getOrInsertComputed(batch, lookUp)).get(keyOf(found));
      if (copy === undefined || !(await this.isCorroborated(copy, found))) return false;
      await this.alertIfDeciding(found);
      return this.write(found, found, copy);
    };
    return { name: `row ${table} ${id}`, repair };
  }

  /** Raises the alert for tampering if the row affects authorization. Call it before the repair. */
  async alertIfDeciding(ref: RowRef): Promise<void> {
    const { freshRows, rows, clock } = this.#parts;
    if ((await freshRows.stateInJournal(ref)) !== 'not-deciding')
      await recordTampering(rows, ref, clock.now());
  }

  /** Returns the stored row if its MAC is wrong, or undefined if the row is intact or absent. */
  async readDamaged(ref: RowRef): Promise<Row | undefined> {
    const { freshRows, authenticator } = this.#parts;
    if (!hasRowMacs(ref.table)) return undefined;
    const row = await freshRows.readUnchecked(ref);
    return row === undefined || (await authenticator.verify([row]))[0] ? undefined : row;
  }

  /**
   * Returns the backup's authentic copies of the rows, by key. If the audit log has a state for a row, this
   * looks for the copy with that state, and otherwise for the newest copy.
   */
  async lookUp(refs: readonly RowRef[]): Promise<ReadonlyMap<string, Row>> {
    const { copies, authenticator, freshRows } = this.#parts;
    const wanted = refs.map(async ({ table, id }): Promise<RequiredRow> => {
      const current = await freshRows.stateInJournal({ table, id });
      return typeof current === 'string' || current.state === ABSENT
        ? { table, id }
        : { table, id, ...current };
    });
    const all = await Promise.all(wanted);
    const rows = (await copies?.findRows(all)) ?? [];
    const valid = await authenticator.verify(rows);
    return new Map(rows.filter((_, i) => valid[i]).map((row) => [keyOf(row), row]));
  }

  /**
   * Returns whether there is corroborating evidence that the backup's `copy` is the row's current state.
   *
   * For a row that authorization depends on, the evidence is the audit log, which records the current state.
   * For any other row, it is the damaged row `found`. A flipped bit leaves either the MAC intact, or the
   * version and content, and either identifies one state. An attacker could plant an old MAC or old content,
   * but could just as well write back the whole old row.
   */
  async isCorroborated(copy: Row, found: Row | undefined): Promise<boolean> {
    const current = await this.#parts.freshRows.stateInJournal(copy);
    if (current !== 'not-deciding') return current !== 'unknown' && current.state === stateOf(copy);
    return (
      found !== undefined && (Buffer.compare(found.mac, copy.mac) === 0 || stateOf(found) === stateOf(copy))
    );
  }

  /** Returns the placeholder for a lost row, or undefined if its table defines none. */
  async placeholderFor({ table, id }: RowRef, now: number): Promise<Row | undefined> {
    const { tables, authenticator } = this.#parts;
    const value = tables.allTables.find(({ name }) => name === table)?.standIn?.(id, now);
    if (value === undefined) return undefined;
    const row = { table, id, version: 1, content: encodeContent(value) };
    const [mac] = await authenticator.authenticate([row]);
    return { ...row, mac: assertDefined(mac, 'MAC') };
  }

  /** Replaces or removes a row. Rejects with StoreError `conflict` if a commit has changed it meanwhile. */
  async write({ table, id }: RowRef, found: Row | undefined, row: Row | undefined): Promise<true> {
    const { store, tables } = this.#parts;
    // Subtract a removed row from the usage totals. Otherwise garbage collection would report it as missing.
    const charges = tables.allTables.find(({ name }) => name === table)?.charges ?? 'none';
    const refund = found && !row ? entryOfDamaged(table, charges, id, -1) : undefined;
    await store.commit({
      repairs: [{ table, id, foundMac: found?.mac, row }],
      ...(refund && { entries: [refund] }),
    });
    return true;
  }
}
