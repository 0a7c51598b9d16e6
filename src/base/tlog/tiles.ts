/**
 * Builds and reads the audit log's Merkle tree, which is stored as *tiles* of up to 256 hashes each
 * (c2sp.org/tlog-tiles, "Merkle Tree"). `TreeEdge` appends leaves, and `TileTree` produces proofs.
 */
import { hash } from 'node:crypto';
import { TlogError } from './error.ts';
import {
  consistencyPath,
  HASH_SIZE,
  inclusionPath,
  type LeafRange,
  middleOf,
  rootOf,
  type TreeHead,
  verifyConsistency,
} from './merkle.ts';

export const TILE_WIDTH = 256;
export const TILE_BYTES = TILE_WIDTH * HASH_SIZE;
/** The possible levels of tiles. Seven suffice, because 256^7 exceeds every safe integer. */
const LEVELS = [0, 1, 2, 3, 4, 5, 6];
const CACHED_TILES = 64;
const NONE: Buffer = Buffer.alloc(0);

export interface Tile {
  readonly level: number;
  readonly index: number;
  /** Up to 256 hashes, each over 256^level leaves. */
  readonly hashes: Buffer;
}

/**
 * Returns the hashes of a tile, or undefined if it is missing. The tile may have grown since the tree's size
 * and root were read.
 */
export type ReadTile = (level: number, index: number) => Promise<Buffer | undefined>;

/** Returns the number of hashes at a level, in a tree of `size` leaves. */
const hashesAt = (size: number, level: number): number => Math.floor(size / TILE_WIDTH ** level);
const slice = (hashes: Buffer, at: number, count = 1): Buffer =>
  hashes.subarray(at * HASH_SIZE, (at + count) * HASH_SIZE);

/** The hash of a *blank* leaf: an empty placeholder for an entry that was gone before the tree was built. */
const BLANK_LEAF: Buffer = hash('sha256', Buffer.of(0), 'buffer');

/**
 * Returns a full tile over blank leaves. All nodes of one height are equal, so each height takes one hash.
 */
export function blankTile(level: number): Buffer {
  let node = BLANK_LEAF;
  for (let height = 0; height < level * Math.log2(TILE_WIDTH); height++)
    node = rootOf(Buffer.concat([node, node]));
  return Buffer.alloc(TILE_BYTES, node);
}

/** The right edge of a tree: the partial tile of each level, which is all that is needed to append leaves. */
export class TreeEdge implements TreeHead {
  #size: number;
  readonly #partial: Buffer[];
  readonly #changed = new Map<string, Tile>();

  constructor(size: number, partial: readonly Buffer[]) {
    this.#size = size;
    this.#partial = [...partial];
  }

  /** Returns a tree of blank leaves. Its full tiles are never stored. */
  static blank(size: number): TreeEdge {
    const partial = LEVELS.map((level) => slice(blankTile(level), 0, hashesAt(size, level) % TILE_WIDTH));
    const edge = new TreeEdge(size, partial);
    for (const [level, hashes] of partial.entries())
      if (hashes.length > 0) edge.#note({ level, index: hashesAt(size, level + 1), hashes });
    return edge;
  }

  get size(): number {
    return this.#size;
  }
  get root(): Buffer {
    let right = NONE;
    for (const hashes of this.#partial) if (hashes.length > 0) right = rootOf(Buffer.concat([hashes, right]));
    return this.#size === 0 ? rootOf(NONE) : right;
  }
  /** The tiles that must be stored. */
  get changed(): readonly Tile[] {
    return [...this.#changed.values()];
  }

  /** Appends concatenated leaf hashes. */
  append(leaves: Buffer): void {
    for (let [level, added] = [0, leaves]; added.length > 0; level += 1) {
      const all = Buffer.concat([this.#partial[level] ?? NONE, added]);
      const first = hashesAt(this.#size, level + 1);
      const roots: Buffer[] = [];
      for (let at = 0; at < all.length; at += TILE_BYTES) {
        const hashes = all.subarray(at, at + TILE_BYTES);
        this.#note({ level, index: first + roots.length, hashes });
        if (hashes.length === TILE_BYTES) roots.push(rootOf(hashes));
      }
      this.#partial[level] = all.subarray(roots.length * TILE_BYTES);
      added = Buffer.concat(roots);
    }
    this.#size += leaves.length / HASH_SIZE;
  }

  #note(tile: Tile): void {
    this.#changed.set(`${tile.level}/${tile.index}`, tile);
  }
}

/**
 * Reads a tree from tiles that are not trusted: each is checked against the root. All methods reject with
 * TlogError.
 */
export class TileTree implements TreeHead {
  readonly size: number;
  readonly root: Buffer;
  readonly #blank: number;
  readonly #read: ReadTile;
  readonly #full = new Map<string, Buffer>();
  #partial: readonly Buffer[] = [];

  private constructor({ size, root }: TreeHead, blank: number, read: ReadTile) {
    this.size = size;
    this.root = root;
    this.#blank = blank;
    this.#read = read;
  }

  /**
   * Loads the partial tiles and checks them against `head`. `blank` is the number of blank leaves that the
   * tree begins with.
   */
  static async open(head: TreeHead, blank: number, read: ReadTile): Promise<TileTree> {
    const tree = new TileTree(head, blank, read);
    tree.#partial = await Array.fromAsync(LEVELS, (level) =>
      tree.#load(level, hashesAt(head.size, level + 1), hashesAt(head.size, level) % TILE_WIDTH),
    );
    if (!tree.edge().root.equals(head.root))
      throw new TlogError('mismatch', `the last tiles do not match the root of ${head.size} entries`);
    return tree;
  }

  edge(): TreeEdge {
    return new TreeEdge(this.size, this.#partial);
  }

  async tile(level: number, index: number): Promise<Buffer> {
    const full = hashesAt(this.size, level + 1);
    if (index >= full) return (index === full && this.#partial[level]) || NONE;
    const name = `${level}/${index}`;
    const hashes = this.#full.get(name) ?? (await this.#load(level, index, TILE_WIDTH));
    if (this.#full.get(name) === hashes) return hashes;
    if (!rootOf(hashes).equals(await this.#hashes(level + 1, index, 1)))
      throw new TlogError('mismatch', `tile ${name} does not match the tile above it`);
    if (this.#full.size >= CACHED_TILES) this.#full.clear();
    this.#full.set(name, hashes);
    return hashes;
  }

  /** Returns the hash of an entry, or no bytes if the tree ends before it. */
  leaf(index: number): Promise<Buffer> {
    return this.#hashes(0, index, 1);
  }

  /** Returns the root of the first `size` entries, which MUST be in the tree. */
  async rootAt(size: number): Promise<Buffer> {
    return size === 0 ? rootOf(NONE) : this.#node([0, size]);
  }

  /** Proves that an entry is in the tree of the first `size` entries. */
  async proveInclusion(index: number, size = this.size): Promise<readonly Buffer[]> {
    return this.#prove(inclusionPath(index, size), size);
  }

  /** Proves that the tree of the first `size` entries extends that of the first `oldSize`. */
  async proveConsistency(oldSize: number, size = this.size): Promise<readonly Buffer[]> {
    return this.#prove(consistencyPath(oldSize, size), size);
  }

  /** Rejects unless the tree really begins with the number of blank leaves that was passed to `open`. */
  async requireBlank(): Promise<void> {
    if (!Number.isSafeInteger(this.#blank) || this.#blank < 0)
      throw new TlogError('malformed', 'the first index of the tree is not valid');
    await this.requireExtends(TreeEdge.blank(this.#blank));
  }

  /** Rejects unless this tree begins with all leaves of `old`. */
  async requireExtends(old: TreeHead): Promise<void> {
    verifyConsistency(old, this, await this.proveConsistency(old.size));
  }

  #prove(path: readonly LeafRange[], size: number): Promise<Buffer[]> {
    if (size > this.size) throw new TlogError('mismatch', `the tree has ${this.size} entries, not ${size}`);
    return Array.fromAsync(path, (range) => this.#node(range));
  }

  async #node([from, to]: LeafRange): Promise<Buffer> {
    const level = LEVELS.find((each) => to - from < TILE_WIDTH ** (each + 1)) ?? 0;
    const span = TILE_WIDTH ** level;
    if ((to - from) % span === 0) return rootOf(await this.#hashes(level, from / span, (to - from) / span));
    const middle = middleOf([from, to]);
    return rootOf(Buffer.concat([await this.#node([from, middle]), await this.#node([middle, to])]));
  }

  async #hashes(level: number, at: number, count: number): Promise<Buffer> {
    return slice(await this.tile(level, Math.floor(at / TILE_WIDTH)), at % TILE_WIDTH, count);
  }

  async #load(level: number, index: number, width: number): Promise<Buffer> {
    if (width === 0) return NONE;
    const hashes =
      index < hashesAt(this.#blank, level + 1) ? blankTile(level) : await this.#read(level, index);
    const malformed = (problem: string) => new TlogError('malformed', `tile ${level}/${index} ${problem}`);
    if (hashes === undefined) throw malformed('is missing');
    if (hashes.length % HASH_SIZE !== 0 || hashes.length > TILE_BYTES || hashes.length < width * HASH_SIZE)
      throw malformed(`has ${hashes.length} bytes, but must have ${width} hashes of 32 bytes`);
    return slice(hashes, 0, width);
  }
}
