/**
 * What a change to a cluster needs: all members, disk space, quota and a login. A refused change leaves
 * nothing.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { distinguishedName } from '../../../src/base/crypto/certificates.ts';
import { adviseOnError } from '../../../src/cli/hsm-client/advice.ts';
import { newKey, signingRequest, spkiOfKey } from '../../../src/keys/hsm/certificates.ts';
import { recertifyCluster } from '../../../src/keys/hsm/client/one-time-ca.ts';
import { approveByHost, removeMember } from '../../../src/keys/hsm/operations/cluster.ts';
import { MAX_KEY_REPLACEMENTS, MAX_PEM_LENGTH, NOT_VALID_NOW } from '../../../src/keys/hsm/protocol/chain.ts';
import type { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { diskFull } from '../../../src/keys/hsm/protocol/errors.ts';
import { MAX_EXPORTS_OF_USER, MAX_KEYS, MAX_USERS } from '../../../src/keys/hsm/protocol/values.ts';
import {
  type ActiveHsm,
  activeHsm,
  addAbsentMember,
  FAST_PASSWORD,
  failStoreAt,
  newHsm,
  OTHER_HSM,
  openSession,
} from '../../support/hsm-calls.ts';
import { customerCa } from '../../support/hsm-interruptions.ts';
import { READABLE, WRAPS } from '../../support/hsm-objects.ts';

const BOB = { user: 'bob', role: 1, password: FAST_PASSWORD };

/** Asserts that each change is refused before it reaches the store or the audit log. */
async function assertRefused(
  { machine }: ActiveHsm,
  expected: object,
  changes: Record<string, () => Promise<unknown>>,
) {
  const before = machine.describe();
  for (const [name, change] of Object.entries(changes)) {
    await assert.rejects(change, expected, name);
    assert.deepEqual(machine.describe(), before, name);
  }
}

function renewalOf({ hsm }: ActiveHsm) {
  const { certificate, anchor } = recertifyCluster('cluster', hsm.cluster.certificate);
  return { certificate, trustAnchor: anchor };
}

async function keyChanges({ objects }: ActiveHsm) {
  const key = await objects.secret({ ...READABLE, TOKEN: true });
  return {
    'a new key': () => objects.secret({ TOKEN: true }),
    'a new label': () => objects.set(key, { LABEL: 'new' }),
    'a read in clear': () => objects.get(key, 'VALUE'),
  };
}

test('while a member is down, only session keys can be created and deleted', async () => {
  const active = await activeHsm();
  const { call, hsm, objects } = active;
  const ofKeys = await keyChanges(active);
  await addAbsentMember(active);
  await assertRefused(
    active,
    { code: 'members-down' },
    {
      ...ofKeys,
      'a new unlock code': () => call('replaceUnlockCode', {}),
      'its confirmation': () => call('confirmUnlockCode', { unlockKey: hsm.cluster.unlockKey }),
      'a new cluster key': () => call('replaceClusterKey', {}),
      'a renewal': () => call('renewCertificate', renewalOf(active)),
      'another mode': () => call('setMode', { mode: 1 }),
      'another answer to tampering': () => call('setTamperAnswer', { answer: 1 }),
    },
  );
  const { receipt } = await call('deleteKey', { handle: await objects.secret() });
  assert.equal(receipt.length, 0);
});

test('a change that a member did not acknowledge fails but stays, and the user is told so', async (t) => {
  const active = await activeHsm();
  const { hsm, objects } = active;
  const changes = await keyChanges(active);
  const before = await objects.find({});
  await addAbsentMember(active);
  t.mock.method(hsm.parts.peers, 'isLive', () => true);
  const createPair = () => objects.pair('prime256v1', { TOKEN: true });
  for (const [name, change] of Object.entries({ ...changes, 'a new pair': createPair }))
    await assert.rejects(change, (error: HsmError) => {
      const advice = String(adviseOnError(error, 'the HSM'));
      assert.match(advice, /new (key|pair)/.test(name) ? /The new key stays/ : /may have taken effect/);
      assert.doesNotMatch(advice, /Nothing was changed/);
      return error.code === 'members-down';
    });
  assert.equal((await objects.find({})).length, before.length + 2, 'only the stored keys stay');
});

test('without room for a whole change, none is begun', async (t) => {
  const active = await activeHsm();
  const { objects, hsm, receipts } = active;
  const changes = await keyChanges(active);
  const key = await objects.secret(READABLE);
  await objects.wrap(key, await objects.secret(WRAPS));
  const [receipt] = await objects.receipts(key);
  assert.ok(receipt);
  for (let i = 0; i < MAX_EXPORTS_OF_USER; i += 1) hsm.vault.draft('export', `deleted/${i}`, { receipt });
  failStoreAt(t, 'requireSpace');
  await assertRefused(active, diskFull(), {
    ...changes,
    'the removal of a receipt': () => receipts.release(['deleted/0']),
  });
  await receipts.release(['unknown/0']);
});

test('a failed write or rewrite is reported, and the cluster keeps its key and certificate', async (t) => {
  const { call, hsm, machine } = await activeHsm();
  const identity = () => [spkiOfKey(hsm.cluster.key), machine.describe().certificate];
  const before = identity();
  failStoreAt(t, 'rewrite');
  await assert.rejects(call('replaceClusterKey', {}), diskFull());
  assert.deepEqual(identity(), before);
  failStoreAt(t, 'append');
  await assert.rejects(call('createUser', BOB), diskFull());
});

test('keys and users are limited', async (t) => {
  const active = await activeHsm();
  t.mock.method(active.hsm.vault, 'count', (kind: string) => ({ key: MAX_KEYS, user: MAX_USERS })[kind] ?? 0);
  await assertRefused(
    active,
    { code: 'full' },
    { 'a key': () => active.generate('data'), 'a user': () => active.call('createUser', BOB) },
  );
});

test('a request that outlives its login changes nothing', async () => {
  const active = await activeHsm();
  active.session.end();
  await assertRefused(
    active,
    { message: 'the login has ended' },
    {
      'a key': () => active.generate('data'),
      'a user': () => active.call('createUser', BOB),
      'a password': () => active.call('changePassword', { ...BOB, user: 'admin' }),
    },
  );
});

test('malformed credentials and identities are refused', async () => {
  const active = await activeHsm();
  const { call } = active;
  await assertRefused(
    active,
    { code: 'refused' },
    {
      'a name with a slash': () => call('createUser', { ...BOB, user: 'a/b' }),
      'a short password': () => call('changePassword', { user: 'admin', password: 'short' }),
      'an identity that is not a key': () =>
        call('approveMember', { hsmId: OTHER_HSM, identity: Buffer.alloc(91) }),
    },
  );
  await assert.rejects(call('setDevicePin', { pin: '' }), /a PIN has 1 to 256/);
  await assert.rejects(call('setDevicePin', { pin: '1234' }), /without a device/);
});

test('a host approves no member in manual unlock mode, and removes only other members', async () => {
  const active = await activeHsm();
  const { hsm, machine } = active;
  const before = machine.describe();
  await assert.rejects(approveByHost(hsm, OTHER_HSM, spkiOfKey(newKey())), { code: 'not-allowed' });
  await assert.rejects(removeMember(hsm, machine.place.hsmId), /cannot remove itself/);
  await removeMember(hsm, OTHER_HSM);
  assert.deepEqual(machine.describe(), before);
});

test('each replacement of the cluster key gives the HSM a new certificate, up to the limit', async () => {
  const { call, machine } = await activeHsm();
  // The activation was the first replacement.
  for (let done = 1; done < MAX_KEY_REPLACEMENTS; done += 1) {
    const { certificate } = machine.describe();
    await call('replaceClusterKey', {});
    assert.notEqual(machine.describe().certificate, certificate);
  }
  await assert.rejects(call('replaceClusterKey', {}), /can be replaced 6 times/);
});

test("a new key or certificate that loses against another member's change is not reported as done", async () => {
  const active = await activeHsm();
  const { call, hsm } = active;
  const { cluster } = hsm;
  for (const change of [
    () => call('replaceClusterKey', {}),
    () => call('renewCertificate', renewalOf(active)),
  ]) {
    const replicating = change();
    hsm.vault.put('cluster', 'cluster', cluster);
    await assert.rejects(replicating, { code: 'busy' });
  }
});

test("a renewal needs a current certificate of the cluster's key and subject, from the given CA", async () => {
  const local = await newHsm().start();
  const { csr } = local.machine.describe();
  await local.activate();
  const { call } = openSession(local, 'admin');
  const ca = customerCa();
  const long = recertifyCluster('a'.repeat(MAX_PEM_LENGTH), ca.sign(csr));
  for (const [certificate, trustAnchor, message] of [
    [
      ca.sign(signingRequest(newKey(), local.machine.place.clusterId)),
      ca.certificate,
      /the key and the subject/,
    ],
    [ca.sign(csr, distinguishedName({ CN: 'other' })), ca.certificate, /the key and the subject/],
    [ca.sign(csr), long.anchor, /did not sign/],
    [ca.sign(csr, undefined, -DAY_MS), ca.certificate, NOT_VALID_NOW],
    [long.certificate, long.anchor, /more than 5000 characters/],
  ] as const)
    await assert.rejects(call('renewCertificate', { certificate, trustAnchor }), {
      code: 'refused',
      message,
    });
});

test('the last count of a key may be lost to a full disk, but other errors are not hidden', async (t) => {
  const { uses, audit } = (await activeHsm()).hsm;
  let failure: Error = diskFull();
  t.mock.method(audit, 'write', () => {
    throw failure;
  });
  uses.count('first');
  uses.end('first');
  failure = new TypeError('a defect');
  uses.count('second');
  assert.throws(() => uses.end('second'), failure);
});
