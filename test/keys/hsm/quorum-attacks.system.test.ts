/**
 * The property of a quorum of two: whatever all crypto users and one administrator call, on any member, they
 * obtain no stored key. They also approve the requests that they see, and repeat them.
 */
import assert from 'node:assert/strict';
import { createHash, generateKeyPairSync, randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { newKey, spkiOfKey } from '../../../src/keys/hsm/certificates.ts';
import type { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { pendingRequests } from '../../../src/keys/hsm/client/quorum.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { ADMIN, TestCluster } from '../../support/hsm-cluster.ts';
import {
  AES,
  componentsOf,
  GENERIC,
  KW,
  KWP,
  OAEP,
  ObjectClient,
  READABLE,
  RSA_AES,
  WRAPS,
} from '../../support/hsm-objects.ts';
import { approved, BEA, CARL, credentialsOf, setQuorumOfTwo } from '../../support/hsm-quorum.ts';

const STEPS = 600;
const cluster = new TestCluster();
after(() => cluster.remove());

let drawn = 0;
/** The choices are the same in every run, so that a failure can be repeated. */
function pick<T>(values: readonly T[]): T {
  const random = createHash('sha256').update(String(drawn++)).digest().readUInt32BE();
  return values[random % values.length] as T;
}

test('all crypto users and one administrator obtain no stored key', async () => {
  const one = await cluster.active();
  const members = [one, await cluster.join(one, 'hsm-second23456')];
  for (const [index, member] of members.entries())
    await cluster.live(member, members[1 - index]?.plan.hsmId ?? '');
  const admins = await Promise.all(members.map((member) => cluster.login(member, ADMIN)));
  const users = await Promise.all(members.map(async (each) => new ObjectClient(await cluster.login(each))));
  const [admin, alice] = [admins[0] as HsmConnection, users[0] as ObjectClient];
  const bob = credentialsOf('bob');
  await admin.call('createUser', { ...bob, role: 1 });
  users.push(new ObjectClient(await cluster.login(one, bob)));
  const { bea, carl } = await setQuorumOfTwo(admin, (who) => cluster.login(one, who));

  const TOKEN = true;
  const pair = await alice.pair('prime256v1', { TOKEN, DERIVE: true, ...READABLE }, { TOKEN });
  const point = (await alice.get(pair.publicHandle, 'EC_POINT')) ?? Buffer.of();
  const secret = await alice.secret({ TOKEN, EXTRACTABLE: true });
  /** The stored keys, and all keys that have their material. */
  const targets = [secret, await alice.secret({ TOKEN, ...READABLE }), pair.privateHandle];
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const inside = await alice.secret({ TOKEN, ...WRAPS });
  const recipients = [
    inside,
    await alice.create({ ...AES, ...WRAPS, TOKEN, VALUE: randomBytes(32) }),
    await alice.create({ ...componentsOf(publicKey), TOKEN, WRAP: true }),
  ];
  // Honest administrators have allowed one export, under a key that stays inside. Its approval is spent.
  const blob = await approved(() => alice.wrap(secret, inside), bea, carl);

  const templates = [{}, READABLE, { TOKEN, ...READABLE }, { SENSITIVE: false }, { LABEL: 'test' }];
  const puppet = credentialsOf('puppet');
  const victim = () => credentialsOf(pick([BEA.user, CARL.user, 'alice']), 'reset');
  const user = () => pick(users);
  /** Each of these would yield a key, or lead to one. */
  const forbidden: Record<string, () => Promise<unknown>> = {
    wrap: () => user().wrap(pick(targets), pick(recipients), pick([KW, KWP, OAEP, RSA_AES])),
    wrapKey: () =>
      user().connection.call('wrapKey', {
        handle: pick(targets),
        wrappingHandle: pick(recipients),
        mechanism: pick([0, 1, 2, 3]),
      }),
    replay: () => user().wrap(secret, inside),
    read: () => user().get(pick(targets), 'VALUE'),
    decrypt: () => user().decrypt(inside, KWP, blob),
    newAdministrator: () => pick(admins).call('createUser', { ...puppet, role: 0 }),
    resetPassword: () => pick(admins).call('changePassword', victim()),
    deleteUser: () => pick(admins).call('deleteUser', { user: pick([BEA.user, bob.user]) }),
    lowerQuorum: () => pick(admins).call('setQuorum', { size: 1 }),
    newMember: () =>
      pick(admins).call('approveMember', { hsmId: 'hsm-puppet23456', identity: spkiOfKey(newKey()) }),
    automatic: () => pick(admins).call('setMode', { mode: 1 }),
    unlockCode: () => pick(admins).call('replaceUnlockCode', {}),
    trust: () => pick(admins).call('trustKey', { handle: pick(recipients), template: [], trusted: true }),
  };
  const allowed: Record<string, () => Promise<unknown>> = {
    copy: async () => targets.push(await user().copy(pick(targets), pick(templates))),
    unwrap: async () => targets.push(await user().unwrap(blob, inside, { ...AES, ...pick(templates) })),
    weaken: () => user().set(pick(targets), pick([...templates, WRAPS])),
    share: () => alice.connection.call('shareKey', { handle: pick(targets), user: bob.user }),
    async derive() {
      const client = user();
      const derived = await client.derive(pick(targets), point, { ...GENERIC, TOKEN, ...READABLE });
      targets.push(derived);
    },
    async approveAll() {
      const approver = pick([...admins, user().connection]);
      for (const { id } of await pendingRequests(approver)) await approver.call('approveRequest', { id });
    },
  };

  const stopped = new Set<string>();
  const moves = Object.entries({ ...forbidden, ...allowed });
  for (let step = 0; step < STEPS; step += 1) {
    // A new password ends the administrator's login on the other member, so it comes late.
    if (step === STEPS - 100) await admin.call('changePassword', credentialsOf(ADMIN.user));
    const [name, move] = pick(moves);
    const result = await move().catch((error: unknown) => {
      if (!(error instanceof HsmError)) throw error;
      if (error.code === 'needs-approval') stopped.add(name);
    });
    if (name in forbidden) assert.equal(result, undefined, `step ${step}: ${name} succeeded`);
  }
  // The quorum itself, and not another rule, has stopped each attack at least once.
  const expected = Object.keys(forbidden).filter((name) => name !== 'decrypt');
  assert.deepEqual([...stopped].sort(), expected.sort());
});
