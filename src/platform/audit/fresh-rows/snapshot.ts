/** Stores the states of rows, so that a start reads only the journal's end: docs/formats/fresh-rows.md. */
import { hash } from 'node:crypto';
import { assertDefined } from '../../../core/ids.ts';
import type { Row, Store } from '../../database/contract.ts';
import { decodeRow, encodeContent } from '../../database/row-content.ts';
import type { RowAuthenticator } from '../../database/rows-contract.ts';
import { scanPages } from '../../database/scan-all.ts';
import { defineTable } from '../../database/table.ts';
import type { Page } from './state-map.ts';

export interface Position {
  /** The snapshot reflects the entries before this index, and the changes up to this sequence number. */
  readonly index: number;
  readonly sequence: number;
}
interface Root extends Position {
  readonly pages: readonly string[];
  /** It is not used, but a root without it is of an earlier form (src/convert/). */
  readonly digest: string;
}

/** It is written without `Rows`. Only the root has a MAC; it names each page by its hash. */
export const snapshotTable = defineTable<object>({
  name: 'row-states',
  sinceSchema: 9,
  secret: 'none',
  backup: 'async',
  isDeciding: false,
  onReset: 'keep',
  token: 'none',
  files: 'none',
});
const table = snapshotTable.name;
const ROOT = 'root';
const PAGE_PREFIX = 'page/';
const PAGES_AT_ONCE = 20;

const pageId = (content: Uint8Array): string => PAGE_PREFIX + hash('sha256', content, 'base64url');

interface Inventory {
  /** The version of the root, or 0. */
  readonly root: number;
  readonly pages: Map<string, { readonly version: number; readonly isIntact: boolean }>;
}

export class Snapshots {
  readonly #store: Store;
  readonly #authenticator: RowAuthenticator;
  /** The table's content when this node last read or wrote it. */
  #inventory: Inventory | undefined;

  constructor(store: Store, authenticator: RowAuthenticator) {
    this.#store = store;
    this.#authenticator = authenticator;
  }

  /** Returns undefined unless the snapshot is complete and authentic. */
  async load(): Promise<(Position & { readonly pages: Page[] }) | undefined> {
    for (;;) {
      const row = await this.#store.get(table, ROOT);
      if (row === undefined || (await this.#authenticator.verify([row]))[0] !== true) return undefined;
      const root = decodeRow<Root>(row).value;
      const found = new Map<string, Uint8Array>();
      const wanted = new Set(root.pages);
      this.#inventory = await this.#readPages(row.version, ({ id, content }) => {
        if (wanted.has(id)) found.set(id, content);
      });
      if (found.size === wanted.size)
        return {
          ...root,
          pages: root.pages.map((id) => decodePage(id, assertDefined(found.get(id), 'page'))),
        };
      // The leader may have replaced the snapshot meanwhile.
      if ((await this.#store.get(table, ROOT))?.version === row.version) return undefined;
    }
  }

  /** Stores the pages as they are at this call. Rejects with StoreError, also if another node stores a snapshot. */
  async save(position: Position, current: readonly Page[]): Promise<void> {
    const pages = current.map((page) => {
      const items = [...page.items];
      page.id ??= pageId(encodePage(items));
      return { id: page.id, items };
    });
    const version = (await this.#store.get(table, ROOT))?.version ?? 0;
    const known = this.#inventory;
    this.#inventory = undefined;
    const { pages: stored } = known?.root === version ? known : await this.#readPages(version);
    const unchanged = { table, id: ROOT, version };
    const added = pages.filter(({ id }) => stored.get(id)?.isIntact !== true);
    for (let at = 0; at < added.length; at += PAGES_AT_ONCE) {
      const put = added.slice(at, at + PAGES_AT_ONCE).map(({ id, items }) => {
        const next = (stored.get(id)?.version ?? 0) + 1;
        stored.set(id, { version: next, isIntact: true });
        return { table, id, version: next, content: encodePage(items), mac: Buffer.alloc(0) };
      });
      await this.#store.commit({ expect: [unchanged], put });
    }
    const used = new Set(pages.map(({ id }) => id));
    const content = encodeContent({ ...position, pages: [...used], digest: '' } satisfies Root);
    const root = { ...unchanged, version: version + 1, content };
    const mac = assertDefined((await this.#authenticator.authenticate([root]))[0], 'MAC');
    const unused = [...stored].filter(([id]) => !used.has(id));
    // Only a commit that replaces the root deletes pages, so those of this root still exist.
    await this.#store.commit({
      put: [{ ...root, mac }],
      delete: unused.map(([id, page]) => ({ table, id, version: page.version })),
    });
    for (const [id] of unused) stored.delete(id);
    this.#inventory = { root: root.version, pages: stored };
  }

  async #readPages(root: number, onIntact?: (row: Row) => void): Promise<Inventory> {
    const pages: Inventory['pages'] = new Map();
    for await (const row of scanPages((page) => this.#store.scan(table, PAGE_PREFIX, page), PAGES_AT_ONCE)) {
      const isIntact = pageId(row.content) === row.id;
      pages.set(row.id, { version: row.version, isIntact });
      if (isIntact) onIntact?.(row);
    }
    return { root, pages };
  }
}

const encodePage = (items: readonly string[]): Buffer => Buffer.from(JSON.stringify(items));

/** The page is parsed when it is first used, because a start needs few of them. */
function decodePage(id: string, content: Uint8Array): Page {
  let items: Uint8Array | string[] = content;
  return {
    id,
    get items() {
      const parsed: string[] = Array.isArray(items) ? items : JSON.parse(new TextDecoder().decode(items));
      items = parsed;
      return parsed;
    },
  };
}
