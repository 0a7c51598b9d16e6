/** Hostile frames for the bridge, in front of a real HSM. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { functions } from '../../../src/cli/pkcs11-bridge/bridge.ts';
import { MAX_REQUEST } from '../../../src/cli/pkcs11-bridge/rpc/stream.ts';
import { CKA, CKM, CKO } from '../../../src/keys/pkcs11/constants.ts';
import { TestCluster } from '../../support/hsm-cluster.ts';
import {
  array,
  body,
  type FunctionName,
  frame,
  input,
  mechanism,
  ROOMY,
  TestApplication,
  template,
  u32,
  ulong,
} from './application.ts';
import { bridgeTo } from './cluster.ts';

const hsms = new TestCluster();
after(() => hsms.remove());
await hsms.active();
const { cluster, log } = bridgeTo(hsms);
const RUNS = process.env.LOCKHOLM_SOAK ? 200_000 : 3000;

/** They would end the login that the others need, or take long. */
const excluded = /Finalize|Close|Log|KeyPair|Destroy/;

test('every mutated call gets a reply that is not an internal error', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const aes = { VALUE_LEN: 32, ENCRYPT: true, DECRYPT: true };
  const key = await app.handle('C_GenerateKey', session, mechanism(CKM.AES_KEY_GEN), template(aes));
  const mac = await app.handle(
    'C_GenerateKey',
    session,
    mechanism(CKM.GENERIC_SECRET_KEY_GEN),
    template({ VALUE_LEN: 32, SIGN: true, VERIFY: true }),
  );
  const block = array(Buffer.alloc(16, 0xff));
  const nested = Buffer.concat([
    u32(1),
    u32(CKA.UNWRAP_TEMPLATE),
    Buffer.of(1),
    u32(24),
    template({ SIGN: true }),
  ]);
  const samples: Record<string, readonly Buffer[]> = {
    u: [key, key, mac, ulong(0)],
    y: [Buffer.of(1)],
    ay: [input(''), input(Buffer.alloc(32)), input('odd')],
    fy: [u32(0), u32(1), ROOMY, u32(0xffff_ffff)],
    fu: [u32(0), u32(100)],
    aA: [template(aes), template({ CLASS: CKO.DATA, VALUE: 'text' }), nested],
    fA: [Buffer.concat([2, CKA.LABEL, 9, CKA.WRAP_TEMPLATE, 24, 1, 0, 0].map(u32))],
    M: [
      ...[CKM.AES_KEY_GEN, CKM.AES_ECB, CKM.SHA256, CKM.SHA256_HMAC, 0xffff_ffff].map((type) =>
        mechanism(type),
      ),
      mechanism(CKM.AES_CBC_PAD, block),
      mechanism(CKM.AES_CTR, ulong(128), block),
      mechanism(CKM.AES_GCM, block, ulong(128), block, ulong(128)),
      mechanism(CKM.RSA_PKCS_OAEP, ulong(CKM.SHA256), ulong(2), ulong(1), block),
      mechanism(CKM.RSA_PKCS_PSS, ulong(CKM.SHA256), ulong(2), ulong(32)),
      mechanism(CKM.ECDH1_DERIVE, ulong(1), u32(0xffff_ffff), block),
    ],
  };
  const calls = (Object.keys(functions) as FunctionName[])
    .filter((name) => !excluded.test(name) && name !== 'C_Initialize')
    .map((name) => {
      const { takes, queue } = functions[name];
      const values = takes.map(({ signature }, index) =>
        fc.constantFrom(...(index === 0 && queue === 'session' ? [session] : (samples[signature] ?? []))),
      );
      return fc.tuple(...values).map((chosen) => body(name, ...chosen));
    });
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 2 });
  const results = new Set<string>();
  await fc.assert(
    fc.asyncProperty(
      fc.oneof(...calls),
      edits,
      fc.integer({ min: -20, max: 3 }),
      async (call, changes, cut) => {
        const content = Buffer.from(call.subarray(0, call.length - Math.max(0, cut)));
        // The first four bytes select the function.
        for (const [at, value] of changes) content[4 + (at % (content.length - 4))] = value;
        const { result } = await app.send(content);
        assert.notEqual(result, 'CKR_GENERAL_ERROR', `${log.at(-1)}`);
        results.add(result);
      },
    ),
    { numRuns: RUNS, endOnFailure: true },
  );
  assert.ok(results.size > 12, `only ${[...results]}`);
});

test('arbitrary bodies are refused in every version, and the connection stays usable', async () => {
  for (const version of [0, 1, 2, 255]) {
    await using app = new TestApplication(cluster, version);
    const names = fc.constantFrom(
      ...(Object.keys(functions) as FunctionName[]).filter((name) => name !== 'C_Initialize'),
    );
    await fc.assert(
      fc.asyncProperty(fc.option(names), fc.uint8Array({ maxLength: 60 }), async (name, bytes) => {
        const { result } = await app.send(
          name === null ? Buffer.from(bytes) : body(name, Buffer.from(bytes)),
        );
        assert.notEqual(result, 'CKR_GENERAL_ERROR', `${log.at(-1)}`);
      }),
      { numRuns: RUNS / 10, endOnFailure: true },
    );
    await app.call('C_GetInfo');
  }
});

test('the bridge ends with its client, wherever the stream is cut', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.oneof(fc.uint8Array(), fc.constant(frame(1, body('C_GetInfo'))))),
      async (chunks) => {
        await using app = new TestApplication(cluster);
        app.toBridge.write(Buffer.concat(chunks));
      },
    ),
  );
});

test('calls of 4 MiB succeed, and one that is too large fails alone and is logged', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const aes = template({ VALUE_LEN: 32, ENCRYPT: true });
  const key = await app.handle('C_GenerateKey', session, mechanism(CKM.AES_KEY_GEN), aes);
  const large = input(Buffer.alloc(4 * 1024 * 1024));
  const tooLarge = input(Buffer.alloc(MAX_REQUEST));
  for (const [data, expected] of [
    [tooLarge, 'CKR_DATA_LEN_RANGE'],
    [large, 'CKR_OK'],
  ] as const) {
    assert.equal(await app.result('C_DigestInit', session, mechanism(CKM.SHA256)), 'CKR_OK');
    assert.equal(await app.result('C_Digest', session, data, ROOMY), expected);
    assert.equal(await app.result('C_EncryptInit', session, mechanism(CKM.AES_ECB), key), 'CKR_OK');
    assert.equal(await app.result('C_Encrypt', session, data, ROOMY), expected);
  }
  assert.ok(
    log.some((line) => line.startsWith('C_Digest returned CKR_DATA_LEN_RANGE: one call takes 16 MiB')),
  );
  log.length = 0;
});

test('large calls share a budget, which small ones do not need and a disconnect frees', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const digest = async (size: number) => {
    await app.call('C_DigestInit', session, mechanism(CKM.SHA256));
    return app.result('C_Digest', session, input(Buffer.alloc(size)), ROOMY);
  };
  // These clients announce 256 MiB in all, and send none of it.
  const idle = Array.from({ length: 16 }, () => new TestApplication(cluster));
  for (const { toBridge } of idle) toBridge.write(Buffer.concat([u32(1), u32(0), u32(16 * 1024 * 1024)]));
  await nextTurn();
  assert.equal(await digest(5 * 1024 * 1024), 'CKR_DATA_LEN_RANGE');
  assert.equal(await digest(1024), 'CKR_OK');
  await idle.pop()?.[Symbol.asyncDispose]();
  // The second fits only if the first has returned its part.
  for (const size of [9, 9]) assert.equal(await digest(size * 1024 * 1024), 'CKR_OK');
  for (const each of idle) await each[Symbol.asyncDispose]();
  log.length = 0;
});

test('a frame that is too large is discarded as it arrives', async () => {
  await using app = new TestApplication(cluster);
  app.toBridge.write(Buffer.concat([u32(1), u32(0), u32(0xffff_ffff), Buffer.alloc(1024 * 1024)]));
  await nextTurn();
  assert.equal(app.toBridge.readableLength + app.toBridge.writableLength, 0);
});

test('a client that does not read its replies is not read either', async () => {
  const app = new TestApplication(cluster);
  const call = frame(1, body('C_GetTokenInfo', ulong(0)));
  app.toBridge.write(Buffer.concat(Array(20_000).fill(call)));
  for (let turn = 0; turn < 20; turn += 1) await nextTurn();
  assert.ok(app.toBridge.readableLength > 18_000 * call.length);
  app.fromBridge.resume();
  await app[Symbol.asyncDispose]();
});

test('templates, sessions and unfinished operations are bounded', async () => {
  await using app = new TestApplication(cluster);
  const first = await app.login();
  const wanting = (count: number) =>
    Buffer.concat([
      u32(count),
      ...Array(count)
        .fill([u32(CKA.VALUE), ROOMY])
        .flat(),
    ]);
  const data = await app.handle(
    'C_CreateObject',
    first,
    template({ CLASS: CKO.DATA, VALUE: Buffer.alloc(8000) }),
  );
  assert.equal(await app.result('C_GetAttributeValue', first, data, wanting(257)), 'CKR_ARGUMENTS_BAD');
  assert.equal(await app.result('C_GetAttributeValue', first, data, wanting(256)), 'CKR_OK');

  const key = await app.handle(
    'C_GenerateKey',
    first,
    mechanism(CKM.GENERIC_SECRET_KEY_GEN),
    template({ VALUE_LEN: 32, SIGN: true }),
  );
  const part = input(Buffer.alloc(512 * 1024));
  const results: string[] = [];
  for (let index = 0; index < 33; index += 1) {
    const session = index === 0 ? first : await app.open();
    await app.call('C_SignInit', session, mechanism(CKM.SHA256_HMAC), key);
    results.push(await app.result('C_SignUpdate', session, part));
  }
  assert.deepEqual(results, [...Array(32).fill('CKR_OK'), 'CKR_DEVICE_MEMORY']);
  assert.equal(await app.result('C_SignUpdate', first, input('x')), 'CKR_DATA_LEN_RANGE');

  for (let index = 33; index < 1024; index += 1) await app.open();
  assert.equal(await app.result('C_OpenSession', ulong(0), ulong(4)), 'CKR_SESSION_COUNT');
});
