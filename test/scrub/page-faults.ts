/** Faults in the raw pages of the database. The offsets are from sqlite.org/fileformat2.html. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { PAGE_SIZE } from '../../src/platform/database/sqlite/padding.ts';
import type { Random } from '../support/random.ts';
import { type Page, ROW_INDEX, readPages } from '../support/sqlite-pages.ts';

/** An intact database. The pages are views of `file`, so a fault changes both. */
export interface Layout {
  readonly file: Buffer;
  readonly pages: readonly Page[];
}

/** Damages the layout in memory, and returns a description of the damage. */
export type PageFault = (layout: Layout, random: Random) => string;

const FILE_HEADER_SIZE = 100;
const FIRST_TRUNK_AT = 32;

/** Reads a database that no server uses. Returns a function that makes a fresh copy of it. */
export function readLayout(path: string): () => Layout {
  const pages = readPages(path);
  const intact = readFileSync(path);
  const trunk = intact.readUInt32BE(FIRST_TRUNK_AT);
  assert.ok(trunk > 0, 'the database has no free page');
  const all = [...pages, { owner: 'the free list', type: 'trunk', offset: (trunk - 1) * PAGE_SIZE }];
  return () => {
    const file = Buffer.from(intact);
    const bytesAt = (offset: number) => file.subarray(offset, offset + PAGE_SIZE);
    return { file, pages: all.map((page) => ({ ...page, bytes: bytesAt(page.offset) })) };
  };
}

const nameOf = ({ type, offset, owner }: Page): string =>
  `${type} page ${offset / PAGE_SIZE + 1} of ${owner}`;

type ByteRange = readonly [start: number, end: number];

/** Returns a fault that flips one bit within a range of one of the matching pages. */
const flipIn =
  (matches: (page: Page) => boolean, rangeOf: (page: Page) => ByteRange): PageFault =>
  ({ pages }, { pick, below }) => {
    const page = pick(pages.filter(matches));
    const [start, end] = rangeOf(page);
    const [at, bit] = [start + below(end - start), below(8)];
    page.bytes.writeUInt8(page.bytes.readUInt8(at) ^ (1 << bit), at);
    return `bit ${bit} of byte ${at} in ${nameOf(page)}`;
  };

const cellCount = ({ bytes }: Page): number => bytes.readUInt16BE(3);
const hasCells = (page: Page): boolean =>
  page.offset > 0 && ['leaf', 'internal'].includes(page.type) && cellCount(page) > 0;
const isIndex = (page: Page): boolean => hasCells(page) && page.owner === ROW_INDEX;
const isOverflow = ({ type }: Page): boolean => type === 'overflow';
const headerSize = ({ type }: Page): number => (type === 'leaf' ? 8 : 12);
const cells = ({ bytes }: Page): ByteRange => [bytes.readUInt16BE(5), PAGE_SIZE];

export const pageFaults = {
  'file header': flipIn(
    ({ offset }) => offset === 0,
    () => [0, FILE_HEADER_SIZE],
  ),
  'page header': flipIn(hasCells, (page) => [0, headerSize(page)]),
  'cell count of the index': flipIn(isIndex, () => [4, 5]),
  'cell pointer': flipIn(hasCells, (page) => [headerSize(page), headerSize(page) + 2 * cellCount(page)]),
  'index entry': flipIn(isIndex, cells),
  'table cell': flipIn((page) => hasCells(page) && !isIndex(page), cells),
  'overflow link': flipIn(isOverflow, () => [0, 4]),
  'overflow content': flipIn(isOverflow, () => [4, PAGE_SIZE]),
  'free list': flipIn(
    ({ type }) => type === 'trunk',
    ({ bytes }) => [0, 8 + 4 * bytes.readUInt32BE(4)],
  ),
  'zeroed page': ({ pages }, { pick }) => {
    const page = pick(pages);
    page.bytes.fill(0);
    return `zeros in ${nameOf(page)}`;
  },
} satisfies Record<string, PageFault>;
