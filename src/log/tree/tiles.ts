/**
 * Keeps the tiles of the tree. If all stayed in rows, every call would enlarge the database for ever, and with it each
 * erasure and each snapshot. So only the newest tiles are rows, which commit together with the head. When 65,536 leaves
 * are complete, their tiles move into a bundle, which never changes and is named by one small row.
 *
 * A bundle is durable before the commit that names it and deletes its tiles, so a kill only causes it to be written again.
 */
import { hash } from 'node:crypto';
import type { Log } from '../../core/log.ts';
import { blankTile, TILE_BYTES, TILE_WIDTH, TileTree, TreeEdge } from '../../core/tlog/tiles.ts';
import { JournalError } from '../../platform/audit/contract.ts';
import {
  type Bundle,
  bundleId,
  bundleTable,
  headOf,
  type TreeRecord,
  tileId,
  tileTable,
  treeTable,
} from '../../platform/audit/tree-rows.ts';
import { RowError, type Rows, type RowsChange, type Stored } from '../../platform/database/rows-contract.ts';
import { joinChanges, type Table } from '../../platform/database/table.ts';
import {
  BUNDLE_BYTES,
  BUNDLE_LEAVES,
  encodeBundle,
  readTile,
  type TileSource,
  tilesOfBundle,
} from './bundle.ts';
import type { BundleStore } from './bundle-store.ts';
import type { Leaves } from './leaves.ts';

export interface TilesParts {
  readonly rows: Rows;
  readonly store: BundleStore;
  readonly leaves: Pick<Leaves, 'read'>;
  readonly log: Pick<Log, 'info' | 'warn' | 'error'>;
}

const ROWS_AT_ONCE = 32;
/** A backlog is reported after each so many bundles. */
const REPORT_EVERY = 100;

export class Tiles {
  readonly #parts: TilesParts;
  readonly #source: TileSource;
  readonly #rebuilding = new Map<string, Promise<Buffer | undefined>>();

  constructor(parts: TilesParts) {
    this.#parts = parts;
    this.#source = {
      get: async (table, id) => (await parts.rows.getTogether([[table, id]]))[0],
      store: parts.store,
      rebuild: (bundle) => this.#rebuildOnce(bundle),
    };
  }

  /** See `readTile`. */
  read(prefix: string, level: number, index: number): Promise<Buffer | undefined> {
    return readTile(this.#source, prefix, level, index);
  }

  /** Opens the tree of a record, or an earlier head of it. Rejects with TlogError. */
  open(record: TreeRecord, head = headOf(record)): Promise<TileTree> {
    return TileTree.open(head, record.first, (level, index) => this.read(record.prefix, level, index));
  }

  /** Returns a whole bundle, which it rebuilds if that is needed. If it is lost, this logs that and returns undefined. */
  async readBundle(bundle: Bundle): Promise<Buffer | undefined> {
    const bytes = await this.#parts.store.read(bundle.sha256, 0, BUNDLE_BYTES);
    return hash('sha256', bytes) === bundle.sha256 ? bytes : this.#rebuildOnce(bundle);
  }

  /** Checks one bundle, and another for each `turn`, so that damage is found while the journal can still mend it. */
  async check(record: TreeRecord, turn: number): Promise<void> {
    const first = firstBundle(record);
    const count = (record.bundled ?? first) - first;
    if (count === 0) return;
    const stored = await this.#source.get(bundleTable, bundleId(record.prefix, first + (turn % count)));
    if (stored !== undefined) await this.readBundle(stored.value);
  }

  /**
   * Moves the next tiles into a bundle, or else deletes some rows of an abandoned tree. Returns false if there was
   * nothing to do. Rejects with StoreError `conflict` if the head has changed.
   */
  async shrinkRows(head: Stored<TreeRecord>): Promise<boolean> {
    const { rows, log } = this.#parts;
    const record = head.value;
    const number = record.bundled ?? firstBundle(record);
    const left = Math.floor(record.size / BUNDLE_LEAVES) - number;
    if (left <= 0)
      return (await this.#dropAbandoned(head, tileTable)) || this.#dropAbandoned(head, bundleTable);
    if (left % REPORT_EVERY === 0) log.info('the tiles of the log are moving out of the rows', { left });
    const moved = await this.#writeBundle(record, number).catch((error: unknown) => {
      if (!(error instanceof RowError)) throw error;
      // One bad row must not keep all later tiles in the database.
      log.error('a tile of the log is damaged', { error, advice: 'run lockholm audit verify' });
      return {};
    });
    await rows.commit(joinChanges(treeTable.update(head, { ...record, bundled: number + 1 }), moved));
    return true;
  }

  /** Returns the change that replaces the tiles by the bundle. Rejects with RowError if one is forged, short or missing. */
  async #writeBundle({ prefix, first }: TreeRecord, number: number): Promise<RowsChange> {
    const { rows, store } = this.#parts;
    const places = tilesOfBundle(number);
    const ids = places.map(([level, index]) => tileId(prefix, level, index));
    const found = new Map<string, Stored<{ readonly hashes: string }>>();
    for (let at = 0; at < ids.length; at += ROWS_AT_ONCE)
      for (const row of await rows.getTogether(
        ids.slice(at, at + ROWS_AT_ONCE).map((id) => [tileTable, id] as const),
      ))
        found.set(row.id, row);
    const tiles = places.map(([level, index]) => {
      if (isBlank(first, level, index)) return blankTile(level);
      const id = tileId(prefix, level, index);
      const hashes = Buffer.from(found.get(id)?.value.hashes ?? '', 'base64');
      if (hashes.length !== TILE_BYTES) throw new RowError(`row ${tileTable.name} ${id} is short or missing`);
      return hashes;
    });
    const bytes = encodeBundle(tiles);
    const bundle = { first: Math.max(first, number * BUNDLE_LEAVES), sha256: hash('sha256', bytes) };
    await store.write(bundle.sha256, bytes);
    return joinChanges(
      bundleTable.insert(bundleId(prefix, number), bundle),
      [...found.values()].map((row) => tileTable.delete(row)),
    );
  }

  async #dropAbandoned<Row>(head: Stored<TreeRecord>, table: Table<Row>): Promise<boolean> {
    const { rows } = this.#parts;
    const own = `${head.value.prefix}/`;
    // The ids of the current tree are one range, so other rows come first, or after a last possible id.
    for (const after of [{}, { after: `${own}~` }]) {
      const [other] = await rows.scan(table, '', { ...after, limit: 1 });
      if (other === undefined || other.id.startsWith(own)) continue;
      const page = await rows.scan(table, '', { ...after, limit: ROWS_AT_ONCE });
      const deletions = page.filter(({ id }) => !id.startsWith(own)).map((row) => table.delete(row));
      await rows.commit(joinChanges(treeTable.expect(head), deletions));
      return true;
    }
    return false;
  }

  #rebuildOnce(bundle: Bundle): Promise<Buffer | undefined> {
    return this.#rebuilding.getOrInsertComputed(bundle.sha256, (name) =>
      this.#rebuild(bundle).finally(() => this.#rebuilding.delete(name)),
    );
  }

  /** The hash in the row shows whether the journal still has the same entries. */
  async #rebuild({ first, sha256 }: Bundle): Promise<Buffer | undefined> {
    const { leaves, store, log } = this.#parts;
    const number = Math.floor(first / BUNDLE_LEAVES);
    const edge = TreeEdge.blank(first);
    try {
      for await (const run of leaves.read(first, (number + 1) * BUNDLE_LEAVES)) edge.append(run.hashes);
    } catch (error) {
      if (!(error instanceof JournalError && error.code === 'corrupt')) throw error;
    }
    const made = new Map(edge.changed.map(({ level, index, hashes }) => [`${level}/${index}`, hashes]));
    const blank = blankTile(0);
    const bytes = encodeBundle(tilesOfBundle(number).map((place) => made.get(place.join('/')) ?? blank));
    const facts = { bundle: store.place(sha256) };
    if (hash('sha256', bytes) !== sha256) {
      const advice = 'the journal no longer has their entries: see docs/operate/verify-log.md';
      log.error('tiles of the log are damaged or missing', { ...facts, advice });
      return undefined;
    }
    await store.write(sha256, bytes);
    log.warn('damaged tiles of the log were rebuilt from the journal', facts);
    return bytes;
  }
}

/** Bundles that would have only blank leaves are not stored. */
const firstBundle = ({ first }: TreeRecord): number => Math.floor(first / BUNDLE_LEAVES);

const isBlank = (first: number, level: number, index: number): boolean =>
  (index + 1) * TILE_WIDTH ** (level + 1) <= first;
