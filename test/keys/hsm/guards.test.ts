import assert from 'node:assert/strict';
import { createHash, createSecretKey, randomBytes } from 'node:crypto';
import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { newAesKey } from '../../../src/keys/hsm/aes-key.ts';
import { keyOf } from '../../../src/keys/hsm/objects/key-record.ts';
import { templateOf } from '../../../src/keys/hsm/protocol/attributes.ts';
import { readAuditLine } from '../../../src/keys/hsm/protocol/audit.ts';
import type { Mode } from '../../../src/keys/hsm/protocol/values.ts';
import type { Session } from '../../../src/keys/hsm/users/sessions.ts';
import { CKK } from '../../../src/keys/pkcs11/constants.ts';
import { cutFolder, LocalHsm } from '../../support/hsm-interruptions.ts';

const root = cutFolder();
after(() => rmSync(root, { recursive: true, force: true }));
const folder = (): string => join(root, randomBytes(4).toString('hex'));
const sessionOf = (user: string): Session => ({
  user,
  role: 'crypto-user',
  version: '',
  objects: new Map(),
  end: () => undefined,
});

async function again(hsm: LocalHsm): Promise<LocalHsm> {
  hsm.stop();
  return new LocalHsm({ ...hsm.plan, mark: hsm.mark }).start();
}

test('wrong storage keys are logged as a count', async () => {
  const first = await new LocalHsm({ folder: folder() }).start();
  const code = await first.activate();
  const hsm = await again(first);
  for (let i = 0; i < 50; i += 1) {
    const wrong = createSecretKey(randomBytes(32));
    await assert.rejects(hsm.machine.finishUnlock(wrong), { code: 'wrong-credential' });
  }
  await hsm.unlock(code);
  const unlocks = (hsm.machine.audit?.read(1, 500) ?? [])
    .map((line) => readAuditLine(line))
    .filter((entry) => entry?.opcode === 'UNLOCK');
  assert.deepEqual(
    unlocks.map((entry) => [entry?.result, entry?.details?.wrong]),
    [
      ['wrong-credential', 1],
      ['wrong-credential', 49],
      ['ok', undefined],
    ],
  );
  hsm.stop();
});

test('an unknown mode is refused', async () => {
  const hsm = new LocalHsm({ folder: folder(), mode: 'other' as Mode });
  await assert.rejects(hsm.start(), { code: 'refused' });
  hsm.drop();
  const next = await new LocalHsm({ folder: folder(), mode: 'automatic' }).start();
  await next.activate();
  const { vault } = next.machine.unlocked.hsm;
  vault.draft('cluster', 'cluster', { ...next.machine.unlocked.hsm.cluster, mode: 7 });
  next.machine.clusterChanged();
  assert.equal((await again(next)).machine.state, 'locked');
});

test("a stored share of a key store's key is not valid", async () => {
  const hsm = await new LocalHsm({ folder: folder() }).start();
  await hsm.activate();
  const { hsm: unlocked, keys } = hsm.machine.unlocked;
  const made = { label: 'k', origin: 'generated', extractable: false, material: newAesKey(32) } as const;
  for (const usage of ['data', 'kms'] as const) {
    unlocked.vault.put('key', usage, keyOf('kmsuser', { ...made, usage }));
    unlocked.vault.put('share', `${usage}/alice`, {});
  }
  assert.deepEqual(
    keys.allVisible(sessionOf('alice')).map(({ handle }) => handle),
    ['data'],
  );
  assert.throws(() => keys.forUse('kms', sessionOf('alice'), 'kms'), { code: 'not-found' });
  assert.deepEqual(keys.info(keys.visible('kms', sessionOf('kmsuser'))).sharedWith, []);
  hsm.stop();
});

test('a key that needs approvals is refused, because this version cannot check them', async () => {
  const hsm = await new LocalHsm({ folder: folder() }).start();
  await hsm.activate();
  const { hsm: unlocked, keys } = hsm.machine.unlocked;
  const attributes = templateOf({ TOKEN: true, KEY_TYPE: CKK.AES });
  const made = {
    label: 'k',
    usage: 'data',
    origin: 'generated',
    extractable: false,
    material: newAesKey(32),
  } as const;
  for (const usageQuorum of [0, 1]) {
    const extension = { attributes, original: '', managementQuorum: 1 - usageQuorum, usageQuorum };
    unlocked.vault.put('key', 'handle', keyOf('alice', { ...made, extension }));
    assert.throws(() => keys.visible('handle', sessionOf('alice')), { code: 'not-allowed' });
  }
  hsm.stop();
});

test('an HSM that is erased during its activation stays erased', async () => {
  const hsm = await new LocalHsm({ folder: folder() }).start();
  await hsm.initialize();
  const activation = hsm.machine.activate('admin', 'admin-password');
  hsm.machine.zeroize('in a test');
  await assert.rejects(activation, { code: 'state' });
  assert.deepEqual([hsm.machine.state, statSync(hsm.path('log')).size], ['zeroized', 0]);
  assert.equal((await again(hsm)).machine.state, 'zeroized');
});

test('an altered superblock cannot change the reaction to tampering', async () => {
  const first = await new LocalHsm({ folder: folder(), mode: 'automatic' }).start();
  await first.activate();
  first.stop();
  for (const name of ['slot-a', 'slot-b'] as const) {
    const slot = readFileSync(first.path(name));
    const body = slot.subarray(0, slot.length - 32);
    // version, generation, two texts, mode
    const clusterAt = 12 + 1 + 8;
    const hsmAt = clusterAt + 4 + body.readUInt32BE(clusterAt);
    const answerAt = hsmAt + 4 + body.readUInt32BE(hsmAt) + 1;
    assert.equal(body[answerAt], 0);
    body[answerAt] = 1;
    writeFileSync(first.path(name), Buffer.concat([body, createHash('sha256').update(body).digest()]));
  }
  const hsm = await new LocalHsm({ ...first.plan, mark: first.mark }).start();
  assert.equal(hsm.machine.state, 'halted');
  hsm.drop();
});

test('a truncated audit log is detected even if nothing else was stored since', async () => {
  const first = await new LocalHsm({ folder: folder(), mode: 'automatic' }).start();
  await first.activate();
  first.machine.audit?.write('LOGIN', { user: 'admin' });
  const { size } = statSync(first.path('audit'));
  first.stop();
  truncateSync(first.path('audit'), size);
  const hsm = await new LocalHsm({ ...first.plan, mark: first.mark }).start();
  assert.equal(hsm.machine.state, 'halted');
  hsm.drop();
});
