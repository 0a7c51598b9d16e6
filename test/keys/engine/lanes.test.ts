import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Domain } from '../../../src/keys/engine/domain.ts';
import type { Handlers } from '../../../src/keys/engine/handlers.ts';
import { fastLane } from '../../../src/keys/engine/lanes/fast.ts';
import { slowLane } from '../../../src/keys/engine/lanes/slow.ts';
import { type Binding, encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { accessKeyBinding, createKey, keyBinding, type TestKey } from '../../support/bindings.ts';

const code = (expected: string) => (error: { code?: string }) => error.code === expected;
const context = Buffer.from('00000000', 'hex');

async function lanes(): Promise<{
  fast: ReturnType<typeof fastLane>;
  slow: ReturnType<typeof slowLane>;
  domain: Domain;
  create(binding?: Binding): Promise<TestKey>;
}> {
  const domain = new Domain(() => undefined);
  domain.setRootKey(Buffer.alloc(32, 1));
  const slow = slowLane(domain, async () => undefined);
  const fast = fastLane(domain);
  const { blob } = await slow.createDomain({ dev: false });
  await slow.loadDomain({ blob });
  const call = async (name: keyof Handlers, request: unknown): Promise<unknown> =>
    (slow as unknown as Record<string, (r: unknown) => unknown>)[name]?.(request);
  return { fast, slow, domain, create: (binding) => createKey({ call } as never, binding) };
}

test('encrypt, decrypt, re-encrypt and data keys round-trip', async () => {
  const { fast, create } = await lanes();
  const a = await create();
  const b = await create({ ...keyBinding, keyId: '00000000-12ab-34cd-56ef-1234567890ab' });
  const plaintext = Buffer.from('a secret');
  const encrypted = await fast.encrypt({ ...a, plaintext, context });
  const dry = await fast.decrypt({ ...a, ciphertext: encrypted.ciphertext, context, check: true });
  assert.equal(dry.plaintext.length, 0);
  const opened = await fast.decrypt({ ...a, ciphertext: encrypted.ciphertext, context, check: false });
  assert.equal(Buffer.from(opened.plaintext).toString(), 'a secret');
  const moved = await fast.reEncrypt({
    sourceBinding: a.binding,
    sourceToken: a.token,
    ciphertext: encrypted.ciphertext,
    sourceContext: context,
    destinationBinding: b.binding,
    destinationToken: b.token,
    destinationContext: Buffer.from('other'),
  });
  const end = await fast.decrypt({
    ...b,
    ciphertext: moved.ciphertext,
    context: Buffer.from('other'),
    check: false,
  });
  assert.equal(Buffer.from(end.plaintext).toString(), 'a secret');
  for (const length of [1, 32, 1024]) {
    const data = await fast.generateDataKey({ ...a, length, context, withPlaintext: true });
    assert.equal(data.plaintext.length, length);
    const again = await fast.decrypt({ ...a, ciphertext: data.ciphertext, context, check: false });
    assert.deepEqual(again.plaintext, data.plaintext);
  }
  const silent = await fast.generateDataKey({ ...a, length: 32, context, withPlaintext: false });
  assert.equal(silent.plaintext.length, 0);
});

test('decrypting with the wrong key, material or context always gives the same error', async () => {
  const { fast, create } = await lanes();
  const a = await create();
  const sameKeyNewMaterial = await create();
  const b = await create({ ...keyBinding, account: '999988887777' });
  const { ciphertext } = await fast.encrypt({ ...a, plaintext: Buffer.from('x'), context });
  const attempt = (key: TestKey, blob: Uint8Array, with_ = context): unknown =>
    fast.decrypt({ ...key, ciphertext: blob, context: with_, check: false });
  const cut = [0, 1, 71, 72, 88].map((size) => ciphertext.subarray(0, size));
  for (const bad of [...cut, Buffer.concat([ciphertext, Buffer.of(0)]), Buffer.alloc(200, 1)]) {
    assert.throws(() => attempt(a, bad), code('invalid-ciphertext'));
  }
  assert.throws(() => attempt(a, ciphertext, Buffer.from('00000001')), code('invalid-ciphertext'));
  assert.throws(() => attempt(sameKeyNewMaterial, ciphertext), code('invalid-ciphertext'));
  assert.throws(() => attempt(b, ciphertext), code('invalid-ciphertext'));
});

test('sizes out of bounds are refused', async () => {
  const { fast, create } = await lanes();
  const key = await create();
  for (const size of [0, 4097]) {
    assert.throws(() => fast.encrypt({ ...key, plaintext: Buffer.alloc(size), context }), code('refused'));
  }
  for (const length of [0, 1025, 0xffff_ffff]) {
    assert.throws(() => fast.random({ length }), code('refused'));
    const request = { ...key, length, context, withPlaintext: false };
    assert.throws(() => fast.generateDataKey(request), code('refused'));
  }
});

test('a token works only for operations of its kind', async () => {
  const { fast, slow, create } = await lanes();
  const key = await create();
  const binding = encodeBinding(accessKeyBinding);
  const access = { binding, ...(await slow.createAccessKey({ binding })) };
  const scope = { date: '20261124', region: 'eu-central-1', service: 'kms' };
  assert.equal((await fast.signingKey({ ...access, ...scope })).key.length, 32);
  assert.throws(() => fast.signingKey({ ...key, ...scope }), code('refused'));
  const signed = { message: Buffer.of(), signature: '' };
  assert.throws(() => fast.verifySignatureV2({ ...key, ...signed }), code('refused'));
  assert.throws(() => fast.encrypt({ ...access, plaintext: Buffer.of(1), context }), code('refused'));
  assert.throws(
    () => fast.generateDataKey({ ...access, length: 1, context, withPlaintext: true }),
    code('refused'),
  );
});

test('material is generated only for valid key bindings', async () => {
  const { create } = await lanes();
  const bad: readonly Partial<Binding>[] = [
    { kind: 'access-key-secret' },
    { keySpec: 'SM2' },
    { keySpec: 'toString' },
    { keySpec: '' },
    { usage: 'SIGN_VERIFY' },
    { origin: 'EXTERNAL' },
    { account: '1' },
    { keyId: 'alias/a' },
    { region: '' },
    { region: '*' },
    { keyId: 'mrk-1234abcd12ab34cd56ef1234567890ab' },
    { materialId: '00'.repeat(32) },
  ];
  for (const change of bad) {
    await assert.rejects(create({ ...keyBinding, ...change }), code('refused'), JSON.stringify(change));
  }
  await create({ ...keyBinding, keyId: 'mrk-1234abcd12ab34cd56ef1234567890ab', region: '*' });
});

test('access keys are generated only for access key bindings', async () => {
  const { slow } = await lanes();
  for (const change of [
    { kind: 'key-material' },
    { account: 'x' },
    { region: 'eu-central-1' },
    { keyId: '' },
    { usage: 'x' },
  ]) {
    const binding = encodeBinding({ ...accessKeyBinding, ...change } as Binding);
    assert.throws(() => slow.createAccessKey({ binding }), code('refused'), JSON.stringify(change));
  }
  assert.throws(() => slow.createAccessKey({ binding: Buffer.of(9) }), code('wrong-token'));
});

test('rows are authenticated and verified', async () => {
  const { fast } = await lanes();
  const row = { table: 'key', id: 'a', version: 1, content: Buffer.from('{}') };
  const { macs } = await fast.authenticateRows({ rows: [row, { ...row, version: 2 }] });
  const [mac = Buffer.alloc(0), second = Buffer.alloc(0)] = macs;
  const rows = [
    { ...row, mac },
    { ...row, mac: second },
    { ...row, content: Buffer.from('{ }'), mac },
  ];
  assert.deepEqual((await fast.verifyRows({ rows })).valid, [true, false, false]);
});

test('tokens are re-encrypted under the current domain key, and fail under a retired one', async () => {
  const { fast, slow, create } = await lanes();
  const key = await create();
  const load = async (proposal: { blob: Uint8Array }) => slow.loadDomain({ blob: proposal.blob });
  await load(await slow.rotateDomainKey({ minimumEpoch: 0 }));
  const { tokens } = await slow.rewrapTokens({ tokens: [{ binding: key.binding, token: key.token }] });
  const [token] = tokens;
  assert.ok(token);
  await load(await slow.retireDomainKeys({}));
  const described = await slow.describeDomain({});
  assert.deepEqual([described.epoch, described.currentDomainKey, described.domainKeys.length], [3, 2, 1]);
  const request = { binding: key.binding, plaintext: Buffer.of(1), context };
  assert.ok(await fast.encrypt({ ...request, token }));
  const other = fastLane(new Domain(() => undefined));
  assert.throws(() => other.encrypt({ ...request, token }), code('sealed'));
  assert.throws(() => slow.rewrapTokens({ tokens: [key] }), code('unknown-domain-key'));
  assert.throws(
    () => slow.rewrapTokens({ tokens: [{ ...key, token, binding: Buffer.of(0) }] }),
    code('wrong-token'),
  );
});
