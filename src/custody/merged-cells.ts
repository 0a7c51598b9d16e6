/** Merges equal cells of the comparison, so that ways which change nothing form one block. The console uses it too. */
import type { EncryptionWay } from '../core/shapes/lockholm.ts';

/** Returns how many rows a cell spans, or 0 if it belongs to the block of the cell above it. */
export function rowSpanOf(ways: readonly EncryptionWay[], row: number, column: number): number {
  const texts = ways.map(({ Ratings }) => `${Ratings[column]?.Answer}: ${Ratings[column]?.How}`);
  if (texts[row] === texts[row - 1]) return 0;
  const end = texts.findIndex((text, index) => index > row && text !== texts[row]);
  return (end === -1 ? texts.length : end) - row;
}
