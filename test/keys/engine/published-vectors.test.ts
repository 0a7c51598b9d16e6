/**
 * Cases of Wycheproof in test/vectors/wycheproof.jsonl, one for each kind of fault that it knows: a line is a
 * key and the tests with it. Source: github.com/C2SP/wycheproof, testvectors_v1, commit dac1dd47
 * (Apache-2.0).
 */
import assert from 'node:assert/strict';
import {
  createECDH,
  createHash,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  type KeyObject,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { DigestSigner } from '../../../src/keys/algorithms/digest-signer.ts';
import { ecdsaInJavaScript } from '../../../src/keys/algorithms/ecdsa.ts';
import { bindOpenSsl } from '../../../src/keys/algorithms/openssl.ts';
import { eccSigner } from '../../../src/keys/engine/algorithms/ecc/sign.ts';
import { eccUses } from '../../../src/keys/engine/algorithms/ecc/use.ts';
import { mlDsaInJavaScript } from '../../../src/keys/engine/algorithms/ml-dsa/external-mu.ts';
import { mlDsaSigner } from '../../../src/keys/engine/algorithms/ml-dsa/sign.ts';
import { mlKemUses } from '../../../src/keys/engine/algorithms/ml-kem/use.ts';
import { rsaSigner } from '../../../src/keys/engine/algorithms/rsa/sign.ts';
import { rsaUses } from '../../../src/keys/engine/algorithms/rsa/use.ts';
import type { Signer } from '../../../src/keys/engine/algorithms/signer.ts';
import { SymmetricCipher } from '../../../src/keys/engine/algorithms/symmetric/cipher.ts';
import type { OpenToken } from '../../../src/keys/engine/opened-tokens.ts';
import { encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { keyBinding } from '../../support/bindings.ts';
import { hex } from '../../support/vectors.ts';

interface Group {
  readonly file: string;
  readonly algorithm: string;
  /** SubjectPublicKeyInfo or PKCS #8, DER. */
  readonly publicKey?: string;
  readonly privateKey?: string;
  readonly seed?: string;
  readonly parameters: string;
  readonly curve: string;
  readonly tests: readonly Readonly<Record<string, string>>[];
}

const file = join(import.meta.dirname, '../../vectors/wycheproof.jsonl');
const groups = readFileSync(file, 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line) as Group);
const of = (prefix: string) => groups.filter((group) => group.file.startsWith(prefix));
const bytes = (each: Readonly<Record<string, string>>, name: string): Buffer => hex(each[name] ?? '');
const where = ({ file: name }: Group, { tcId }: Readonly<Record<string, string>>) => `${name} ${tcId}`;

test('the expected number of vectors is present', () => {
  const cases = groups.flatMap(({ tests }) => tests);
  assert.deepEqual([cases.length, cases.filter(({ result }) => result === 'valid').length], [234, 91]);
});

function publicKeyOf({ publicKey, seed, file: name }: Group): KeyObject {
  if (publicKey !== undefined) return createPublicKey({ key: hex(publicKey), format: 'der', type: 'spki' });
  const asymmetricKeyType = `ml-dsa-${name.slice(6, 8)}` as 'ml-dsa-44';
  return createPublicKey(createPrivateKey({ key: hex(seed ?? ''), format: 'raw-seed', asymmetricKeyType }));
}

const signers: readonly (readonly [prefix: string, Signer])[] = [
  ['ecdsa_', eccSigner],
  ['ed25519', eccSigner],
  ['rsa_pss_', rsaSigner],
  ['rsa_signature_', rsaSigner],
  ['mldsa_', mlDsaSigner],
];
for (const [prefix, signer] of signers)
  test(`signatures of ${prefix} verify as expected, from the message and from its digest`, async () => {
    for (const group of of(prefix)) {
      const publicKey = publicKeyOf(group);
      const key = { publicKey, privateKey: publicKey };
      const { algorithm } = group;
      for (const each of group.tests) {
        const valid = each.result === 'valid';
        const signature = bytes(each, 'sig');
        const message = bytes(each, 'msg');
        const verify = (type: string, of: Buffer) =>
          signer.verify(key, { algorithm, type, message: of }, signature);
        assert.equal(await verify('RAW', message), valid, where(group, each));
        if (each.mu !== undefined) assert.equal(await verify('EXTERNAL_MU', bytes(each, 'mu')), valid);
        if (!/SHA_\d+$/.test(algorithm) || algorithm.startsWith('ED25519')) continue;
        const digest = createHash(`sha${algorithm.slice(-3)}`)
          .update(message)
          .digest();
        assert.equal(await verify('DIGEST', digest), valid, `${where(group, each)} as a digest`);
      }
    }
  });

test('OpenSSL and the JavaScript code give the expected answer for each digest and external mu', () => {
  const openSsl = bindOpenSsl();
  let count = 0;
  const check = (group: Group, each: Group['tests'][number], digest: Buffer, inJavaScript: DigestSigner) => {
    const verify = (signer: DigestSigner) => signer.verify(publicKeyOf(group), digest, bytes(each, 'sig'));
    const valid = each.result === 'valid';
    assert.deepEqual([verify(openSsl), verify(inJavaScript)], [valid, valid], where(group, each));
    count += 1;
  };
  for (const group of of('ecdsa_'))
    for (const each of group.tests) {
      const digest = createHash(`sha${group.algorithm.slice(-3)}`).update(bytes(each, 'msg'));
      check(group, each, digest.digest(), ecdsaInJavaScript);
    }
  for (const group of of('mldsa_'))
    for (const each of group.tests.filter(({ mu }) => mu !== undefined))
      check(group, each, bytes(each, 'mu'), mlDsaInJavaScript);
  assert.equal(count, 80);
});

/** Opens whatever it is asked for as this key. */
const holding =
  (keySpec: string, usage: string, key: KeyObject): OpenToken =>
  () => {
    const binding = { ...keyBinding, keySpec, usage };
    const der = key.export({ format: 'der', type: 'pkcs8' });
    const token = Buffer.alloc(0);
    return { token, encodedBinding: encodeBinding(binding), binding, secret: createSecretKey(der) };
  };
const bound = { binding: Buffer.alloc(0), token: Buffer.alloc(0) };
const code = (expected: string) => (error: { code?: string }) => error.code === expected;

test('RSAES-OAEP decrypts only valid ciphertexts, and always fails with the same error', async () => {
  for (const group of of('rsa_oaep_')) {
    const { algorithm, privateKey = '' } = group;
    const key = createPrivateKey({ key: hex(privateKey), format: 'der', type: 'pkcs8' });
    const uses = rsaUses(holding('RSA_2048', 'ENCRYPT_DECRYPT', key), new SymmetricCipher());
    for (const each of group.tests) {
      const request = { ...bound, algorithm, ciphertext: bytes(each, 'ct'), check: false };
      const work = Promise.resolve(uses.rsaDecrypt(request));
      if (each.result === 'valid')
        assert.deepEqual((await work).plaintext, bytes(each, 'msg'), where(group, each));
      else await assert.rejects(work, code('invalid-ciphertext'), where(group, each));
    }
  }
});

test("ECDH derives the shared secret, and refuses points that are not on the key's curve", async () => {
  for (const group of of('ecdh_')) {
    const size = group.curve.slice(4, 7);
    const crv = `P-${size}`;
    const name = size === '256' ? 'prime256v1' : group.curve;
    for (const each of group.tests) {
      const ecdh = createECDH(name);
      const length = Math.ceil(Number(size) / 8);
      const d = Buffer.concat([Buffer.alloc(length), bytes(each, 'private')]).subarray(-length);
      ecdh.setPrivateKey(d);
      const point = ecdh.getPublicKey();
      const x = point.subarray(1, 1 + length);
      const y = point.subarray(1 + length);
      const text = (value: Buffer) => value.toString('base64url');
      const jwk = { kty: 'EC', crv, x: text(x), y: text(y), d: text(d) };
      const key = createPrivateKey({ key: jwk, format: 'jwk' });
      const { deriveSharedSecret } = eccUses(holding(`ECC_NIST_P${size}`, 'KEY_AGREEMENT', key));
      const derive = async () =>
        (await deriveSharedSecret({ ...bound, publicKey: bytes(each, 'public') })).sharedSecret;
      if (each.result === 'valid')
        assert.deepEqual(await derive(), bytes(each, 'shared'), where(group, each));
      else await assert.rejects(derive(), code('refused'), where(group, each));
    }
  }
});

test('ML-KEM decapsulates ciphertexts of the correct size', async () => {
  for (const group of of('mlkem_')) {
    const asymmetricKeyType = group.parameters.toLowerCase() as 'ml-kem-512';
    const key = createPrivateKey({ key: hex(group.seed ?? ''), format: 'raw-seed', asymmetricKeyType });
    const spec = group.parameters.replaceAll('-', '_');
    const { decapsulate } = mlKemUses(holding(spec, 'ENCAPSULATE_DECAPSULATE', key));
    for (const each of group.tests) {
      const open = async () => (await decapsulate({ ...bound, ciphertext: bytes(each, 'ct') })).sharedSecret;
      if (each.result === 'valid') assert.deepEqual(await open(), bytes(each, 'shared'), where(group, each));
      else await assert.rejects(open(), code('invalid-ciphertext'), where(group, each));
    }
  }
});

/** RFC 8032, section 7.3. */
test('Ed25519ph signs as its standard says', async () => {
  const seed = hex('833fe62409237b9d62ec77587520911e9a759cec1d19755b7da901b96dca3d42');
  const privateKey = createPrivateKey({ key: seed, format: 'raw-private', asymmetricKeyType: 'ed25519' });
  const key = { privateKey, publicKey: createPublicKey(privateKey) };
  const what = { algorithm: 'ED25519_PH_SHA_512', type: 'DIGEST', message: Buffer.from('abc') };
  const signature = hex(
    '98a70222f0b8121aa9d30f813d683f809e462b469c7ff87639499bb94e6dae4131f85042463c2a355a2003d062adf5aaa10b8c61e636062aaad11c2a26083406',
  );
  assert.deepEqual(await eccSigner.sign(key, what), signature);
  assert.equal(await eccSigner.verify(key, what, signature), true);
  assert.equal(await eccSigner.verify(key, { ...what, message: Buffer.from('abd') }, signature), false);
});
