/**
 * Stores a snapshot of the data that was derived from the audit log up to some index. Startup then reads only
 * the later entries, and retention can remove the earlier ones:
 * docs/internals/formats/audit-log.md#derived-data.
 *
 * One database row, the root, has a MAC and refers to the top of a tree of pages. Replacing the root changes
 * all values atomically. A save has four steps, and is safe if the process crashes after any of them:
 * 1. It rewrites the root unchanged. All its later commits require that version of the root, so that a save
 *    that began earlier can no longer commit.
 * 2. It deletes what earlier saves have left, and writes the new pages under the next generation number,
 *    which counts the saves.
 * 3. It replaces the root, and lists the pages that are no longer used.
 * 4. `sweep` deletes those pages.
 */
import { hash } from 'node:crypto';
import { assertDefined } from '@lockholm/base/ids';
import { LruCache, MIB } from '@lockholm/base/lru-cache';
import { type Row, type RowState, type Store, StoreError } from '../../database/contract.ts';
import { macText } from '../../database/row-content.ts';
import type { RowAuthenticator } from '../../database/rows-contract.ts';
import { scanPages } from '../../database/scan-all.ts';
import { defineTable, untypedTable } from '../../database/table.ts';
import {
  type Edit,
  EMPTY_TREE,
  editTree,
  findDamage,
  type Item,
  type KeyRange,
  type PageWriter,
  type Place,
  readLeaves,
  type Tree,
} from './pages.ts';

/**
 * The table of all snapshots. It is written without the `Rows` layer, which adds MACs, because only the roots
 * have MACs.
 */
export const derivedTable = defineTable<object>({
  ...untypedTable('derived'),
  sinceSchema: 16,
  backup: 'async',
});
const table = derivedTable.name;

/** The names of all snapshots. A retrieval imports only the entries that one of them lacks. */
export const SNAPSHOT_NAMES = ['views', 'states', 'domain'] as const;
type SnapshotName = (typeof SNAPSHOT_NAMES)[number];

export const rootIdOf = (name: SnapshotName): string => `${name}/root`;

/** The position in the audit log that a snapshot reflects. */
export interface Position {
  /** The values reflect the entries before this index. */
  readonly index: number;
  /** The hex Merkle leaf hash of the last of these entries. */
  readonly leaf?: string | undefined;
}

interface Root extends Position, Tree {
  /** Counts the saves. It is part of the ids of the pages that the last save wrote. */
  readonly generation: number;
}

/** A loaded root. A missing or forged root gives an empty snapshot at index 0. */
export interface Snapshot extends Root {
  /** The content of the root's row, or the empty string if there is none. */
  readonly content: string;
  /** The authentic content that a save begins with. It is absent if the root is missing or forged. */
  readonly authentic: string | undefined;
}

export interface SnapshotsOptions {
  readonly store: Store;
  readonly authenticator: RowAuthenticator;
  /** The snapshot's name, which is the prefix of the ids of its rows. */
  readonly name: SnapshotName;
  /** The target size of a page. The default is 8 KiB. */
  readonly pageBytes?: number;
}

/** A tree that a save has built, and that no root refers to yet. */
interface NewTree {
  readonly tree: Tree;
  /** The last pages, which are too few to fill a commit. They are committed with the root. */
  readonly pendingPages: readonly Row[];
  /** The row ids of the pages that the tree no longer uses. */
  readonly unusedIds: readonly string[];
}

const EMPTY_ROOT: Root = { index: 0, generation: 0, ...EMPTY_TREE };
const NO_MAC = Buffer.alloc(0);
/**
 * Longer MACs count as forged. The engine verifies many rows in one message, and a huge MAC would make that
 * whole message fail.
 */
const MAX_MAC_BYTES = 64;
/**
 * One commit writes or deletes about this many bytes of pages. The limit keeps other commits from waiting
 * long.
 */
const COMMIT_BYTES = MIB;
/** Finds the row ids in the list of unused pages, even if the list is no longer valid JSON. */
const LISTED_ID = /[\w/-]{54,99}/g;
/** Sorts after the base64url hash in every page id. */
const AFTER_ALL_HASHES = '~';

const textOf = (row: Row | undefined): string => (row ? Buffer.from(row.content).toString() : '');
const padded = (generation: number): string => String(generation).padStart(10, '0');
const hashOf = (content: Uint8Array): string => hash('sha256', content, 'base64url');
const matchesId = (id: string, content: Uint8Array): boolean => id.endsWith(`/${hashOf(content)}`);
const rowWithoutMac = (id: string, content: Uint8Array): Row => ({
  table,
  id,
  version: 1,
  content,
  mac: NO_MAC,
});

/** Returns a snapshot without values, whose save replaces all pages. */
export const emptied = (snapshot: Snapshot): Snapshot => ({ ...snapshot, ...EMPTY_TREE, index: 0 });

/** Loads and saves the snapshot with one name. Methods reject if the store or the engine fails. */
export class Snapshots {
  readonly #store: Store;
  readonly #authenticator: RowAuthenticator;
  readonly #rootId: string;
  readonly #unusedListId: string;
  /** The id of a page's row is this prefix and the page's id, which is `GENERATION/HASH`. */
  readonly #pagePrefix: string;
  readonly #pageBytes: number;
  readonly #pagesPerCommit: number;
  /** A parsed page takes about three times the size of its row. */
  readonly #cache = new LruCache<{ readonly items: readonly Item[]; readonly size: number }>({
    bytes: 8 * MIB,
    sizeOf: ({ size }) => 3 * size,
  });

  constructor({ store, authenticator, name, pageBytes = 8192 }: SnapshotsOptions) {
    this.#store = store;
    this.#authenticator = authenticator;
    this.#rootId = rootIdOf(name);
    this.#unusedListId = `${name}/unused`;
    this.#pagePrefix = `${name}/page/`;
    this.#pageBytes = pageBytes;
    this.#pagesPerCommit = Math.ceil(COMMIT_BYTES / pageBytes);
  }

  /** Reads the root. Returns `known` itself if the stored root has not changed. */
  async load(known?: Snapshot): Promise<Snapshot> {
    const row = await this.#store.get(table, this.#rootId);
    const content = textOf(row);
    if (content === known?.content) return known;
    const hasMac = row !== undefined && row.mac.length > 0 && row.mac.length <= MAX_MAC_BYTES;
    const isAuthentic = hasMac && (await this.#authenticator.verify([row]))[0] === true;
    if (!isAuthentic) return { ...EMPTY_ROOT, content, authentic: undefined };
    const root: Root = JSON.parse(content);
    return { ...root, content, authentic: content };
  }

  /**
   * Returns whether any page exists. A save writes a root before any page, so pages without a root show that
   * the root was removed.
   */
  async hasPages(): Promise<boolean> {
    return (await this.#store.scan(table, this.#pagePrefix, { limit: 1 })).length > 0;
  }

  /** Yields the leaves that may have keys of a range, or all leaves. Rejects with DamagedPageError. */
  leaves({ top, height }: Snapshot, range?: KeyRange): AsyncGenerator<readonly Item[]> {
    return readLeaves(this.#readPage, { top, height }, range);
  }

  /** Reads every page from the store, and returns those that are damaged. */
  findDamage({ top, height }: Snapshot): Promise<readonly Place[]> {
    this.#cache.clear();
    return Array.fromAsync(
      findDamage({ read: this.#readPage, findIntact: this.#findIntact }, { top, height }),
    );
  }

  /**
   * Stores `base` with the edit, and returns the result. Call `sweep` once nothing reads `base` any more.
   * Rejects with DamagedPageError, or with StoreError `conflict` if `base` has been replaced or another save
   * begins meanwhile.
   */
  async save<Change>(base: Snapshot, position: Position, edit: Edit<Change>): Promise<Snapshot> {
    const claim = await this.#claim(base);
    await this.sweep();
    await this.#deleteAbandonedPages(base, claim);
    const generation = base.generation + 1;
    const written = await this.#writeTree(base, edit, generation, claim);
    return this.#replaceRoot({ ...position, ...written.tree, generation }, written, claim);
  }

  /** Deletes the pages that the last save has replaced. If this fails, the next save repeats it. */
  async sweep(): Promise<void> {
    const list = await this.#store.get(table, this.#unusedListId);
    if (list !== undefined) await this.#delete(this.#rowsToSweep(list));
  }

  /** Yields the pages in the list of unused pages. The list comes last, so that a failed sweep keeps it. */
  async *#rowsToSweep(list: Row): AsyncGenerator<Row> {
    // The list has no MAC, so accept only ids of pages. An attacker who can forge the list could delete those
    // anyway.
    const ids = (textOf(list).match(LISTED_ID) ?? []).filter((id) => id.startsWith(this.#pagePrefix));
    for (let at = 0; at < ids.length; at += this.#pagesPerCommit) {
      const batch = ids.slice(at, at + this.#pagesPerCommit);
      yield* await this.#store.getTogether(batch.map((id) => ({ table, id })));
    }
    yield list;
  }

  /** Deletes the pages of generations after that of `base`, which unfinished saves have left. */
  #deleteAbandonedPages(base: Snapshot, claim: RowState): Promise<void> {
    const endOfBase = `${this.#pagePrefix}${padded(base.generation)}/${AFTER_ALL_HASHES}`;
    return this.#delete(this.#pagesAfter(endOfBase), [claim]);
  }

  /** Applies an edit to the tree of `base`, and commits each full batch of new pages. */
  async #writeTree<Change>(
    base: Tree,
    edit: Edit<Change>,
    generation: number,
    claim: RowState,
  ): Promise<NewTree> {
    // An empty tree refers to no page, so every stored page is unused.
    const isEmpty = base.top === EMPTY_TREE.top;
    const unusedIds = isEmpty
      ? await Array.fromAsync(this.#pagesAfter(this.#pagePrefix), ({ id }) => id)
      : [];
    const pendingPages: Row[] = [];
    const writer: PageWriter = {
      read: this.#readPage,
      pageBytes: this.#pageBytes,
      write: async (text) => {
        const content = Buffer.from(text);
        const id = `${padded(generation)}/${hashOf(content)}`;
        pendingPages.push(rowWithoutMac(this.#pagePrefix + id, content));
        if (pendingPages.length >= this.#pagesPerCommit)
          await this.#store.commit({ expect: [claim], put: pendingPages.splice(0) });
        return id;
      },
      free: (id) => {
        unusedIds.push(this.#pagePrefix + id);
      },
    };
    const tree = await editTree(writer, { top: base.top, height: base.height }, edit);
    return { tree, pendingPages, unusedIds };
  }

  /** Commits the new root together with the last pages and the list of unused pages. */
  async #replaceRoot(root: Root, { pendingPages, unusedIds }: NewTree, claim: RowState): Promise<Snapshot> {
    const content = JSON.stringify(root);
    const unusedList = rowWithoutMac(this.#unusedListId, Buffer.from(JSON.stringify(unusedIds)));
    await this.#store.commit({ put: [...pendingPages, unusedList, await this.#rootRow(content, claim)] });
    return { ...root, content, authentic: content };
  }

  /** Yields the stored pages whose row ids sort after `after`. */
  #pagesAfter(after: string): AsyncIterable<Row> {
    return scanPages(
      (options) => this.#store.scan(table, this.#pagePrefix, { after, ...options }),
      this.#pagesPerCommit,
    );
  }

  /** Returns the items of a page, or undefined if it is missing or does not match the hash in its id. */
  readonly #readPage = async (id: string): Promise<readonly Item[] | undefined> => {
    const cached = this.#cache.get(id);
    if (cached !== undefined) return cached.items;
    const row = await this.#store.get(table, this.#pagePrefix + id);
    if (row === undefined || !matchesId(id, row.content)) return undefined;
    const items: readonly Item[] = JSON.parse(textOf(row));
    this.#cache.set(id, { items, size: row.content.length });
    return items;
  };

  readonly #findIntact = async (ids: readonly string[]): Promise<ReadonlySet<string>> => {
    const rows = await this.#store.getTogether(ids.map((id) => ({ table, id: this.#pagePrefix + id })));
    const intact = rows.filter(({ id, content }) => matchesId(id, content));
    return new Set(intact.map(({ id }) => id.slice(this.#pagePrefix.length)));
  };

  /**
   * Rewrites the root to fence earlier saves. Returns its new state, which the commits of this save must
   * expect.
   */
  async #claim(base: Snapshot): Promise<RowState> {
    const row = await this.#store.get(table, this.#rootId);
    if (textOf(row) !== base.content) throw new StoreError('conflict', 'another node has stored a snapshot');
    const content = base.authentic ?? JSON.stringify(EMPTY_ROOT);
    const claim = await this.#rootRow(content, { version: row?.version ?? 0, mac: row && macText(row) });
    await this.#store.commit({ put: [claim] });
    return { table, id: claim.id, version: claim.version, mac: macText(claim) };
  }

  /** Returns the root's row with a new MAC. Writing it requires that the stored root is still `before`. */
  async #rootRow(content: string, before: Pick<RowState, 'version' | 'mac'>) {
    const row = { table, id: this.#rootId, version: before.version + 1, content: Buffer.from(content) };
    const [mac] = await this.#authenticator.authenticate([row]);
    return { ...row, mac: assertDefined(mac, 'MAC'), replaces: before.mac };
  }

  /** Deletes rows in batches. Each commit requires the states in `expect`. */
  async #delete(rows: AsyncIterable<Row>, expect: readonly RowState[] = []): Promise<void> {
    const batch = new Map<string, RowState>();
    const commitBatch = async () => {
      await this.#store.commit({ expect, delete: [...batch.values()] });
      batch.clear();
    };
    for await (const { id, version } of rows) {
      batch.set(id, { table, id, version });
      if (batch.size >= this.#pagesPerCommit) await commitBatch();
    }
    if (batch.size > 0) await commitBatch();
  }
}
