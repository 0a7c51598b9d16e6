/**
 * Loads the audit log's Merkle tree from its database rows, and detects a rollback of those rows.
 *
 * A MAC does not prove that a row is the newest version. So each node keeps the last *head* (the tree's size
 * and root) that it saw in memory, and the last signed head (a checkpoint) in its data folder. A tree that
 * does not extend both is refused, and is therefore never signed. A failover may lose a head that was not
 * signed yet, in which case the API process restarts.
 */
import { parseCheckpoint } from '@lockholm/base/tlog/checkpoint';
import { TlogError } from '@lockholm/base/tlog/error';
import type { TreeHead } from '@lockholm/base/tlog/merkle';
import { parseNote } from '@lockholm/base/tlog/note';
import type { TileTree } from '@lockholm/base/tlog/tiles';
import {
  firstNeeded,
  headOf,
  TREE_ROW,
  type TreeRecord,
  treeTable,
} from '@lockholm/platform/audit/tree-rows';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import type { SignedHead } from '../history/history-file.ts';
import { ensureIdentity, KEPT_LOGS } from '../identity.ts';
import type { TreeParts } from './parts.ts';

export interface CurrentTree {
  readonly stored: Stored<TreeRecord>;
  readonly tree: TileTree;
}

export const readRecord = async (rows: Rows): Promise<Stored<TreeRecord> | undefined> =>
  (await rows.getTogether([[treeTable, TREE_ROW]]))[0];

/** Returns the name (origin) of the current audit log. */
export async function currentOrigin(rows: Rows): Promise<string> {
  const { server, log } = await ensureIdentity(rows);
  return `lockholm/${server}/${log}`;
}

/** Loads the current tree, and verifies that it extends every head that this node has seen. */
export class StoredTree {
  /** The index of the first audit log entry that the tree still needs. */
  needed = 0;
  /** The head that was found at startup, null if there was none, or undefined before the first load. */
  atStart: TreeRecord | null | undefined;
  readonly #parts: TreeParts;
  readonly #seen: Map<string, SignedHead>;
  #last: TileTree | undefined;

  constructor(parts: TreeParts) {
    this.#parts = parts;
    this.#seen = new Map(Object.entries(parts.historyFile.content.signed ?? {}));
  }

  /** Returns undefined if the current log has no tree yet. Rejects with TlogError. */
  async load(): Promise<CurrentTree | undefined> {
    const { rows, treeRows, tiles, historyFile } = this.#parts;
    if (historyFile.isDamaged)
      throw new TlogError(
        'malformed',
        `${historyFile.path} is damaged: run lockholm audit verify, then remove that file and restart`,
      );
    const heads = this.#seen;
    // Copy the known heads before reading the row, so that a concurrent extension cannot make the row look
    // rolled back.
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
    if (size > latest) heads.set(origin, { size, root });
    const { checkpoint } = stored.value;
    if (checkpoint) await this.rememberSigned(origin, parseCheckpoint(parseNote(checkpoint.note).text));
    return { stored, tree };
  }

  /**
   * Saves a signed head in the history file. It MUST resolve before a checkpoint of this tree leaves the
   * server.
   */
  async rememberSigned(origin: string, { size, root }: TreeHead): Promise<void> {
    const { historyFile } = this.#parts;
    const { [origin]: known, ...others } = historyFile.content.signed ?? {};
    if (size <= (known?.size ?? -1)) return;
    const head = { size, root: root.toString('base64') };
    const signed = Object.fromEntries([...Object.entries(others), [origin, head] as const].slice(-KEPT_LOGS));
    await historyFile.update({ signed });
  }
}

/** Rejects with TlogError unless the tree extends the head that the node saw. */
export const requireExtendsSeen = (tree: TileTree, seen: SignedHead): Promise<void> =>
  tree.requireExtends(headOf(seen)).catch((error: unknown) => {
    throw error instanceof TlogError ? replaced(seen.size, error.message) : error;
  });

const replaced = (size: number, how: string): TlogError =>
  new TlogError(
    'mismatch',
    `this node has seen a tree of ${size} entries, which the database no longer has: ${how}`,
  );
