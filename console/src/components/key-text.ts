/**
 * Shows an object's key so that it cannot be mistaken for another key. Ordinary text in any script stays as
 * it is. A key with characters that a browser would hide, or that reorder the text, is quoted and escaped.
 */
import { unpadded } from '../../../src/base/text/printable.ts';

/** Returns a pattern for one visible character of these scripts. */
const inScripts = (names: string): string =>
  `[[${names.replace(/(\w+) ?/g, '\\p{scx=$1}')}]--[\\p{C}\\p{DI}]]`;

const CURSIVE = inScripts('Arabic Syriac Nko Mongolian');
const INDIC = inScripts('Devanagari Bengali Gurmukhi Gujarati Oriya Tamil Telugu Kannada Malayalam Sinhala');
const UNSPACED = inScripts('Thai Lao Khmer Myanmar');
const PICTURE = String.raw`\p{Extended_Pictographic}[\p{Emoji_Modifier}\ufe0e\ufe0f]?`;

/** The places where invisible characters are part of ordinary spelling (The Unicode Standard, chapter 23). */
const ORDINARY = [
  // Flags with tag characters, keycaps, and other emoji with joiners or variation selectors.
  String.raw`(?=\u{1f3f4}\p{DI}|[#*0-9]\ufe0f)\p{RGI_Emoji}`,
  String.raw`${PICTURE}(?:\u200d${PICTURE})*`,
  // Joiners and non-joiners, such as the Persian half-space. An Indic word can end with one, after a virama.
  String.raw`(?<=${CURSIVE})[\u200c\u200d](?=${CURSIVE})`,
  String.raw`(?<=${INDIC})[\u200c\u200d](?=${INDIC})|(?<=[${INDIC}&&\p{Mn}])[\u200c\u200d]`,
  // Word boundaries in scripts that have no spaces.
  String.raw`(?<=${UNSPACED})[\u200b-\u200d](?=${UNSPACED})`,
  // The choice of a glyph.
  String.raw`(?<=${inScripts('Han Mongolian')})[\p{Variation_Selector}\u180e]`,
].join('|');

/** Control, format and undefined characters, those that draw nothing, and unusual spaces at either end. */
const HIDDEN = String.raw`[\p{C}\p{Zl}\p{Zp}\p{DI}\u200a\u2800]|^\p{Zs}|\p{Zs}$`;

const SCANNER = new RegExp(`(${ORDINARY})|${HIDDEN}`, 'gv');

const escapeHidden = (text: string): string =>
  text.replace(SCANNER, (found, ordinary: string | undefined) => ordinary ?? unpadded(found));

/** Returns a key as it is shown in an element of its own. Different keys give different texts. */
export const keyLabel = (key: string): string =>
  escapeHidden(key) === key && !/^[ "]| $/.test(key)
    ? key
    : `"${escapeHidden(JSON.stringify(key).slice(1, -1))}"`;

/** Whether a text has characters from the blocks that Unicode reserves for right-to-left scripts. */
export const hasRightToLeft = (text: string): boolean =>
  /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u.test(text);

/**
 * Returns a key as it is shown in a sentence. Right-to-left text is isolated, because it would otherwise
 * change places with the numbers and punctuation beside it (Unicode Standard Annex 9, section 2.4).
 */
export const keyText = (key: string): string =>
  hasRightToLeft(key) ? `\u2068${keyLabel(key)}\u2069` : keyLabel(key);
