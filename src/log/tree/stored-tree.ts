/**
 * Loads the tree from its rows. A MAC does not show that a row is the newest, so each node also keeps the last head that
 * it saw, in memory and in its data folder. A tree that does not extend that head is refused, and so is never signed.
 */
import { TlogError } from '../../core/tlog/merkle.ts';
import type { TileTree } from '../../core/tlog/tiles.ts';
import { firstNeeded, headOf, TREE_ROW, type TreeRecord, treeTable } from '../../platform/audit/tree-rows.ts';
import { coalesceRuns } from '../../platform/database/coalesce-runs.ts';
import type { Rows, Stored } from '../../platform/database/rows-contract.ts';
import { treeHeadsPath } from '../../platform/files/data-files.ts';
import { readFileIfExists, replaceFileDurably } from '../../platform/files/durable-file.ts';
import { ensureIdentity } from '../identity.ts';
import type { TreeParts } from './parts.ts';

export interface CurrentTree {
  readonly stored: Stored<TreeRecord>;
  readonly tree: TileTree;
}

type SeenHead = Pick<TreeRecord, 'size' | 'root'>;
type SeenHeads = Map<string, SeenHead>;

/** How many earlier logs are remembered. */
export const KEPT_LOGS = 16;

export const readRecord = async (rows: Rows): Promise<Stored<TreeRecord> | undefined> =>
  (await rows.getTogether([[treeTable, TREE_ROW]]))[0];

export async function currentOrigin(rows: Rows): Promise<string> {
  const { server, log } = await ensureIdentity(rows);
  return `lockholm/${server}/${log}`;
}

export class StoredTree {
  /** The first entry that the tree still needs from the journal. */
  needed = 0;
  /** The head that this start found, or null if there was none. */
  atStart: TreeRecord | null | undefined;
  readonly #parts: TreeParts;
  #seen: SeenHeads | undefined;
  #last: TileTree | undefined;

  constructor(parts: TreeParts) {
    this.#parts = parts;
  }

  /** Returns undefined if the current log has no tree yet. Rejects with TlogError. */
  async load(): Promise<CurrentTree | undefined> {
    const { rows, treeRows, tiles } = this.#parts;
    const heads = this.#seen ?? (await this.#readSeen());
    // The row is read after these, so a concurrent extension cannot make it look older.
    const before = new Map(heads);
    const stored = await readRecord(treeRows);
    if (this.atStart === undefined) this.atStart = stored?.value ?? null;
    if (stored === undefined && before.size === 0) return undefined;
    const origin = await currentOrigin(rows);
    const seen = before.get(origin);
    if (stored?.value.origin !== origin) {
      if (seen !== undefined) throw replaced(seen.size, 'its row is gone');
      this.needed = 0;
      return undefined;
    }
    const { size, root } = stored.value;
    const isKnown = this.#last?.size === size && this.#last.root.toString('base64') === root;
    const tree = (isKnown && this.#last) || (await tiles.open(stored.value));
    if (seen !== undefined) await requireExtendsSeen(tree, seen);
    const latest = heads.get(origin)?.size ?? -1;
    if (size >= latest) [this.#last, this.needed] = [tree, firstNeeded(stored.value)];
    if (size > latest) {
      heads.set(origin, { size, root });
      await this.#save();
    }
    return { stored, tree };
  }

  readonly #save = coalesceRuns(() => {
    const heads = Object.fromEntries([...(this.#seen ?? [])].slice(-KEPT_LOGS));
    return replaceFileDurably(treeHeadsPath(this.#parts.data), `${JSON.stringify(heads)}\n`, 0o600);
  });

  async #readSeen(): Promise<SeenHeads> {
    const { data } = this.#parts;
    const heads = await readSeenHeads(data);
    if (heads === undefined)
      throw new TlogError(
        'malformed',
        `${treeHeadsPath(data)} is damaged: run lockholm audit verify, then remove that file`,
      );
    this.#seen ??= heads;
    return this.#seen;
  }
}

/** The last head of each log that the node of this data folder saw, or undefined if the file is damaged. */
export async function readSeenHeads(data: string): Promise<SeenHeads | undefined> {
  const text = (await readFileIfExists(treeHeadsPath(data))) ?? '{}';
  try {
    return new Map(Object.entries(JSON.parse(text)));
  } catch {
    return undefined;
  }
}

/** Rejects with TlogError unless the tree extends the head that the node saw. */
export const requireExtendsSeen = (tree: TileTree, seen: SeenHead): Promise<void> =>
  tree.requireExtends(headOf(seen)).catch((error: unknown) => {
    throw error instanceof TlogError ? replaced(seen.size, error.message) : error;
  });

const replaced = (size: number, how: string): TlogError =>
  new TlogError(
    'mismatch',
    `this node has seen a tree of ${size} entries, which the database no longer has: ${how}`,
  );
