import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keyLabel, keyText } from '../../console/src/components/key-text.ts';

test('ordinary names are shown as they are', () => {
  const names = [
    'Screenshot 2027-01-10 at 9.41.00\u202fAM.png',
    'two  spaces, and\u00a0one that does not break',
    '会議\u3000資料 葛\u{e0100}',
    '👩🏽\u200d💻 ❤\ufe0f ☺\ufe0e 1\ufe0f\u20e3 🏳\ufe0f\u200d🌈 🇩🇪',
    '🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}',
    'نامه\u200cها.txt',
    'क्\u200dष അവന്\u200d.txt',
    'ภาษา\u200bไทย',
    'e\u0301 "a" \\u202e',
  ];
  assert.deepEqual(names.map(keyLabel), names);
});

test('hidden characters and spaces at either end are marked, and the rest stays readable', () => {
  for (const [key, shown] of [
    ['a\u202efdp.exe', String.raw`"a\u202efdp.exe"`],
    ['a\u2066b\u200f', String.raw`"a\u2066b\u200f"`],
    ['a\n\x7f\u2028', String.raw`"a\n\u007f\u2028"`],
    [' a', '" a"'],
    ['\u3000a\u3000b\u00a0', '"\\u3000a\u3000b\\u00a0"'],
    ['"a"', String.raw`"\"a\""`],
    ['a\u200bb\u200cc\u200dd\ufe0f\u00ad', String.raw`"a\u200bb\u200cc\u200dd\ufe0f\u00ad"`],
    ['1\ufe0f\u3164\u2800', String.raw`"1\ufe0f\u3164\u2800"`],
    ['نامه\u200c.txt', String.raw`"نامه\u200c.txt"`],
    ['ه\u200c\u200cه\u061c', String.raw`"ه\u200c\u200cه\u061c"`],
    ['🏴\u{e0061}\u{e007f}', String.raw`"🏴\udb40\udc61\udb40\udc7f"`],
    ['❤\ufe0f\ufe0f\u200d', '"❤\ufe0f\\ufe0f\\u200d"'],
  ] as const) {
    assert.equal(keyLabel(key), shown);
    assert.equal(JSON.parse(shown), key);
  }
});

test('only right-to-left text is isolated in a sentence, and a key cannot end the isolation', () => {
  assert.equal(keyText('résumé'), 'résumé');
  assert.equal(keyText('שלום\u2069'), '\u2068"שלום\\u2069"\u2069');
});
