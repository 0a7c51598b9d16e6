import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  printable,
  printableJson,
  printableLines,
  quoteLinesForShell,
} from '../../../src/base/text/printable.ts';

/**
 * Each as a caller might send it: escape, CSI in one character, delete, overrides, isolates, zero widths,
 * tags.
 */
const steering = [
  '\u001b[2J',
  '\u009b2J',
  '\u007f',
  '\u0085',
  '\u202e',
  '\u2066',
  '\u200f',
  '\u200b',
  '\u2028',
  '\ufeff',
  '\u{e0041}',
  '\ud800',
  '\ue000',
  '\r',
];

test('terminal control characters are escaped, and other text is unchanged', () => {
  assert.equal(printable('a\u009b2J\u202eb\nc'), 'a\\u009b2J\\u202eb\\u000ac');
  assert.equal(printable('\u{e0041}'), '\\udb40\\udc41');
  assert.equal(printable('Schlüssel 鍵 🔑 – ok'), 'Schlüssel 鍵 🔑 – ok');
  assert.equal(printableLines('a\r\nb'), 'a\\u000d\nb');
  for (const text of steering) assert.doesNotMatch(printable(text), /[^ -~]/, JSON.stringify(text));
});

test('escaping does not change the value of JSON', () => {
  for (const indent of [0, 2]) {
    const shown = printableJson({ steering }, indent);
    assert.doesNotMatch(shown, /[^ -~\n]/);
    assert.deepEqual(JSON.parse(shown), { steering });
  }
});

test('commands print only through the escaping functions', () => {
  const folder = join(import.meta.dirname, '../../../src/cli');
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.ts'),
  );
  const printing = files.filter((name) =>
    /\bconsole\.(?!ts')\w/.test(readFileSync(join(folder, name), 'utf8')),
  );
  assert.deepEqual(printing.sort(), ['terminal/failure.ts', 'terminal/output.ts']);
});

test('a quoted word keeps its lines, and has no backslash that fish could take for an escape', () => {
  assert.equal(quoteLinesForShell("a\\'; b\n\u001b"), "'a'\\\\''\\''; b\n'$'\\33'''");
});
