import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { toPkcs8 } from '../../console/src/keys/pem.ts';
import { parsePrivateKeyFile } from '../../src/cli/client/private-key-file.ts';

const bytesOf = (text: string | Buffer) => new Uint8Array(Buffer.from(text));
const ec = (namedCurve: string) => generateKeyPairSync('ec', { namedCurve }).privateKey;

for (const [spec, type, key] of [
  ['RSA_2048', 'pkcs1', generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey],
  ['ECC_NIST_P256', 'sec1', ec('P-256')],
  ['ECC_NIST_P384', 'sec1', ec('P-384')],
  ['ECC_NIST_P521', 'sec1', ec('P-521')],
  ['ECC_SECG_P256K1', 'sec1', ec('secp256k1')],
] as const)
  test(`the console reads a key of ${spec} in each form that the CLI takes`, () => {
    const der = key.export({ type: 'pkcs8', format: 'der' });
    for (const file of [
      der,
      key.export({ type: 'pkcs8', format: 'pem' }),
      key.export({ type, format: 'pem' }),
    ])
      assert.deepEqual(
        parsePrivateKeyFile(Buffer.from(toPkcs8(bytesOf(file), spec))),
        parsePrivateKeyFile(der),
      );
  });

test('the console reads PEM with a byte order mark, and names the cause for UTF-16', () => {
  const pem = String(ec('P-256').export({ type: 'pkcs8', format: 'pem' }));
  const convert = (text: string, encoding: BufferEncoding) =>
    toPkcs8(new Uint8Array(Buffer.from(text, encoding)), 'ECC_NIST_P256');
  assert.deepEqual(convert(`\ufeff${pem}`, 'utf8'), convert(pem, 'utf8'));
  assert.throws(() => convert(`\ufeff${pem}`, 'utf16le'), /save it as UTF-8/);
});

test('the console refuses PEM with two keys, or with a passphrase', () => {
  const key = ec('P-256');
  const plain = String(key.export({ type: 'sec1', format: 'pem' }));
  const encrypted = (type: 'sec1' | 'pkcs8') =>
    key.export({ type, format: 'pem', cipher: 'aes-128-cbc', passphrase: 'word' });
  for (const file of [plain + plain, encrypted('sec1'), encrypted('pkcs8')])
    assert.throws(() => toPkcs8(bytesOf(file), 'ECC_NIST_P256'), /exactly one private key/);
});
