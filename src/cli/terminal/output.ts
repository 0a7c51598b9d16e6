/**
 * Prints the output of commands, and quotes words for the user's shell. Control characters are escaped, so
 * that untrusted text cannot manipulate the terminal.
 */
import {
  printable,
  printableJson,
  printableLines,
  quoteForShell as quoteForPosix,
} from '@lockholm/base/text/printable';
import { textTable } from '@lockholm/base/text/text-layout';

/** Prints text and a line feed. Line breaks in the text are preserved. */
export const print = (text: string): void => console.log(printableLines(text));

/**
 * Prints each text on one line. Use it for names that clients choose, whose line feeds could forge output.
 */
export const printLines = (lines: readonly string[]): void => print(lines.map(printable).join('\n'));

/** Writes hints to standard error, so that standard output has only the result. */
export const printNotice = (text: string): void => console.error(printableLines(text));

/** Prints a value as JSON that is safe to show on a terminal. */
export const printJson = (value: unknown, indent = 2): void => console.log(printableJson(value, indent));

/** Prints names and their values in two aligned columns. A name without values is omitted. */
export function printFacts(facts: readonly (readonly [name: string, ...lines: string[]])[]): void {
  const shown = facts.filter(([, ...lines]) => lines.length > 0);
  const width = Math.max(...shown.map(([name]) => name.length));
  for (const [name, ...lines] of shown) {
    for (const [i, line] of lines.entries())
      print(`${(i === 0 ? name : '').padEnd(width)}  ${printable(line)}`);
  }
}

/** Prints a table whose columns are as wide as their widest cell. */
export function printTable(head: readonly string[], rows: readonly (readonly string[])[]): void {
  for (const line of textTable([head, ...rows], Number.POSITIVE_INFINITY, 0)) print(line);
}

/** Printed commands are for PowerShell on Windows, and for a POSIX shell elsewhere. */
export const IS_POWERSHELL = process.platform === 'win32';

/** Quotes a word of a printed command, if it needs quoting. */
export const quoteForShell = (word: string): string =>
  IS_POWERSHELL ? quoteForPowerShell(word) : quoteForPosix(word);

/** Quotes a word for PowerShell, if it needs quoting. */
export const quoteForPowerShell = (word: string): string =>
  /^(?:--)?\w[\w:./\\-]*$/.test(word) ? word : asPowerShellString(word);

/**
 * Returns a single-quoted PowerShell string. Typographic quotes are doubled too, because they also end a
 * string.
 */
export const asPowerShellString = (text: string): string =>
  `'${printable(text).replace(/['\u2018-\u201b]/g, '$&$&')}'`;
