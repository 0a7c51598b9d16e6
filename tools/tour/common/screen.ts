/** The output of the tour. */

import { splitTable, textTable, paragraph as wrapParagraph } from '../../../src/base/text/text-layout.ts';

const started = performance.now();
/** The last table needs this width to keep each row on one line. */
const WIDTH = Math.min(process.stdout.columns ?? 116, 116);

export const seconds = (): string => ((performance.now() - started) / 1000).toFixed(1);

export const line = (text = ''): void => console.log(text);
export const step = (text: string): void => paragraph(text, '  ');

export function title(text: string): void {
  line();
  paragraph(text);
}

/** Prints a table whose first row is the header. */
export function table(rows: readonly (readonly string[])[], labels: number): void {
  const parts = splitTable(rows, labels, WIDTH);
  for (const row of ['', ...parts.flatMap((part) => [...textTable(part, WIDTH), ''])]) line(row);
}

export function paragraph(text: string, indent = ''): void {
  for (const row of wrapParagraph(text, WIDTH, indent)) line(row);
}
