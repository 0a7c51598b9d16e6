/** Escapes text for terminals. Clients choose much of it, and it must not contain control sequences. */

/**
 * Matches control characters (C0, DEL, C1), format characters that hide, join or reverse text (bidi, zero
 * width, tags), line and paragraph separators, lone surrogates, and private-use and unassigned code points.
 */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}\p{Co}\p{Cn}]/gu;

/**
 * Escapes unprintable characters, including line feeds, as `\uXXXX`. The escapes are valid in JSON strings.
 */
export const printable = (text: string): string => text.replace(UNPRINTABLE, escaped);

/** Like `printable`, but keeps line feeds. */
export const printableLines = (text: string): string => text.split('\n').map(printable).join('\n');

/** Matches blanks other than a single space, and characters that a terminal may not draw. */
const BLANK = /(?<= ) |[^\S ]|[\p{Default_Ignorable_Code_Point}\u2800]/gu;

/**
 * Like `printable`, but also escapes repeated and unusual blanks. An attacker could use them to fill a
 * terminal line and fake the next one.
 */
export const unpadded = (text: string): string => printable(text).replace(BLANK, escaped);

/**
 * Returns a name unchanged if it is one plain word, and otherwise in quotes. Use it for a name that a client
 * chooses, so that the name cannot imitate the trusted parts of the line that shows it.
 */
export const asWord = (name: string): string =>
  /^[^ ",]+$/.test(name) && unpadded(name) === name ? name : unpadded(JSON.stringify(name));

type Replacer = (key: string, value: unknown) => unknown;

/**
 * Returns equivalent JSON that is safe to print. JSON.stringify leaves DEL, C1 and format characters
 * unescaped.
 */
export const printableJson = (value: unknown, indent = 0, replacer?: Replacer): string =>
  printableLines(JSON.stringify(value, replacer, indent));

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, i) => character.charCodeAt(i));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, '0')}`).join('');
}

/**
 * Quotes a word for a POSIX shell, if it needs quoting. The result is printable (POSIX.1-2024,
 * "Dollar-Single-Quotes"). Backslashes stay outside the quotes, because fish treats them as escapes inside.
 */
export const quoteForShell = (word: string): string =>
  /^[A-Za-z0-9_@%+=:,./-]+$/.test(word)
    ? word
    : `'${word.replace(/['\\]/g, "'\\$&'").replace(UNPRINTABLE, inOctal)}'`;

/** Like `quoteForShell`, but keeps line feeds. */
export const quoteLinesForShell = (word: string): string =>
  quoteForShell(word).replaceAll(inOctal('\n'), '\n');

const inOctal = (character: string): string =>
  `'$'${Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8)}`).join('')}''`;

/** A template tag that quotes every value for a shell. A list becomes several words. */
export const shellCommand = (
  text: TemplateStringsArray,
  ...values: readonly (string | readonly string[])[]
): string => String.raw(text, ...values.map((value) => [value].flat().map(quoteForShell).join(' ')));
