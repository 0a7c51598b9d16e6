/** Forms that arrive in pieces of any size, and forms and policies that are malformed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FormReader } from '../../src/s3/requests/form-reader.ts';
import { checkPostPolicy } from '../../src/s3/requests/post-policy.ts';

const BOUNDARY = 'X-----X';
const part = (name: string, value: string): string =>
  `--${BOUNDARY}\r\nContent-Disposition: form-data; name="${name}"; filename="a \\"b\\".txt"\r\n\r\n${value}\r\n`;
/** Each is nearly the end of the file. */
const file = `\r\n--X-----\r\n--\r\n\r\n--${BOUNDARY.slice(1)}\r\n--x-----x\r`;
const form = `ignored\r\n${part('Key', 'k\r\n')}${part('empty', '')}${part('file', file)}${part('submit', 'x')}--${BOUNDARY}--`;

async function* piecesOf(text: string, size: number): AsyncGenerator<Buffer> {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += size) yield Buffer.from(bytes.subarray(at, at + size));
}

async function read(text: string, size: number) {
  const reader = new FormReader(piecesOf(text, size), BOUNDARY);
  const found = await reader.readFields();
  const content = Buffer.concat(
    await Array.fromAsync(reader.content(), (piece) => Buffer.from(piece)),
  ).toString();
  return { ...found, content };
}

test('a form parses the same however it is split', async () => {
  const expected = {
    fields: [
      ['key', 'k\r\n'],
      ['empty', ''],
    ],
    file: { fileName: 'a "b".txt' },
    content: file,
  };
  for (let size = 1; size <= form.length; size++)
    assert.deepEqual(await read(form, size), expected, `${size}`);
});

test('a form truncated at any point is refused', async () => {
  const end = form.indexOf(file) + file.length + `\r\n--${BOUNDARY}`.length;
  for (let length = 0; length < end; length++)
    await assert.rejects(read(form.slice(0, length), 7), /form-data|number of bytes/, `${length}`);
});

test('a part needs a name, and a file name that can be decoded', async () => {
  for (const parameters of ['other="Key"', `name="Key"; filename*=utf-8''%zz`])
    await assert.rejects(read(form.replace('name="Key"', parameters), 7), { code: 'MalformedPOSTRequest' });
});

test('the fields of a form must arrive within a minute', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const reader = new FormReader(piecesOf(form, 7), BOUNDARY);
  now = 60_001;
  await assert.rejects(reader.readFields(), { code: 'RequestTimeout' });
});

test('the refusal of a malformed policy names what is wrong with it', () => {
  const withCondition = (...terms: unknown[]) =>
    JSON.stringify({ expiration: '2101-01-01T00:00:00Z', conditions: [terms] });
  for (const [policy, message, code = 'InvalidPolicyDocument'] of [
    ['{', /Invalid JSON/],
    ['null', /Invalid JSON/],
    ['{}', /missing expiration/],
    [withCondition('eq', '$key', ['a']), /not a list/],
    [withCondition('eq', '$key'), /number of arguments/],
    [withCondition('content-length-range', -1, 1), /not be negative/],
    [withCondition('content-length-range', 'one', 1), /Condition failed/, 'AccessDenied'],
  ] as const)
    assert.throws(() => checkPostPolicy(btoa(policy), new Map(), 0), { code, message });
});
