/** KMS and the HSMs accept and refuse the same private keys. */
import assert from 'node:assert/strict';
import { checkPrimeSync, generateKeyPairSync, generatePrimeSync, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { supportedSpec } from '../../src/base/aws/key-specs.ts';
import { families } from '../../src/keys/engine/algorithms/families.ts';
import { privateBytes } from '../../src/keys/engine/algorithms/key-pair.ts';
import { encodeBinding } from '../../src/keys/engine/protocol/binding.ts';
import { sealToken } from '../../src/keys/engine/tokens.ts';
import { importPkcs8 } from '../../src/keys/hsm/objects/material.ts';
import { CKK } from '../../src/keys/pkcs11/constants.ts';
import { keyBinding } from '../support/bindings.ts';
import { bytesOf, der, integer } from '../support/hostile-keys.ts';
import { localEngine } from '../support/local-engine.ts';

const pkcs8 = (algorithm: string, ...members: readonly Buffer[]): Buffer =>
  der(0x30, integer(0n), der(0x30, Buffer.from(algorithm, 'hex')), der(0x04, der(0x30, ...members)));

/** Returns a P-256 key as PKCS #8, with the public key of the scalar `publicOf` if that is given. */
function ecKey(scalar: bigint, publicOf?: bigint): Buffer {
  const point = publicOf && p256.getPublicKey(bytesOf(publicOf, 32), false);
  const publicKey = point ? [der(0xa1, der(0x03, Buffer.of(0), point))] : [];
  const algorithm = '06072a8648ce3d020106082a8648ce3d030107';
  return pkcs8(algorithm, integer(1n), der(0x04, bytesOf(scalar, 32)), ...publicKey);
}

function inverse(value: bigint, modulus: bigint): bigint {
  let [a, b, x, y] = [value % modulus, modulus, 1n, 0n];
  while (b !== 0n) [a, b, x, y] = [b, a % b, y, x - (a / b) * y];
  return (x + modulus) % modulus;
}

/** Returns a consistent RSA key as PKCS #8, except for the components in `changes`. */
function rsaKey(p: bigint, q: bigint, e: bigint, changes: Readonly<Record<string, bigint>> = {}): Buffer {
  const d = inverse(e, (p - 1n) * (q - 1n));
  const values = { n: p * q, e, d, p, q, dp: d % (p - 1n), dq: d % (q - 1n), qi: inverse(q, p), ...changes };
  return pkcs8('06092a864886f70d0101010500', integer(0n), ...Object.values(values).map(integer));
}

const E = 65_537n;
/** Returns a prime whose two top bits are set, and for which 3 and 65,537 are valid exponents. */
function prime(bits: number): bigint {
  for (;;) {
    const found = generatePrimeSync(bits, { bigint: true });
    if (found % 3n === 2n && found % E !== 1n) return found;
  }
}
function nextPrime(after: bigint): bigint {
  let found = after + 2n;
  while (found % E === 1n || !checkPrimeSync(found)) found += 2n;
  return found;
}
const [p, q] = [prime(1024), prime(1024)];
/** A prime of 1,984 bits. Generating one takes seconds. */
const LARGE_PRIME = 2n ** 1984n - 815n;
const { n: order } = p256.Point.CURVE();

/** Returns whether KMS accepts the key, and whether an HSM does. */
function verdicts(keySpec: string, keyType: number, key: Buffer): readonly boolean[] {
  const spec = supportedSpec(keySpec) ?? assert.fail();
  return [families[spec.family].import?.(key, spec), importPkcs8(keyType, key)].map(Boolean);
}

const cases = [
  ['the scalar 1', true, 'ECC_NIST_P256', CKK.EC, ecKey(1n)],
  ['the largest scalar', true, 'ECC_NIST_P256', CKK.EC, ecKey(order - 1n, order - 1n)],
  ['the scalar 0', false, 'ECC_NIST_P256', CKK.EC, ecKey(0n)],
  ['the group order', false, 'ECC_NIST_P256', CKK.EC, ecKey(order)],
  ['a scalar above the group order', false, 'ECC_NIST_P256', CKK.EC, ecKey(order + 5n, 5n)],
  ['the public key of another scalar', false, 'ECC_NIST_P256', CKK.EC, ecKey(5n, 6n)],
  [
    'an Ed25519 key',
    true,
    'ECC_NIST_EDWARDS25519',
    CKK.EC_EDWARDS,
    privateBytes(generateKeyPairSync('ed25519').privateKey),
  ],
  ['e = 65,537', true, 'RSA_2048', CKK.RSA, rsaKey(p, q, E)],
  ['e = 3', true, 'RSA_2048', CKK.RSA, rsaKey(p, q, 3n)],
  ['e = 1', false, 'RSA_2048', CKK.RSA, rsaKey(p, q, 1n)],
  ['an exponent above 2^32', false, 'RSA_2048', CKK.RSA, rsaKey(p, q, 2n ** 32n + 15n)],
  ['a wrong private exponent', false, 'RSA_2048', CKK.RSA, rsaKey(p, q, E, { d: 3n })],
  ['a wrong first CRT exponent', false, 'RSA_2048', CKK.RSA, rsaKey(p, q, E, { dp: 3n })],
  ['a wrong second CRT exponent', false, 'RSA_2048', CKK.RSA, rsaKey(p, q, E, { dq: 3n })],
  ['a wrong CRT coefficient', false, 'RSA_2048', CKK.RSA, rsaKey(p, q, E, { qi: 3n })],
  ['primes of another modulus', false, 'RSA_2048', CKK.RSA, rsaKey(p, q, E, { n: p * prime(1024) })],
  ['a small prime', false, 'RSA_2048', CKK.RSA, rsaKey(LARGE_PRIME, prime(64), E)],
  ['primes that are close together', false, 'RSA_2048', CKK.RSA, rsaKey(p, nextPrime(p), E)],
  ['a factor that is not prime', false, 'RSA_2048', CKK.RSA, rsaKey(p, 3n * ((q / 3n) | 1n), E)],
] as const;

for (const [name, isValid, keySpec, keyType, key] of cases)
  test(`KMS and the HSMs ${isValid ? 'accept' : 'refuse'} ${name}`, () => {
    assert.deepEqual(verdicts(keySpec, keyType, key), [isValid, isValid]);
  });

test('a stored key that an import would now refuse still signs', async () => {
  const { call, domain } = localEngine();
  await call('loadDomain', await call('createDomain', { dev: false }));
  const binding = encodeBinding({ ...keyBinding, keySpec: 'RSA_2048', usage: 'SIGN_VERIFY' });
  const token = sealToken(domain.state.current, 'key-material', binding, rsaKey(p, q, 1n), randomBytes(12));
  const request = { binding, token, algorithm: 'RSASSA_PSS_SHA_256', type: 'RAW', message: Buffer.of(1) };
  assert.equal((await call('sign', request)).signature.length, 256);
});
