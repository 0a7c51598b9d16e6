/** Reads the last uses, counts, deliveries and counters that commit 3af76ff0 kept in one row each. */
import { hash } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import { PARTITION } from '../../base/ids.ts';
import type { Log } from '../../base/log.ts';
import type { JsonObject } from '../../base/text/json.ts';
import type { ServerJournal } from '../platform/audit/contract.ts';
import { entryFacts } from '../platform/audit/entry-facts.ts';
import { Fold } from '../platform/audit/follower/fold.ts';
import { Snapshots } from '../platform/audit/follower/snapshots.ts';
import { type AccessKeyUse, accessKeyUses } from '../platform/audit/views/access-key-uses.ts';
import { lastCounters, openSessions } from '../platform/audit/views/counters.ts';
import { type DeclarationsEntry, declarationTimes } from '../platform/audit/views/declarations.ts';
import { type Delivery, deliveries, pairOf } from '../platform/audit/views/deliveries.ts';
import { countName, outputCounts } from '../platform/audit/views/key-outputs.ts';
import { type KeyUsage, keyUsage, trackingStart } from '../platform/audit/views/last-usage.ts';
import { VIEWS } from '../platform/audit/views/views.ts';
import type { Row, Store } from '../platform/database/contract.ts';
import { decodeRow } from '../platform/database/row-content.ts';
import type { RowAuthenticator } from '../platform/database/rows-contract.ts';
import { scanPages } from '../platform/database/scan-all.ts';
import { settingTable } from '../platform/database/table.ts';

export interface SnapshotConversion {
  /** It MUST NOT compare rows with their states, which are not loaded yet. */
  readonly store: Store;
  readonly authenticator: RowAuthenticator;
  /** It MUST be open. */
  readonly journal: Pick<ServerJournal, 'name' | 'read' | 'size' | 'first'>;
  readonly clock: Clock;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

export const VIEWS_TABLE = 'last-usage';
export const DECLARATIONS_PREFIX = 'declaration-entries/';

/** The row `position/<journal>`. */
interface Position {
  readonly index: number;
  readonly leaf?: string;
  readonly since: number;
  readonly open?: readonly (readonly [session: string, lane: string, node?: string])[];
  /** The serial number of each list of rows. */
  readonly inventory?: Readonly<Record<string, number>>;
  readonly needsRebuild?: boolean;
  readonly hasGap?: boolean;
}

/** `value` is undefined if the row is not authentic. */
type ViewRow = { readonly id: string; readonly value: JsonObject | undefined };

const SAVED_AT_ONCE = 5000;

/**
 * Adds the authentic rows to the snapshot of the views. If any row is forged, older or missing, the snapshot gets the
 * index 0 and no counts, so that the follower reads the whole journal, and records a gap if retention has shortened it.
 * Rejects with StoreError `conflict` if another node converts too.
 */
export async function convertViews(parts: SnapshotConversion): Promise<void> {
  const { journal, clock, log } = parts;
  const snapshots = new Snapshots({ ...parts, name: VIEWS });
  let base = await snapshots.load();
  if (base.generation > 0 && base.converted === undefined) return;
  const positions = await Array.fromAsync(readRows(parts, 'position/'));
  const found = positions.find(({ id }) => id === `position/${journal.name}`) ?? positions[0];
  const stored = found?.value as Position | undefined;
  const checked = found && stored && (await hashIfComplete(parts, stored, nodeOf(found.id)));
  let position = checked === undefined ? undefined : stored;
  let [fold, rows] = [new Fold([], 0), 0];
  let [after, read] = base.converted ?? ['', position === undefined ? 'without counts' : ''];
  for await (const row of readRows(parts, '', after)) {
    [after, read] = [row.id, hashWith(read, row)];
    if (row.value !== undefined) addRow(fold, row.id, row.value, position);
    if (++rows % SAVED_AT_ONCE !== 0) continue;
    base = await snapshots.save(base, { index: 0, converted: [after, read] }, fold.toEdit());
    fold = new Fold([], 0);
    log.info('the rows that were derived from the audit log are being converted', { rows });
  }
  // A database writer could have shown the check other rows than this start, or an earlier one, has converted.
  if (read !== checked) position = undefined;
  if (position === undefined)
    log.warn('derived rows of the earlier release are forged or missing, so the whole audit log is read');
  const { index = 0, leaf, since, open = [] } = position ?? {};
  if (since !== undefined) fold.put(trackingStart, '', '', since);
  const sessions = openSessions(journal.name);
  for (const [session, , node = journal.name] of open) fold.put(sessions, '', session, node);
  if (stored?.hasGap || (position === undefined && journal.size < (stored?.index ?? 1)))
    deliveries.gap?.(clock.now(), (...value) => fold.put(deliveries, ...value));
  await addDeclarations(parts, fold, index);
  await snapshots.save(base, { index, leaf }, fold.toEdit());
  await snapshots.sweep();
}

const nodeOf = (id: string): string => id.slice(id.lastIndexOf('/') + 1);
const nameOf = (id: string): string => hash('sha256', id, 'hex').slice(0, 24);
const hashWith = (before: string, row: ViewRow): string => hash('sha256', before + JSON.stringify(row));

/** The MAC of these rows covers the hash of their content. */
function readRows({ store, authenticator }: SnapshotConversion, prefix: string, after?: string) {
  return scanPages<ViewRow>(async (page) => {
    const rows = await store.scan(VIEWS_TABLE, prefix, { ...(after && { after }), ...page });
    const covered = rows.map((row) => ({
      ...withShortMac(row),
      content: hash('sha256', row.content, 'buffer'),
    }));
    const valid = await authenticator.verify(covered);
    return rows.map((row, i) => ({
      id: row.id,
      value: valid[i] ? decodeRow<JsonObject>(row).value : undefined,
    }));
  }, 100);
}

/** A huge MAC would fail the whole message to the engine. */
const withShortMac = (row: Row): Row => ({ ...row, mac: row.mac.subarray(0, 64) });

/** Returns a hash of all rows if they are authentic, and each that the position's lists name exists and is not older. */
async function hashIfComplete(parts: SnapshotConversion, position: Position, node: string) {
  const { inventory = {}, needsRebuild } = position;
  const wanted = new Map<string, number>();
  for (const [name, serial] of Object.entries(inventory)) {
    const [list] = await Array.fromAsync(readRows(parts, `inventory/${name}/${node}`));
    if (list?.value === undefined || Number(list.value.serial) < serial) return undefined;
    for (const serials of Object.values(list.value.topics ?? {}))
      for (const [row, listed] of Object.entries(serials as JsonObject)) wanted.set(row, Number(listed));
  }
  let read = '';
  for await (const row of readRows(parts, '')) {
    if (row.value === undefined) return undefined;
    if (Number(row.value.serial ?? 0) >= (wanted.get(nameOf(row.id)) ?? 0)) wanted.delete(nameOf(row.id));
    read = hashWith(read, row);
  }
  return wanted.size === 0 && needsRebuild !== true ? read : undefined;
}

function addRow(fold: Fold, id: string, row: JsonObject, position: Position | undefined): void {
  const { serial: _serial, run: _run, ...value } = row;
  const [kind, first = '', second = '', third = ''] = id.split('/');
  const keyArn = `arn:${PARTITION}:kms:${second}:${first}:key/${third}`;
  if (kind === 'usage') fold.put(keyUsage, keyArn, '', value as KeyUsage);
  else if (kind === 'access-key') fold.put(accessKeyUses, first, '', value as AccessKeyUse);
  else if (kind === 'receipt') {
    const pair = pairOf(value as Delivery);
    fold.put(
      deliveries,
      id.slice('receipt/'.length, -`/${pair}/${nodeOf(id)}`.length),
      pair,
      value as Delivery,
    );
  } else if (kind === 'counter' && position?.open?.some(([session]) => session === second))
    fold.put(lastCounters, second, third, [String(value.key), Number(value.last)]);
  else if (kind === 'handed' && position !== undefined) {
    fold.put(outputCounts, keyArn, 'ciphertexts', Number(value.ciphertexts));
    for (const clear of ['dataKeys', 'plaintexts'])
      for (const [principal, count] of Object.entries(value[clear] ?? {}))
        fold.put(outputCounts, keyArn, countName(clear, principal), Number(count));
  }
}

/** The list of declarations had an index of its own, so the entries from there to `end` are added. */
async function addDeclarations(
  { store, authenticator, journal, clock }: SnapshotConversion,
  fold: Fold,
  end: number,
) {
  const row = await store.get(settingTable.name, DECLARATIONS_PREFIX + journal.name);
  const isAuthentic = row !== undefined && (await authenticator.verify([withShortMac(row)]))[0];
  const list = isAuthentic
    ? decodeRow<{ index: number; entries: DeclarationsEntry[] }>(row).value
    : undefined;
  const { index = 0, entries = [] } = list ?? {};
  for (const { id = '', time } of entries) fold.put(declarationTimes, '', id, time);
  if (index < journal.first) fold.put(declarationTimes, '', '', clock.now());
  for await (const entry of journal.read(index, 'own')) {
    if (entry.index >= end) break;
    declarationTimes.apply(entry, entryFacts(entry), (...value) => fold.put(declarationTimes, ...value));
  }
}
