/**
 * Stores the tiles of the audit log's Merkle tree. A tile holds up to 256 hashes.
 *
 * If all tiles stayed in database rows, every API call would permanently enlarge the database, and slow down
 * each erasure of deleted data and each backup snapshot. So only the newest tiles are rows, which are
 * committed together with the tree's head (the row with its size and root). When 65,536 leaves are complete,
 * their tiles move into a *bundle*: an immutable file that one small row refers to.
 *
 * A bundle is durable before the commit that refers to it and deletes its tiles, so after a crash it is
 * simply written again.
 *
 * The *journal* is the stored audit log. A tree that begins at a later entry has *blank* leaves in place of
 * the earlier ones.
 */
import { hash } from 'node:crypto';
import { assertDefined } from '@lockholm/base/ids';
import type { Log } from '@lockholm/base/log';
import { HASH_SIZE, rootOf } from '@lockholm/base/tlog/merkle';
import { blankTile, TILE_BYTES, TILE_WIDTH, TileTree, TreeEdge } from '@lockholm/base/tlog/tiles';
import { JournalError } from '@lockholm/platform/audit/contract';
import {
  type Bundle,
  bundleId,
  bundleTable,
  headOf,
  type TreeRecord,
  tileId,
  tileTable,
  treeTable,
} from '@lockholm/platform/audit/tree-rows';
import { RowError, type Rows, type RowsChange, type Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges, type Table } from '@lockholm/platform/database/table';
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
/** The progress through a backlog is logged once per this many bundles. */
const REPORT_EVERY = 100;

/** Reads tiles, moves them into bundles, and rebuilds damaged bundles from the journal. */
export class Tiles {
  /**
   * Called with the number of a bundle that is damaged or missing, once its rebuild has succeeded or failed.
   */
  onDamage: ((number: number, isRebuilt: boolean) => void) | undefined;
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

  /**
   * Returns the hashes of a tile, or undefined if there is none. The caller MUST compare them with the tree's
   * root.
   */
  read(prefix: string, level: number, index: number): Promise<Buffer | undefined> {
    return readTile(this.#source, prefix, level, index);
  }

  /** Opens the tree that `record` describes, or its earlier state `head`. Rejects with TlogError. */
  open(record: TreeRecord, head = headOf(record)): Promise<TileTree> {
    return TileTree.open(head, record.first, (level, index) => this.read(record.prefix, level, index));
  }

  /** Returns a whole bundle, and rebuilds it if necessary. Returns undefined if it cannot be rebuilt. */
  async readBundle(bundle: Bundle): Promise<Buffer | undefined> {
    const bytes = await this.#parts.store.read(bundle.sha256, 0, BUNDLE_BYTES);
    return hash('sha256', bytes) === bundle.sha256 ? bytes : this.#rebuildOnce(bundle);
  }

  /**
   * Checks one bundle, chosen in rotation by `turn`, so that damage is found while the journal still has the
   * entries for a rebuild.
   */
  async check(record: TreeRecord, turn: number): Promise<void> {
    const first = firstBundle(record);
    const count = (record.bundled ?? first) - first;
    if (count > 0) await this.rebuildIfDamaged(record, first + (turn % count));
  }

  /** Returns a bundle's row, and whether the row exists and the stored bytes match its hash. */
  async inspect(record: TreeRecord, number: number) {
    const bundle = (await this.#source.get(bundleTable, bundleId(record.prefix, number)))?.value;
    const bytes = bundle && (await this.#parts.store.read(bundle.sha256, 0, BUNDLE_BYTES));
    return { bundle, isIntact: bytes !== undefined && hash('sha256', bytes) === bundle?.sha256 };
  }

  /**
   * Rebuilds a bundle if it or its row is damaged or missing. Returns false if the journal cannot replace it.
   */
  async rebuildIfDamaged(record: TreeRecord, number: number): Promise<boolean> {
    const stored = await this.#source.get(bundleTable, bundleId(record.prefix, number));
    if (stored !== undefined) return (await this.readBundle(stored.value)) !== undefined;
    const change = await this.#bundleFromJournal(record, number);
    if (change.put !== undefined) await this.#parts.rows.commit(change);
    return change.put !== undefined;
  }

  /**
   * Stores a bundle from a backup copy. Returns false, and stores nothing, if the bytes have the wrong hash.
   */
  async putBack({ sha256 }: Bundle, bytes: Buffer): Promise<boolean> {
    const isCorrect = hash('sha256', bytes) === sha256;
    if (isCorrect) await this.#parts.store.write(sha256, bytes);
    return isCorrect;
  }

  /**
   * Moves the next tiles into a bundle, or else deletes some rows of an earlier tree that is no longer used.
   * Returns false if there was nothing to do. Rejects with StoreError `conflict` if the head has changed.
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
      log.warn('a row of a tile is damaged', { error });
      return this.#bundleFromJournal(record, number);
    });
    await rows.commit(joinChanges(treeTable.update(head, { ...record, bundled: number + 1 }), moved));
    return true;
  }

  /**
   * Returns the change that replaces the tiles by the bundle. Rejects with RowError if a tile's row is
   * forged, short or missing.
   */
  async #writeBundle(record: TreeRecord, number: number): Promise<RowsChange> {
    const { rows } = this.#parts;
    const { prefix, first } = record;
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
    const deletions = [...found.values()].map((row) => tileTable.delete(row));
    return joinChanges(await this.#store(record, number, tiles), deletions);
  }

  /**
   * Recomputes a bundle from the journal, verifies it against the tree's next level, and returns the change
   * that adds it. The change is empty if the journal lacks the entries, or if they do not match.
   */
  async #bundleFromJournal(record: TreeRecord, number: number): Promise<RowsChange> {
    const tiles = await this.#tilesFromJournal(firstLeaf(record, number));
    const above = await (await this.open(record)).tile(2, Math.floor(number / TILE_WIDTH));
    const root = above.subarray((number % TILE_WIDTH) * HASH_SIZE).subarray(0, HASH_SIZE);
    const isCorrect = tiles !== undefined && rootOf(assertDefined(tiles.at(-1), 'tile')).equals(root);
    this.onDamage?.(number, isCorrect);
    return isCorrect ? this.#store(record, number, tiles) : {};
  }

  async #store(record: TreeRecord, number: number, tiles: readonly Buffer[]): Promise<RowsChange> {
    const bytes = encodeBundle(tiles);
    const bundle = { first: firstLeaf(record, number), sha256: hash('sha256', bytes) };
    await this.#parts.store.write(bundle.sha256, bytes);
    return bundleTable.insert(bundleId(record.prefix, number), bundle);
  }

  async #dropAbandoned<Row>(head: Stored<TreeRecord>, table: Table<Row>): Promise<boolean> {
    const { rows } = this.#parts;
    const own = `${head.value.prefix}/`;
    // The current tree's ids form one range, so other trees' rows sort either before it or after it.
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

  /**
   * Rebuilds a bundle from the journal. The hash in its row shows whether the journal still has the same
   * entries.
   */
  async #rebuild({ first, sha256 }: Bundle): Promise<Buffer | undefined> {
    const { store } = this.#parts;
    const bytes = encodeBundle((await this.#tilesFromJournal(first)) ?? []);
    const isCorrect = hash('sha256', bytes) === sha256;
    if (isCorrect) await store.write(sha256, bytes);
    this.onDamage?.(Math.floor(first / BUNDLE_LEAVES), isCorrect);
    return isCorrect ? bytes : undefined;
  }

  /**
   * Returns the tiles of the bundle whose first real leaf is `first`, or undefined if the journal lacks an
   * entry.
   */
  async #tilesFromJournal(first: number): Promise<readonly Buffer[] | undefined> {
    const number = Math.floor(first / BUNDLE_LEAVES);
    const edge = TreeEdge.blank(first);
    const end = (number + 1) * BUNDLE_LEAVES;
    try {
      for await (const run of this.#parts.leaves.read(first, end)) edge.append(run.hashes);
    } catch (error) {
      if (!(error instanceof JournalError && error.code === 'corrupt')) throw error;
    }
    if (edge.size < end) return undefined;
    const made = new Map(edge.changed.map(({ level, index, hashes }) => [`${level}/${index}`, hashes]));
    const blank = blankTile(0);
    return tilesOfBundle(number).map((place) => made.get(place.join('/')) ?? blank);
  }
}

const firstLeaf = ({ first }: TreeRecord, number: number): number => Math.max(first, number * BUNDLE_LEAVES);

/** Bundles that would have only blank leaves are not stored. */
export const firstBundle = ({ first }: TreeRecord): number => Math.floor(first / BUNDLE_LEAVES);

const isBlank = (first: number, level: number, index: number): boolean =>
  (index + 1) * TILE_WIDTH ** (level + 1) <= first;
