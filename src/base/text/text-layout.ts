/** Formats tables and paragraphs to fit the terminal. Long cells wrap. */

import { wrapLines } from './line-wrap.ts';
import { printable } from './printable.ts';

const GAP = 2;
const INDENT = 2;

/** Returns the lines of a table whose first row is the header. Cells MAY contain untrusted text. */
export function textTable(
  rows: readonly (readonly string[])[],
  width: number,
  indent = INDENT,
): readonly string[] {
  const cells = rows.map((row) => row.map(printable));
  const columns = Math.max(...cells.map((row) => row.length));
  const widths = columnWidths(cells, width - indent - GAP * (columns - 1));
  return cells.flatMap((row) => {
    const parts = widths.map((size, i) => wrapLines(row[i] ?? '', size));
    const height = Math.max(...parts.map((part) => part.length));
    return Array.from({ length: height }, (_, line) => {
      const texts = parts.map((part, i) => (part[line] ?? '').padEnd(widths[i] ?? 0));
      return `${' '.repeat(indent)}${texts.join(' '.repeat(GAP))}`.trimEnd();
    });
  });
}

/**
 * Splits a table that is too wide into tables of similar size, so that its cells need not wrap. Each table
 * repeats the first `labels` columns. The header does not count towards a column's width, because it may
 * wrap.
 */
export function splitTable(
  rows: readonly (readonly string[])[],
  labels: number,
  width: number,
): readonly (readonly (readonly string[])[])[] {
  const [head = [], ...body] = rows;
  const widths = head.map((_, i) => body.reduce((max, row) => Math.max(max, row[i]?.length ?? 0), 0) + GAP);
  const columns = widths.slice(labels);
  const available = width - INDENT + GAP - sum(widths.slice(0, labels));
  const count = Math.ceil(columns.length / Math.max(1, Math.floor(available / Math.max(...columns))));
  const size = Math.ceil(columns.length / count);
  return Array.from({ length: count }, (_, i) =>
    rows.map((row) => [...row.slice(0, labels), ...row.slice(labels + i * size, labels + (i + 1) * size)]),
  );
}

/**
 * The length of the longest word that is kept on one line if possible. Longer words are identifiers, which
 * may be split across lines.
 */
const LONG_WORD = 26;

/**
 * Returns column widths that fit. The widest columns shrink first, and words are split only as a last resort.
 */
function columnWidths(cells: readonly (readonly string[])[], available: number): readonly number[] {
  const columns = Array.from({ length: Math.max(...cells.map((row) => row.length)) }, (_, i) => i);
  const longest = (parts: (cell: string) => readonly string[]) =>
    columns.map((i) =>
      cells.flatMap((row) => parts(row[i] ?? '')).reduce((max, { length }) => Math.max(max, length), 0),
    );
  const words = longest((cell) => cell.split(' ')).map((size) => Math.min(size, LONG_WORD));
  const widths = longest((cell) => [cell]);
  for (const min of [words, columns.map(() => 1)])
    for (let over = sum(widths) - available; over > 0; over -= 1) {
      const spare = widths.map((size, i) => (size > (min[i] ?? 1) ? size : 0));
      const widest = spare.indexOf(Math.max(...spare));
      if (spare[widest] === 0) break;
      widths[widest] = (widths[widest] ?? 0) - 1;
    }
  return widths;
}

const sum = (sizes: readonly number[]): number => sizes.reduce((total, size) => total + size, 0);

/** Wraps a paragraph with a hanging indent. */
export const wrapText = (text: string, width: number, indent = ''): readonly string[] =>
  wrapLines(printable(text), width - indent.length - INDENT).map(
    (line, i) => `${indent}${i === 0 ? '' : ' '.repeat(INDENT)}${line}`,
  );

/** Wraps a paragraph with the same indent on every line. */
export const paragraph = (text: string, width: number, indent = ''): readonly string[] =>
  wrapLines(printable(text), width - indent.length).map((line) => indent + line);

/** Returns a title followed by the indented lines, or nothing if there are no lines. */
export const section = (title: string, lines: readonly string[], width: number): readonly string[] =>
  lines.length === 0 ? [] : [title, ...lines.flatMap((line) => wrapText(line, width, '  ')), ''];
