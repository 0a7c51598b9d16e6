/**
 * Derives hostile inputs from valid ones. Random bytes alone would rarely get past a parser's first check.
 */
import type { Random } from '../support/random.ts';

const WORDS = [
  ...[
    '',
    '0',
    '-1',
    '1e999',
    '0.5',
    '4294967296',
    '9'.repeat(20),
    'null',
    'true',
    '__proto__',
    'constructor',
  ],
  ...['%', '%ff', '%00', '\\ud800', '&#0;', '&a;', '<a/>', '<![CDATA[', '\r\n', '\0', '\xff', '\xe6\x97\xa5'],
  ...['*', '${', '../', '=', ',', ':', '"', 'a'.repeat(5000), '['.repeat(5000), '\x81'.repeat(5000)],
];
const JSON_VALUES = [
  'null',
  'true',
  '-1',
  '1e999',
  '""',
  '[]',
  '{}',
  '[null]',
  '[[]]',
  '{"toString":0}',
  '"__proto__"',
];
const INTEGERS = ['\0\0\0\0', '\0\0\0\x01', '\x7f\xff\xff\xff', '\xff\xff\xff\xff'];

/** The text has one character for each byte. */
type Mutation = (text: string, random: Random) => string;

function splice(text: string, random: Random, removed: number, added: string): string {
  const at = random.below(text.length + 1);
  return text.slice(0, at) + added + text.slice(at + removed);
}

const changeByte: Mutation = (text, random) =>
  splice(text, random, 1, String.fromCharCode(random.below(256)));

/** Replaces one match of the pattern, which keeps the syntax around it intact. */
const replaceOne =
  (pattern: RegExp, choices: (found: string) => readonly string[]): Mutation =>
  (text, random) => {
    const matches = [...text.matchAll(pattern)];
    if (matches.length === 0) return changeByte(text, random);
    const { 0: found, index } = random.pick(matches);
    return text.slice(0, index) + random.pick(choices(found)) + text.slice(index + found.length);
  };

const mutations: readonly Mutation[] = [
  changeByte,
  (text, random) => text.slice(0, random.below(text.length + 1)),
  (text, random) => splice(text, random, random.below(16), ''),
  (text, random) => splice(text, random, 0, random.pick(WORDS)),
  (text, random) => splice(text, random, 4, random.pick(INTEGERS)),
  (text, random) => splice(text, random, 0, text.slice(random.below(text.length + 1))),
  replaceOne(/\w+/g, () => WORDS),
  replaceOne(/(?<=[:,[])(?:"[^"]*"|\w+)(?=[,\]}])/g, () => JSON_VALUES),
  replaceOne(/\[[^[\]]*\]|\{[^{}]*\}/g, () => JSON_VALUES),
  replaceOne(/<\w+>[^<]*<\/\w+>|&[^&]*/g, (found) => ['', found + found]),
];

/** Returns a copy of the seed with one to three changes. */
export function mutate(seed: Buffer, random: Random): Buffer {
  let text = seed.toString('latin1');
  for (let left = random.pick([1, 1, 2, 3]); left > 0; left--) text = random.pick(mutations)(text, random);
  return Buffer.from(text, 'latin1');
}
