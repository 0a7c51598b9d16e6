/**
 * Encodes and decodes "encoded words" (RFC 2047), the form in which S3 returns non-ASCII metadata (S3 user
 * guide, "Working with object metadata"). The choice of encoding and of escaped characters follows S3's
 * responses, as other projects report them.
 *
 * Strings are header values, with one character per byte. Bytes that are not valid UTF-8 are read as
 * ISO-8859-1.
 */
import { isUtf8 } from 'node:buffer';

const WORD = /=\?utf-8\?([qb])\?([^?]*)\?=/gi;
/** White space between two words only separates them. */
const BETWEEN_WORDS = /(?<=\?=)[ \t]+(?==\?utf-8\?[qb]\?)/gi;
const PLAIN = /^[\t\x20-\x7e]*$/;
/**
 * RFC 2047, section 2: a word has at most 75 characters, including 12 for delimiters, charset and encoding.
 */
const TEXT_MAX = 63;

/** Replaces the UTF-8 encoded words in a header value with their bytes. */
export const decodeWords = (value: string): string =>
  value
    .replace(BETWEEN_WORDS, '')
    .replace(WORD, (_, encoding: string, text: string) =>
      encoding.toLowerCase() === 'b' ? Buffer.from(text, 'base64').toString('latin1') : unquote(text),
    );

const unquote = (text: string): string =>
  text
    .replaceAll('_', ' ')
    .replace(/=([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

/**
 * Encodes a value as Q words if it is mostly ASCII, and otherwise as B words. Printable ASCII is left
 * unchanged.
 */
export function encodeWords(value: string): string {
  if (PLAIN.test(value)) return value;
  const bytes = Buffer.from(value, 'latin1');
  const characters = [...(isUtf8(bytes) ? bytes.toString('utf8') : value)];
  const special = characters.filter((each) => !PLAIN.test(each)).length;
  const [name, encode] = special < characters.length - special ? ['Q', quote] : ['B', toBase64];
  const words: string[] = [];
  let text = '';
  for (const character of characters) {
    if (encode(text + character).length > TEXT_MAX) {
      words.push(text);
      text = '';
    }
    text += character;
  }
  return [...words, text].map((word) => `=?UTF-8?${name}?${encode(word)}?=`).join(' ');
}

const toBase64 = (text: string): string => Buffer.from(text).toString('base64');

const quote = (text: string): string =>
  Buffer.from(text)
    .toString('latin1')
    .replace(/[^ -<>@-^`-~]/g, (byte) => `=${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`)
    .replaceAll(' ', '_');
