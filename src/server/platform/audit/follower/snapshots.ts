/**
 * Stores a snapshot of the data that was derived from the audit log up to some index. Startup then reads only
 * the later entries, and retention can remove the earlier ones: docs/internals/formats/snapshots.md.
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
import { assertDefined } from '../../../../base/ids.ts';
import { LruCache, MIB } from '../../../../base/lru-cache.ts';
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
  readonly name: string;
  /** The target size of a page. The default is 8 KiB. */
  readonly pageBytes?: number;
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

const textOf = (row: Row | undefined): string => (row ? Buffer.from(row.content).toString() : '');
const padded = (generation: number): string => String(generation).padStart(10, '0');

/** Returns a snapshot without values, whose save replaces all pages. */
export const emptied = (snapshot: Snapshot): Snapshot => ({ ...snapshot, ...EMPTY_TREE, index: 0 });

/** Loads and saves the snapshot with one name. Methods reject if the store or the engine fails. */
export class Snapshots {
  readonly #store: Store;
  readonly #authenticator: RowAuthenticator;
  readonly #name: string;
  readonly #pageBytes: number;
  /** A parsed page takes about three times the size of its row. */
  readonly #cache = new LruCache<{ readonly items: readonly Item[]; readonly size: number }>({
    bytes: 8 * MIB,
    sizeOf: ({ size }) => 3 * size,
  });

  constructor({ store, authenticator, name, pageBytes = 8192 }: SnapshotsOptions) {
    this.#store = store;
    this.#authenticator = authenticator;
    this.#name = name;
    this.#pageBytes = pageBytes;
  }

  /** Reads the root. Returns `known` itself if the stored root has not changed. */
  async load(known?: Snapshot): Promise<Snapshot> {
    const row = await this.#store.get(table, this.#id('root'));
    const content = textOf(row);
    if (content === known?.content) return known;
    const hasMac = row !== undefined && row.mac.length > 0 && row.mac.length <= MAX_MAC_BYTES;
    const isAuthentic = hasMac && (await this.#authenticator.verify([row]))[0] === true;
    return {
      ...(isAuthentic ? (JSON.parse(content) as Root) : EMPTY_ROOT),
      content,
      authentic: isAuthentic ? content : undefined,
    };
  }

  /**
   * Returns whether any page exists. A save writes a root before any page, so pages without a root show that
   * the root was removed.
   */
  async hasPages(): Promise<boolean> {
    return (await this.#store.scan(table, this.#id('page/'), { limit: 1 })).length > 0;
  }

  /** Yields the leaves that may have keys of a range, or all leaves. Rejects with DamagedPageError. */
  leaves({ top, height }: Snapshot, range?: KeyRange): AsyncGenerator<readonly Item[]> {
    return readLeaves(this.#readPage, { top, height }, range);
  }

  /** Reads every page from the store, and returns those that are damaged. */
  findDamage({ top, height }: Snapshot): Promise<readonly Place[]> {
    this.#cache.clear();
    return Array.fromAsync(findDamage(this.#readPage, { top, height }));
  }

  /**
   * Stores `base` with the edit, and returns the result. Call `sweep` once nothing reads `base` any more.
   * Rejects with DamagedPageError, or with StoreError `conflict` if `base` has been replaced or another save
   * begins meanwhile.
   */
  async save<Change>(base: Snapshot, position: Position, edit: Edit<Change>): Promise<Snapshot> {
    const claim = await this.#claim(base);
    await this.sweep();
    const prefix = this.#id('page/');
    const rowsAfter = (after: string) =>
      scanPages((page) => this.#store.scan(table, prefix, { after, ...page }), this.#pagesPerCommit);
    await this.#delete(rowsAfter(`${prefix}${padded(base.generation)}/~`), [claim]);
    const unused = base.top === '' ? await Array.fromAsync(rowsAfter(prefix), ({ id }) => id) : [];
    const generation = base.generation + 1;
    const put: Row[] = [];
    const write = async (text: string) => {
      const content = Buffer.from(text);
      const id = `${padded(generation)}/${hash('sha256', content, 'base64url')}`;
      if (put.push({ table, id: prefix + id, version: 1, content, mac: NO_MAC }) >= this.#pagesPerCommit)
        await this.#store.commit({ expect: [claim], put: put.splice(0) });
      return id;
    };
    const free = (id: string) => void unused.push(prefix + id);
    const pages = { read: this.#readPage, pageBytes: this.#pageBytes, write, free };
    const tree = await editTree(pages, { top: base.top, height: base.height }, edit);
    const root: Root = { ...position, ...tree, generation };
    const content = JSON.stringify(root);
    const list = Buffer.from(JSON.stringify(unused));
    put.push({ table, id: this.#id('unused'), version: 1, content: list, mac: NO_MAC });
    await this.#store.commit({ put: [...put, await this.#rootRow(content, claim)] });
    return { ...root, content, authentic: content };
  }

  /** Deletes the pages that the last save has replaced. If this fails, the next save repeats it. */
  async sweep(): Promise<void> {
    const store = this.#store;
    const size = this.#pagesPerCommit;
    const prefix = this.#id('page/');
    const list = await store.get(table, this.#id('unused'));
    if (list === undefined) return;
    // The list has no MAC, so accept only ids of pages. An attacker who can forge the list could delete those
    // anyway.
    const ids = (textOf(list).match(/[\w/-]{54,99}/g) ?? []).filter((id) => id.startsWith(prefix));
    async function* rows() {
      for (let at = 0; at < ids.length; at += size)
        yield* await store.getTogether(ids.slice(at, at + size).map((id) => ({ table, id })));
      yield assertDefined(list, 'list');
    }
    await this.#delete(rows());
  }

  get #pagesPerCommit(): number {
    return Math.ceil(COMMIT_BYTES / this.#pageBytes);
  }

  #id(rest: string): string {
    return `${this.#name}/${rest}`;
  }

  readonly #readPage = async (id: string): Promise<readonly Item[] | undefined> => {
    const cached = this.#cache.get(id);
    if (cached !== undefined) return cached.items;
    const row = await this.#store.get(table, this.#id(`page/${id}`));
    if (row === undefined || !id.endsWith(`/${hash('sha256', row.content, 'base64url')}`)) return undefined;
    const items: readonly Item[] = JSON.parse(textOf(row));
    this.#cache.set(id, { items, size: row.content.length });
    return items;
  };

  /**
   * Rewrites the root to fence earlier saves. Returns its new state, which the commits of this save must
   * expect.
   */
  async #claim(base: Snapshot): Promise<RowState> {
    const row = await this.#store.get(table, this.#id('root'));
    if (textOf(row) !== base.content) throw new StoreError('conflict', 'another node has stored a snapshot');
    const content = base.authentic ?? JSON.stringify(EMPTY_ROOT);
    const claim = await this.#rootRow(content, { version: row?.version ?? 0, mac: row && macText(row) });
    await this.#store.commit({ put: [claim] });
    return { table, id: claim.id, version: claim.version, mac: macText(claim) };
  }

  async #rootRow(content: string, before: Pick<RowState, 'version' | 'mac'>) {
    const row = { table, id: this.#id('root'), version: before.version + 1, content: Buffer.from(content) };
    const [mac] = await this.#authenticator.authenticate([row]);
    return { ...row, mac: assertDefined(mac, 'MAC'), replaces: before.mac };
  }

  async #delete(rows: AsyncIterable<Row>, expect: readonly RowState[] = []): Promise<void> {
    const found = new Map<string, RowState>();
    const commit = () =>
      this.#store.commit({ expect, delete: [...found.values()] }).then(() => found.clear());
    for await (const { id, version } of rows)
      if (found.set(id, { table, id, version }).size >= this.#pagesPerCommit) await commit();
    if (found.size > 0) await commit();
  }
}
