/** The rows that keep the tree: docs/internals/formats/log-tree.md, "Rows". */

import { TILES_FOLDER } from '../../../base/files/data-files.ts';
import type { TreeHead } from '../../../base/tlog/merkle.ts';
import type { Expiry } from '../../../verify/log/account-digest.ts';
import { defineTable } from '../database/table.ts';
import type { WitnessState } from './log-tree.ts';

export interface SignedCheckpoint {
  readonly note: string;
  readonly key: string;
  readonly time: number;
  readonly witnesses: readonly WitnessState[];
}

export interface TreeRecord {
  readonly origin: string;
  /** The prefix of the ids of its tiles and chains. It changes when the tree is rebuilt. */
  readonly prefix: string;
  /** The number of blank leaves. */
  readonly first: number;
  readonly size: number;
  /** Base64. */
  readonly root: string;
  /** Digests cover the entries before this index. */
  readonly digested: number;
  /** The hash of each row of chains, so that an older one cannot be put back. */
  readonly chains: Readonly<Record<string, string>>;
  /** The number of the next bundle to write. It is absent until there is one. */
  readonly bundled?: number;
  readonly earlier: readonly string[];
  /** It may be for a smaller size. */
  readonly checkpoint?: SignedCheckpoint;
  /** Set if the next log must not continue this tree. */
  readonly isAbandoned?: true;
}

/** For each account, `to` and the leaf hash of its last digest. */
export type DigestChains = Readonly<Record<string, readonly [to: number, leaf: string]>>;

export interface Bundle {
  /** The index of its first leaf that is not blank. */
  readonly first: number;
  /** The hash of its bytes, in hexadecimal. */
  readonly sha256: string;
}

const common = {
  sinceSchema: 9,
  secret: 'none',
  backup: 'async',
  isDeciding: false,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
} as const;

export const treeTable = defineTable<TreeRecord>({ name: 'log-tree', ...common });
export const chainsTable = treeTable.as<DigestChains>();
export const expiryTable = treeTable.as<Expiry>();
export const tileTable = defineTable<{ readonly hashes: string }>({ name: 'log-tile', ...common });
export const bundleTable = defineTable<Bundle>({
  ...common,
  name: 'log-bundle',
  sinceSchema: 10,
  files: {
    of: ({ sha256 }) => [{ path: `${TILES_FOLDER}/${sha256}`, range: 'whole', isList: false, sha256 }],
  },
});

export const TREE_ROW = 'head';
export const EXPIRY_ROW = 'expiry';
export const tileId = (prefix: string, level: number, index: number): string =>
  `${prefix}/${level}/${String(index).padStart(12, '0')}`;
export const bundleId = (prefix: string, number: number): string =>
  `${prefix}/${String(number).padStart(12, '0')}`;

export const headOf = ({ size, root }: Pick<TreeRecord, 'size' | 'root'>): TreeHead => ({
  size,
  root: Buffer.from(root, 'base64'),
});

/**
 * Returns the first entry that the next extension reads. It begins with a leaf that the tree has, to compare
 * it.
 */
export const firstNeeded = ({ first, size, digested }: TreeRecord): number =>
  Math.max(first, Math.min(digested, size - 1));
