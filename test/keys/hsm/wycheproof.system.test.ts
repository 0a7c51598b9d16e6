/**
 * Vectors of Project Wycheproof (github.com/C2SP/wycheproof, commit dac1dd47, Apache-2.0), sent to a running
 * HSM. The file has the first three cases of each kind of flaw, and all invalid-curve attacks.
 */
import assert from 'node:assert/strict';
import { createPrivateKey, createPublicKey, hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import type { Mechanism } from '../../../src/keys/hsm/protocol/mechanisms.ts';
import { CKG, CKM, CKO } from '../../../src/keys/pkcs11/constants.ts';
import { TestCluster } from '../../support/hsm-cluster.ts';
import {
  AES,
  componentsOf,
  GENERIC,
  KW,
  KWP,
  OAEP,
  ObjectClient,
  onCurve,
  READABLE,
  SHA256,
  WRAPS,
} from '../../support/hsm-objects.ts';

type Field = 'key' | 'iv' | 'aad' | 'msg' | 'ct' | 'tag' | 'sig' | 'label' | 'public' | 'private' | 'shared';
type Case = Readonly<Record<Field, Buffer>>;
interface Group {
  readonly file: string;
  readonly publicKey?: string;
  readonly privateKey?: string;
  readonly tests: readonly { readonly tcId: number; readonly result: string }[];
}
/** Rejects with HsmError if the HSM refuses the case. `handle` is the key of its group. */
type Check = (vector: Case, handle: string) => Promise<unknown>;

const groups = readFileSync(new URL('../../vectors/wycheproof-hsm.jsonl', import.meta.url), 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line) as Group);
const cluster = new TestCluster();
let alice: ObjectClient;
before(async () => {
  alice = new ObjectClient(await cluster.login(await cluster.active()));
});
after(() => cluster.remove());

const cipher =
  (mechanismOf: (vector: Case) => Mechanism): Check =>
  async (vector) => {
    const handle = await alice.create({ ...AES, VALUE: vector.key });
    const mechanism = mechanismOf(vector);
    const ciphertext = Buffer.concat([vector.ct, vector.tag ?? Buffer.alloc(0)]);
    assert.deepEqual(await alice.decrypt(handle, mechanism, ciphertext), vector.msg);
    if (vector.tag === undefined || vector.iv.some((byte) => byte !== 0))
      assert.deepEqual(await alice.encrypt(handle, mechanism, vector.msg), ciphertext);
  };
const keyWrap =
  (mechanism: Mechanism): Check =>
  async ({ key, msg, ct }) => {
    const wrapping = await alice.create({ ...AES, ...WRAPS, VALUE: key });
    const handle = await alice.unwrap(ct, wrapping, { ...GENERIC, ...READABLE }, mechanism);
    assert.deepEqual(await alice.get(handle, 'VALUE'), msg);
    assert.deepEqual(await alice.wrap(handle, wrapping, mechanism), ct);
  };
const hmac =
  (type: number): Check =>
  async ({ key, msg, tag }) =>
    alice.verify(await alice.create({ ...GENERIC, VALUE: key }), { type }, msg, tag);
const signature =
  (mechanism: Mechanism): Check =>
  ({ msg, sig }, handle) =>
    alice.verify(handle, mechanism, msg, sig);
/** Messages and digests reach OpenSSL in different ways, so both must agree. */
const ecdsa =
  (type: number, name: string): Check =>
  async ({ msg, sig }, handle) => {
    const both = [
      alice.verify(handle, { type }, msg, sig),
      alice.verify(handle, { type: CKM.ECDSA }, hash(name, msg, 'buffer'), sig),
    ];
    assert.equal(new Set((await Promise.allSettled(both)).map(({ status }) => status)).size, 1);
    await both[0];
  };
const oaep =
  (mechanism: Mechanism): Check =>
  async ({ ct, msg, label }, handle) =>
    assert.deepEqual(await alice.decrypt(handle, { ...mechanism, label }, ct), msg);

const checks: Readonly<Record<string, Check>> = {
  aes_gcm: cipher(({ iv, aad }) => ({ type: CKM.AES_GCM, iv, aad, tagBits: 128 })),
  aes_cbc_pkcs5: cipher(({ iv }) => ({ type: CKM.AES_CBC_PAD, iv })),
  aes_wrap: keyWrap(KW),
  aes_kwp: keyWrap(KWP),
  hmac_sha1: hmac(CKM.SHA_1_HMAC),
  hmac_sha256: hmac(CKM.SHA256_HMAC),
  rsa_signature_2048_sha256: signature({ type: CKM.SHA256_RSA_PKCS }),
  rsa_pss_2048_sha256_mgf1_32: signature({ type: CKM.SHA256_RSA_PKCS_PSS, ...SHA256, saltLength: 32 }),
  rsa_pss_2048_sha256_mgf1sha1_20: signature({
    type: CKM.SHA256_RSA_PKCS_PSS,
    ...SHA256,
    mgf: CKG.MGF1_SHA1,
    saltLength: 20,
  }),
  rsa_oaep_2048_sha1_mgf1sha1: oaep({ ...OAEP, hash: CKM.SHA_1, mgf: CKG.MGF1_SHA1 }),
  rsa_oaep_2048_sha256_mgf1sha256: oaep(OAEP),
  ecdsa_secp256r1_sha256_p1363: ecdsa(CKM.ECDSA_SHA256, 'sha256'),
  ecdsa_secp521r1_sha512_p1363: ecdsa(CKM.ECDSA_SHA512, 'sha512'),
  ed25519: signature({ type: CKM.EDDSA }),
  async ecdh_secp256r1_ecpoint(vector) {
    const handle = await alice.create({
      CLASS: CKO.PRIVATE_KEY,
      ...onCurve('prime256v1'),
      VALUE: vector.private,
      DERIVE: true,
    });
    assert.deepEqual(
      await alice.get(await alice.derive(handle, vector.public, READABLE), 'VALUE'),
      vector.shared,
    );
  },
};

function keyOf({ publicKey, privateKey }: Group) {
  if (privateKey !== undefined)
    return createPrivateKey({ key: Buffer.from(privateKey, 'hex'), format: 'der', type: 'pkcs8' });
  return publicKey === undefined
    ? undefined
    : createPublicKey({ key: Buffer.from(publicKey, 'hex'), format: 'der', type: 'spki' });
}

test('every vector has a check', () => {
  assert.deepEqual(new Set(groups.map(({ file }) => file)), new Set(Object.keys(checks)));
  assert.equal(groups.flatMap(({ tests }) => tests).length, 426);
});

for (const [file, check] of Object.entries(checks))
  test(file, async () => {
    for (const group of groups.filter((each) => each.file === file)) {
      const key = keyOf(group);
      const handle = key === undefined ? '' : await alice.create(componentsOf(key));
      for (const { tcId, result, ...fields } of group.tests) {
        const vector = Object.fromEntries(
          Object.entries(fields).map(([name, value]) => [name, Buffer.from(String(value), 'hex')]),
        );
        const outcome = await check(vector as Case, handle).then(
          () => 'valid',
          (error: unknown) => (error instanceof HsmError && error.code !== 'internal' ? 'invalid' : error),
        );
        assert.equal(outcome, result, `case ${tcId}`);
      }
      await alice.connection.call('dropObjects', { handles: await alice.find({ TOKEN: false }) });
    }
  });
