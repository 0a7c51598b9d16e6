/** The output of the tour: each step with the time since its start. */

import { wrapLines } from '../../src/cli/line-wrap.ts';
import { textTable } from '../../src/cli/text-layout.ts';

const started = performance.now();
const NAME_WIDTH = 35;
const WIDTH = 80;

export const seconds = (): string => ((performance.now() - started) / 1000).toFixed(1);

export const title = (text: string): void => {
  console.log();
  paragraph(text, '');
  console.log();
};
export const step = (text: string): void => console.log(`[${seconds().padStart(5)} s] ${text}`);
export const line = (text = ''): void => console.log(text);
/** Prints a name and its description in two columns. */
export function fact(name: string, text: string): void {
  const [first = '', ...more] = wrap(text, WIDTH - NAME_WIDTH - 6);
  console.log(`    ${name.padEnd(NAME_WIDTH)}  ${first}`);
  for (const rest of more) console.log(`    ${''.padEnd(NAME_WIDTH)}  ${rest}`);
}

/** Prints a table whose first row is the header. */
export function table(rows: readonly (readonly string[])[]): void {
  for (const row of textTable(rows, WIDTH)) console.log(row);
}

export function paragraph(text: string, indent = '  '): void {
  for (const row of wrap(text, WIDTH - indent.length)) console.log(indent + row);
}

const wrap = (text: string, width: number): readonly string[] =>
  wrapLines(text.replaceAll(/\s+/g, ' '), width);
