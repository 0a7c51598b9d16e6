import assert from 'node:assert/strict';
import { validateHeaderValue } from 'node:http';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { answerHeaders } from '../../src/platform/api/http/response-headers.ts';
import { decodeWords, encodeWords } from '../../src/platform/api/rest-xml/encoded-words.ts';

const header = (text: string): string => Buffer.from(text).toString('latin1');

/** Metadata, and how S3 returns them, as other projects report it. */
const recorded: readonly (readonly [text: string, answered: string])[] = [
  ['plain ASCII? = _', 'plain ASCII? = _'],
  ['test_—_file%E2%80%94_é_2?.pdf', '=?UTF-8?Q?test=5F=E2=80=94=5Ffile%E2%80%94=5F=C3=A9=5F2=3F.pdf?='],
  ['ÄMÄZÕÑ S3', '=?UTF-8?Q?=C3=84M=C3=84Z=C3=95=C3=91_S3?='],
  ['\x00\x01\x02\x03', '=?UTF-8?B?AAECAw==?='],
  ['\ufffd'.repeat(7), '=?UTF-8?B?77+977+977+977+977+977+977+9?='],
];

test('metadata that are not plain ASCII are encoded as S3 does it, and decoded again', () => {
  for (const [text, answered] of recorded) {
    assert.equal(encodeWords(header(text)), answered);
    assert.equal(decodeWords(answered), header(text));
  }
  const long = header('ü'.repeat(100));
  assert.equal(decodeWords(encodeWords(long)), long);
  assert.ok(
    encodeWords(long)
      .split(' ')
      .every((word) => word.length <= 75),
  );
});

test('a line break in metadata cannot split a response header', () => {
  assert.equal(encodeWords(decodeWords('=?utf-8?q?a=0D=0Ab:_c?=')), '=?UTF-8?Q?a=0D=0Ab:_c?=');
});

test('any string can be encoded in a response header', async () => {
  const property = fc.property(fc.string({ unit: 'binary' }), (text) => {
    const reply = { status: 200, body: '', headers: ['x-amz-abort-rule-id', text] };
    const value = answerHeaders(reply, 'id', 0, false)[3] ?? '';
    validateHeaderValue('x-amz-abort-rule-id', value);
    if (/^[ -~]*$/.test(text)) assert.equal(value, text);
  });
  await fc.assert(property, { examples: [['日本'], ['a\r\nb'], ['\x7f']] });
});
