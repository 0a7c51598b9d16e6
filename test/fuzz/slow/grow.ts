/**
 * Derives large inputs from small ones. Most mutations keep the syntax valid, because a parser that refuses
 * an input early does little work.
 */
import { type Element, encodeDer, parseDer, primitive, tags } from '../../../src/base/crypto/ber.ts';
import type { Random } from '../../support/random.ts';
import { mutate } from '../mutate.ts';

/** Adds about `room` bytes to a text that has one character for each byte. Undefined if it does not apply. */
type Growth = (text: string, room: number, random: Random) => string | undefined;

const FILLERS = [
  ...'aA09 \t\n*?/.:,;=&+-%$<"\0\x81\xff',
  ...['*a', 'a?', 'a/', 'a.', 'a:', 'a,', 'aA', 'a ', '../', '%41', '%ff', '&lt;', '\\"', '\\n', '\\u0130'],
  ...['\r\n', '\xe6\x97\xa5', '\xcc\x81\xcc\xa3', '${', `\${a}`, `\${*}`, '=?', '<!---->'],
];
const WORD = /\w+/g;
/** A word that ends a value in JSON, XML or a form. Changing a name instead makes most inputs invalid. */
const VALUE = /\b\w+(?="[,\]}]|<\/|[&\n]|$)/g;
const ELEMENT = /<(\w{1,40})>.{0,400}?<\/\1>/g;
/** The items of lists in several syntaxes, each with the separator that a copy needs. */
const ITEMS: readonly (readonly [RegExp, string])[] = [
  [/(?<=\[)"[^"]*"/g, ','],
  [/"[^"]{1,80}":(?:"[^"]*"|\w+|\[[^[\]]*\]|\{[^{}]*\})/g, ','],
  [/(?<=\[)\{.{0,800}?\}(?=\]|,\{)|\[[^[\]]*\]/g, ','],
  [ELEMENT, ''],
  [/<\w+>[^<]*<\/\w+>/g, ''],
  [/(?!^)<(\w{2,40})><.{0,400}?<\/\1>/g, ''],
  [/ \w{1,40}="[^"]*"/g, ''],
  [/(?<=^|[&?\n])[\w.-]+=[^&\s]*/g, '&'],
  [/(?<=^|\n).*\r?\n/g, ''],
  [/(?<=^|\n)(?:.*\r?\n){2,4}/g, ''],
  [WORD, ';'],
  [WORD, ','],
  [/\b\w+$/g, ','],
];
const BRACKETS = [
  ['[', ']'],
  ['{"a":', '}'],
  ['<a>', '</a>'],
  ['${', '}'],
] as const;

/** Patterns are searched in a window of this size, so that a mutation costs less than most parsers. */
const WINDOW = 2048;

function windowStart(text: string, random: Random): number {
  const last = Math.max(0, text.length - WINDOW);
  return random.pick([0, last, random.below(last + 1)]);
}

function replaceOne(text: string, pattern: RegExp, random: Random, change: (found: string) => string) {
  const start = windowStart(text, random);
  const matches = [...text.slice(start, start + WINDOW).matchAll(pattern)];
  if (matches.length === 0) return undefined;
  const { 0: found, index } = random.pick(matches);
  return text.slice(0, start + index) + change(found) + text.slice(start + index + found.length);
}

const fill = (unit: string, room: number): string => unit.repeat(room / Math.max(1, unit.length));
const uint32 = (value: number): string =>
  String.fromCharCode(...[24, 16, 8, 0].map((shift) => (value >>> shift) & 0xff));

/** Returns copies of an item, in which one word is numbered so that they all differ. */
function distinctCopies(item: string, room: number, random: Random): string {
  const marked = replaceOne(
    item,
    /(?<![<\w]|<\/)\w+/g,
    random,
    (word) => `${word === '1' ? '' : word}\uffff`,
  );
  const [before, after = ''] = (marked ?? item).split('\uffff');
  const length = room / (item.length + String(room).length);
  return Array.from({ length }, (_, index) => `${before}${index + 1}${after}`).join('');
}

const repeatFragment: Growth = (text, room, random) => {
  const at = random.below(text.length + 1);
  const fragment = text.slice(at, at + 1 + random.below(random.pick([4, 64])));
  return text.slice(0, at) + fill(fragment, room) + text.slice(at);
};

const lengthenWord: Growth = (text, room, random) =>
  replaceOne(text, random.pick([WORD, VALUE]), random, (word) => {
    const run = fill(random.pick([word, 'a', random.pick(FILLERS), random.pick(FILLERS)]), room);
    return random.pick([run, word + run, run + word, `${word}${run}!`]);
  });

/** Appends characters that all differ. Each is an ideograph of three bytes in UTF-8. */
const addCharacters: Growth = (text, room, random) =>
  replaceOne(text, random.pick([WORD, VALUE]), random, (word) => {
    const length = Math.min(room / 3, 20_000);
    const characters = Array.from({ length }, (_, index) => String.fromCharCode(0x4e00 + index));
    return word + Buffer.from(characters.join('')).toString('latin1');
  });

/** Repeats a character that may have a meaning inside a value, such as a wildcard. */
const repeatSymbol: Growth = (text, room, random) =>
  replaceOne(
    text,
    /[^\w"{}[\]<>:,]\w?/g,
    random,
    (found) => fill(random.pick([found, found.charAt(0)]), room) + found,
  );

const repeatItem: Growth = (text, room, random) => {
  const [pattern, separator] = random.pick(ITEMS);
  const copy = random.pick([fill, distinctCopies]);
  return replaceOne(text, pattern, random, (item) => copy(item + separator, room, random) + item);
};

/** Adds JSON members whose long names differ only at the end, so that a hash of their start would collide. */
const addLongNames: Growth = (text, room, random) =>
  replaceOne(text, /\{(?=")/g, random, () => {
    const start = 'a'.repeat(2 ** (10 + random.below(6)));
    const member = (index: number) => `"${start}${100_000 + index}${random.pick(['a', '\\u0101'])}":1,`;
    return `{${Array.from({ length: room / (start.length + 17) }, (_, index) => member(index)).join('')}`;
  });

/** Declares a long XML namespace, and uses it in many attributes. */
const addNamespace: Growth = (text, room, random) =>
  replaceOne(text, /<\w{1,40}(?=>)/g, random, (tag) => {
    const attributes = Array.from({ length: random.below(40) }, (_, index) => ` n:a${10 + index}=""`).join(
      '',
    );
    return `${tag} xmlns:n="${fill('a', room / 2)}"${attributes}><b${attributes}/><b${attributes}/`;
  });

const nest: Growth = (text, room, random) => {
  const [open, close] = random.pick(BRACKETS);
  const depth = room / (open.length + close.length);
  const pattern = random.pick([/(?<=[:[])"[^"]*"/g, ELEMENT, WORD]);
  return replaceOne(text, pattern, random, (inner) => open.repeat(depth) + inner + close.repeat(depth));
};

const enlargeNumber: Growth = (text, room, random) =>
  replaceOne(text, /\d+/g, random, () =>
    random.pick([fill('9', room), `0.${fill('0', room)}1`, '1e99999999', String(2 ** random.below(54) - 1)]),
  );

/** Raises what may be a length or a count of 32 bits, and adds that many copies of the bytes after it. */
const raiseCount: Growth = (text, room, random) =>
  replaceOne(text, /\0\0\0[^\0].{1,48}?(?=\0\0\0|$)/gs, random, (found) => {
    const rest = found.slice(4);
    const item = random.pick([rest, rest.slice(0, 1), '\0'.repeat(1 + random.below(16))]);
    const count = Math.floor(room / item.length);
    return uint32(found.charCodeAt(3) + count) + item.repeat(count) + rest;
  });

/** Does the same for a short string, array or map in CBOR (RFC 8949, section 3). */
const raiseCborCount: Growth = (text, room, random) =>
  replaceOne(text, /[\x41-\x43\x61-\x63\x81-\x97\xa1-\xb7]/g, random, (head) => {
    const type = head.charCodeAt(0) & 0xe0;
    const isMap = type === 0xa0;
    const count = Math.floor(room / (isMap ? 6 : 1));
    const items = isMap
      ? Array.from({ length: count }, (_, index) => `\x64${index.toString(36).padStart(4)}\x60`).join('')
      : random.pick(['\x40', '\x60', '\xa0']).repeat(count);
    return String.fromCharCode(type | 26) + uint32((head.charCodeAt(0) & 0x1f) + count) + items;
  });

/** Lengthens values or repeats members of an ASN.1 element, also if a string encloses them. */
function growElement(element: Element, room: number, random: Random): Element {
  const { tag, content, members } = element;
  if (members.length > 0) {
    const chosen = new Set([random.pick(members), random.pick(members)]);
    const share = Math.ceil(room / chosen.size);
    const growMember = (member: Element): Element[] =>
      random.below(16) === 0
        ? Array(Math.ceil(share / encodeDer(member).length)).fill(member)
        : [growElement(member, share, random)];
    return { ...element, members: members.flatMap((each) => (chosen.has(each) ? growMember(each) : each)) };
  }
  // A parser stops at an unknown algorithm or version, so these mostly stay as they are.
  if ((tag === tags.oid || content.length < 2) && random.below(8) > 0) return element;
  const prefix = content.subarray(0, tag === tags.bitString ? 1 : 0);
  const inner = parseDer(content.subarray(prefix.length));
  // A number keeps its first and last bytes, and so its sign and its parity.
  const parts = inner
    ? [prefix, encodeDer(growElement(inner, room, random))]
    : [content, Buffer.alloc(room, random.bytes(7)), content.subarray(-1)];
  return primitive(tag, Buffer.concat(parts));
}

const growAsn1: Growth = (text, room, random) => {
  const element = text.startsWith('\x30') ? parseDer(Buffer.from(text, 'latin1')) : undefined;
  return element && encodeDer(growElement(element, room, random)).toString('latin1');
};

/** Applies the ordinary mutations. Many parsers are slow only on an input that is almost valid. */
const damage: Growth = (text, _, random) =>
  replaceOne(text, /.+/gs, random, (part) => mutate(Buffer.from(part, 'latin1'), random).toString('latin1'));

const weighted = (weight: number, growth: Growth): Growth[] => Array(weight).fill(growth);
const growths: readonly Growth[] = [
  ...[repeatFragment, addCharacters, addLongNames, addNamespace, nest, enlargeNumber, raiseCborCount, damage],
  ...weighted(6, lengthenWord),
  ...weighted(3, repeatSymbol),
  ...weighted(4, raiseCount),
  ...weighted(12, repeatItem),
  ...weighted(20, growAsn1),
];

/**
 * Returns a copy of the parent with one to three changes, and at most `maxBytes`. A change often leaves room
 * for another, because a cost can be the product of two sizes.
 */
export function grow(parent: Buffer, maxBytes: number, random: Random): Buffer {
  let text = parent.toString('latin1') || 'a';
  for (let left = random.pick([1, 1, 2, 3]); left > 0 && text !== ''; ) {
    // A few bytes are kept for separators and length fields.
    const free = Math.max(1, maxBytes - text.length - 16);
    const halvings = random.pick([0, 1, random.below(6), random.below(Math.ceil(Math.log2(free + 1)))]);
    const grown = random.pick(growths)(text, Math.max(1, free >> halvings), random);
    if (grown === undefined) continue;
    text = grown;
    left--;
  }
  return Buffer.from(text.slice(0, maxBytes), 'latin1');
}
