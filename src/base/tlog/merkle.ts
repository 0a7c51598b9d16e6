/**
 * Merkle trees and their proofs: RFC 6962, section 2.1. Sizes can exceed 2^32, so nothing here uses bit
 * operators.
 */
import { hash } from 'node:crypto';
import { TlogError } from './error.ts';

export const HASH_SIZE = 32;
export const EMPTY_ROOT: Buffer = hash('sha256', '', 'buffer');

export interface TreeHead {
  /** The number of leaves. */
  readonly size: number;
  readonly root: Buffer;
}

/** The leaves under a node. `to` is exclusive. */
export type LeafRange = readonly [from: number, to: number];

/** A reusable buffer for hashing a node: the prefix byte 1, followed by the hashes of the two children. */
const pair = Buffer.alloc(1 + 2 * HASH_SIZE, 1);

const nodeHash = (left: Uint8Array, right: Uint8Array): Buffer => rootOf(Buffer.concat([left, right]));

/** Returns the Merkle root of a list of concatenated hashes. */
export function rootOf(hashes: Uint8Array): Buffer {
  if (hashes.length === 0) return EMPTY_ROOT;
  const level = Buffer.from(hashes);
  for (let end = level.length; end > HASH_SIZE; ) {
    let from = 0;
    let to = 0;
    for (; from + HASH_SIZE < end; from += 2 * HASH_SIZE, to += HASH_SIZE) {
      // This is a hot path. At this size, loops are faster than native copies, and a string is faster than a
      // new Buffer.
      for (let i = 0; i < 2 * HASH_SIZE; i += 1) pair[1 + i] = level[from + i] ?? 0;
      const node = hash('sha256', pair, 'latin1');
      for (let i = 0; i < HASH_SIZE; i += 1) level[to + i] = node.charCodeAt(i);
    }
    end = to + level.copy(level, to, from, end);
  }
  return Buffer.from(level.subarray(0, HASH_SIZE));
}

/**
 * Returns the index that splits a node into its two children. The left child's size is the largest power of
 * two below the node's size.
 */
export function middleOf([from, to]: LeafRange): number {
  let left = 1;
  while (2 * left < to - from) left *= 2;
  return from + left;
}

/** Returns the nodes of an inclusion proof, from the leaf upwards (section 2.1.1). */
export function inclusionPath(index: number, size: number): readonly LeafRange[] {
  if (!isSize(index) || !isSize(size) || index >= size)
    throw new TlogError('malformed', `a tree of ${size} entries has no entry ${index}`);
  return descend(size, index + 1, ([from, to]) => to - from === 1).siblings;
}

/** Returns the nodes of a consistency proof (section 2.1.2). */
export function consistencyPath(oldSize: number, size: number): readonly LeafRange[] {
  if (!isSize(oldSize) || !isSize(size)) throw new TlogError('malformed', 'the size of a tree is not valid');
  if (oldSize > size)
    throw new TlogError('mismatch', `a tree of ${size} entries does not extend one of ${oldSize}`);
  if (oldSize === 0) return [];
  const { node, siblings } = descend(size, oldSize, ([, to]) => to === oldSize);
  return node[0] === 0 ? siblings : [node, ...siblings];
}

/** Throws TlogError unless the proof shows that `leaf` is the hash of entry `index` of the tree. */
export function verifyInclusion(leaf: Buffer, index: number, tree: TreeHead, proof: readonly Buffer[]): void {
  if (leaf.length !== HASH_SIZE) throw new TlogError('malformed', 'a leaf hash must have 32 bytes');
  let node = leaf;
  for (const [[from], sibling] of pairUp(inclusionPath(index, tree.size), proof))
    node = from > index ? nodeHash(node, sibling) : nodeHash(sibling, node);
  if (!node.equals(tree.root))
    throw new TlogError('mismatch', `entry ${index} is not in the tree of ${tree.size} entries`);
}

/** Throws TlogError unless the proof shows that `tree` begins with all leaves of `old`. */
export function verifyConsistency(old: TreeHead, tree: TreeHead, proof: readonly Buffer[]): void {
  let before = old.root;
  let after = old.root;
  for (const [[from, to], node] of pairUp(consistencyPath(old.size, tree.size), proof)) {
    if (to === old.size) [before, after] = [node, node];
    else if (from >= old.size) after = nodeHash(after, node);
    else [before, after] = [nodeHash(node, before), nodeHash(node, after)];
  }
  if (old.size === 0 ? !old.root.equals(EMPTY_ROOT) : !before.equals(old.root) || !after.equals(tree.root))
    throw new TlogError('mismatch', `the tree of ${tree.size} entries does not extend that of ${old.size}`);
}

const isSize = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/** Walks from the root towards the leaf before `end`. */
function descend(size: number, end: number, isLast: (node: LeafRange) => boolean) {
  const siblings: LeafRange[] = [];
  let node: LeafRange = [0, size];
  while (!isLast(node)) {
    const middle = middleOf(node);
    const [from, to]: LeafRange = node;
    siblings.unshift(end <= middle ? [middle, to] : [from, middle]);
    node = end <= middle ? [from, middle] : [middle, to];
  }
  return { node, siblings };
}

function pairUp(path: readonly LeafRange[], proof: readonly Buffer[]) {
  const malformed = () =>
    new TlogError('malformed', `this proof must have ${path.length} hashes of 32 bytes`);
  if (proof.length !== path.length) throw malformed();
  return path.map((range, i) => {
    const node = proof[i];
    if (node?.length !== HASH_SIZE) throw malformed();
    return [range, node] as const;
  });
}
