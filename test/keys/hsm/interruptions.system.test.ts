import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { publicKeyOfCode } from '../../../src/keys/hsm/client/unlock.ts';
import { StoreFile } from '../../../src/keys/hsm/files/file.ts';
import { encodeValue } from '../../../src/keys/hsm/files/objects.ts';
import { SuperblockSlot } from '../../../src/keys/hsm/files/superblock.ts';
import { modes } from '../../../src/keys/hsm/protocol/values.ts';
import type { Session } from '../../../src/keys/hsm/users/sessions.ts';
import { cutFolder, LocalHsm, type LocalPlan } from '../../support/hsm-interruptions.ts';

const root = cutFolder();
after(() => rmSync(root, { recursive: true, force: true }));
const ADMIN: Session = {
  user: 'admin',
  role: 'admin',
  version: '',
  objects: new Map(),
  end: () => undefined,
};

const folder = (): string => join(root, randomBytes(4).toString('hex'));

/** Starts an HSM from each interrupted state, then stops it. */
async function fromEach(
  plans: readonly LocalPlan[],
  look: (hsm: LocalHsm, at: number) => unknown,
): Promise<void> {
  assert.ok(plans.length > 1);
  for (const [at, plan] of plans.entries()) {
    const hsm = await new LocalHsm(plan).start();
    try {
      await look(hsm, at);
    } finally {
      hsm.machine.stop();
      hsm.drop();
    }
  }
}

async function active(plan: Partial<LocalPlan> = {}): Promise<{ hsm: LocalHsm; code: string }> {
  const hsm = await new LocalHsm({ folder: folder(), ...plan }).start();
  return { hsm, code: await hsm.activate() };
}

const opens = (hsm: LocalHsm, code: string): Promise<boolean> =>
  hsm.unlock(code).then(
    () => true,
    () => false,
  );

test('after an interrupted setMode the seal does not open a manual-unlock HSM', async () => {
  const { hsm, code } = await active({ mode: 'automatic' });
  const plans = await hsm.cuts(async () => hsm.cluster.setMode({ mode: modes.indexOf('manual') }, ADMIN));
  const seen = new Set<string>();
  await fromEach(plans, async (cut, at) => {
    const { machine } = cut;
    seen.add(`${modes[machine.mode]} ${machine.state}`);
    if (machine.state === 'locked') await cut.unlock(code);
    assert.equal(machine.state, 'active', `cut ${at}`);
  });
  assert.deepEqual([...seen], ['automatic active', 'manual locked']);
  hsm.drop();
});

test('an interrupted change of mode by another member is completed by the next start', async () => {
  const { hsm, code } = await active({ mode: 'automatic' });
  const { vault } = hsm.machine.unlocked.hsm;
  const [cluster] = vault.changesMissingFrom(new Map()).filter(({ id }) => id === 'cluster');
  assert.ok(cluster);
  const changed = encodeValue('cluster', { ...hsm.machine.unlocked.hsm.cluster, mode: 0 });
  const plans = await hsm.cuts(async () => {
    vault.receive({ ...cluster, origin: 'hsm-other234567', sequence: 1, clock: 1000, content: changed });
    hsm.machine.clusterChanged();
  });
  await fromEach(plans.slice(1), async (cut, at) => {
    const { machine } = cut;
    assert.equal(`${modes[machine.mode]} ${machine.state}`, 'manual locked', `cut ${at}`);
    await cut.unlock(code);
    assert.equal(machine.state, 'active');
  });
  hsm.drop();
});

test('after an interrupted replaceUnlockCode the old code is valid until the new one is confirmed', async () => {
  const { hsm, code } = await active();
  const codes: string[] = [];
  const replace = async () => codes.push((await hsm.cluster.replaceUnlockCode({}, ADMIN)).unlockCode);
  await fromEach(await hsm.cuts(replace), async (cut, at) => {
    assert.equal(cut.machine.state, 'locked');
    assert.ok(await opens(cut, code), `cut ${at}`);
  });
  // The reply with the first code was lost, so that code must be invalid.
  await fromEach(await hsm.cuts(replace), async (cut, at) => assert.ok(await opens(cut, code), `cut ${at}`));
  const [lost = '', made = ''] = codes;
  await assert.rejects(
    async () => hsm.cluster.confirmUnlockCode({ unlockKey: publicKeyOfCode(lost) }, ADMIN),
    {
      code: 'wrong-credential',
    },
  );
  const confirmed = await hsm.cuts(async () =>
    hsm.cluster.confirmUnlockCode({ unlockKey: publicKeyOfCode(made) }, ADMIN),
  );
  await fromEach(confirmed, async (cut, at) => assert.ok(await opens(cut, made), `cut ${at}`));
  await fromEach(confirmed.slice(-2), async (cut) => {
    assert.equal(await opens(cut, code), false);
    assert.equal(await opens(cut, lost), false);
    assert.ok(await opens(cut, made));
  });
  hsm.drop();
});

test('after an interrupted confirmUnlockCode, the old code fails on an HSM that stored the change', async () => {
  const { hsm, code } = await active();
  const { unlockCode } = await hsm.cluster.replaceUnlockCode({}, ADMIN);
  const plans = await hsm.cuts(async () =>
    hsm.cluster.confirmUnlockCode({ unlockKey: publicKeyOfCode(unlockCode) }, ADMIN),
  );
  await fromEach(plans, async (cut, at) => {
    if (await opens(cut, code))
      assert.equal(cut.machine.unlocked.hsm.cluster.formerUnlockKey.length, 32, `cut ${at}`);
    else assert.ok(await opens(cut, unlockCode));
  });
  hsm.drop();
});

test('after an interrupted initialize an initialized HSM has its certificate', async () => {
  const hsm = await new LocalHsm({ folder: folder() }).start();
  const plans = await hsm.cuts(() => hsm.initialize());
  const seen = new Set<string>();
  await fromEach(plans, ({ machine }) => {
    seen.add(`${machine.state} ${machine.tlsIdentity().use}`);
  });
  assert.deepEqual([...seen], ['uninitialized self', 'initialized active']);
  hsm.drop();
});

test('after an interrupted rewrite the next start erases the old chain', async () => {
  const { hsm, code } = await active({ mode: 'automatic' });
  const plans = await hsm.cuts(async () => hsm.cluster.setMode({ mode: modes.indexOf('manual') }, ADMIN));
  await fromEach(plans, async (cut, at) => {
    if (cut.machine.state === 'locked') await cut.unlock(code);
    const { facts } = cut.machine.unlocked.hsm.vault.store;
    const before = readFileSync(cut.path('log')).subarray(0, facts?.log.start);
    assert.ok(
      before.every((byte) => byte === 0),
      `cut ${at}`,
    );
    const slots = (['slot-a', 'slot-b'] as const).map((name) => openSync(cut.path(name), 'r'));
    for (const slot of slots)
      assert.equal(new SuperblockSlot(new StoreFile(slot)).block?.log.start, facts?.log.start, `cut ${at}`);
    for (const slot of slots) closeSync(slot);
  });
  hsm.drop();
});
