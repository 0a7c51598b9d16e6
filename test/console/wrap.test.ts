/** The console's AES key wrap with padding, which WebCrypto lacks. */
import assert from 'node:assert/strict';
import { createCipheriv, createSecretKey, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { wrapWithPadding } from '../../console/src/keys/wrap.ts';

async function wrap(key: Buffer, material: Buffer): Promise<string> {
  const aes = await crypto.subtle.importKey('raw', new Uint8Array(key), 'AES-CBC', false, ['encrypt']);
  return Buffer.from(await wrapWithPadding(aes, new Uint8Array(material))).toString('hex');
}

test('the examples of RFC 5649, section 6', async () => {
  const key = Buffer.from('5840df6e29b02af1ab493b705bf16ea1ae8338f4dcc176a8', 'hex');
  assert.equal(
    await wrap(key, Buffer.from('c37b7e6492584340bed12207808941155068f738', 'hex')),
    '138bdeaa9b8fa7fc61f97742e72248ee5ae6ae5360d1ae6a5f54f373fa543b6a',
  );
  assert.equal(await wrap(key, Buffer.from('466f7250617369', 'hex')), 'afbeb0f07dfbf5419200f2ccb50bb24f');
});

test('it agrees with OpenSSL for every padding, and for the size of an RSA key', async () => {
  for (const length of [...Array.from({ length: 17 }, (_, i) => i + 1), 2375]) {
    const key = randomBytes(32);
    const material = randomBytes(length);
    const cipher = createCipheriv('id-aes256-wrap-pad', createSecretKey(key), Buffer.from('a65959a6', 'hex'));
    const expected = Buffer.concat([cipher.update(material), cipher.final()]).toString('hex');
    assert.equal(await wrap(key, material), expected, `${length} bytes`);
  }
});
