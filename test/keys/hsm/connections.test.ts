/** The connections of an HSM in this process: first those of clients, then those of other members. */
import assert from 'node:assert/strict';
import crypto, { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { newKey, selfSigned } from '../../../src/keys/hsm/certificates.ts';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { ClientConnections } from '../../../src/keys/hsm/client-connections.ts';
import { encodeValue, kinds } from '../../../src/keys/hsm/files/objects.ts';
import { PeerLinks } from '../../../src/keys/hsm/members/peer-links.ts';
import { createPeerLinkHandlers, type ReplicaHooks } from '../../../src/keys/hsm/members/replica.ts';
import { readAuditLine } from '../../../src/keys/hsm/protocol/audit.ts';
import { diskFull, type HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { CHANGE_OVERHEAD, CHANGES_MAX, PEER_VERSION } from '../../../src/keys/hsm/protocol/peer-messages.ts';
import { MAX_SESSIONS } from '../../../src/keys/hsm/protocol/values.ts';
import { isPassword, noPassword } from '../../../src/keys/hsm/users/passwords.ts';
import {
  type ActiveHsm,
  activeHsm,
  FAST_PASSWORD,
  failStoreAt,
  newHsm,
  OTHER_HSM,
  openSession,
} from '../../support/hsm-calls.ts';
import { customerCa } from '../../support/hsm-interruptions.ts';
import { replaceBuiltin } from '../../support/replace-builtin.ts';
import { UntrustedPeer } from '../../support/untrusted-peer.ts';

const ALICE = { user: 'alice', password: FAST_PASSWORD, alone: false };
const CLOSED = { code: 'unavailable', message: 'the connection is closed' };
const { machine, hsm, call, generate } = await activeHsm();
await call('createUser', { ...ALICE, role: 1 });

async function connect(t: TestContext, clients = new ClientConnections(machine, () => undefined)) {
  const server = createServer({ pauseOnConnect: true }, (socket) => clients.attach(socket));
  t.after(() => {
    clients.setPaused(true);
    server.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return HsmConnection.connect({
    address: { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    trust: { anchor: customerCa().certificate, allowLocked: true },
  });
}

test('a paused HSM accepts no client', async (t) => {
  const clients = new ClientConnections(machine, () => undefined);
  clients.setPaused(true);
  await assert.rejects(connect(t, clients), { code: 'unavailable' });
});

test('a connection gets one challenge and one login', async (t) => {
  const client = await connect(t);
  await client.call('beginCodeProof', {});
  await assert.rejects(client.call('beginCodeProof', {}), /already requested/);
  await client.call('login', ALICE);
  await assert.rejects(client.call('login', { ...ALICE, password: 'a guess' }), /is already logged in/);
});

test('a failed login keeps no unknown name, which could be a mistyped password', async () => {
  const { machine } = await activeHsm();
  const { users } = machine.unlocked;
  const caller = { source: 'a client', hasUnlockCode: false };
  for (const name of ['stranger', 'admin'])
    await assert.rejects(users.authenticate(name, 'a guess', caller), { code: 'wrong-credential' });
  assert.deepEqual([users.failures('stranger'), users.failures('admin')], [0, 1]);
  users.close();
  const failures = (machine.audit?.read(1, 500) ?? [])
    .map((line) => readAuditLine(line))
    .filter((entry) => entry?.result === 'wrong-credential');
  assert.deepEqual(
    failures.map((entry) => entry?.details),
    [{ wrong: 1 }, { wrong: 1, users: ['admin'] }],
  );
});

/** A password of this length is checked with scrypt, during which the HSM serves other requests. */
const CAROL = { user: 'carol', password: 'carol-password', role: 1, alone: false };

/** Runs `rival` once `login` has begun to hash its password. The hash ends only after `rival` has. */
async function duringPasswordCheck<T>(login: () => Promise<T>, rival: () => unknown): Promise<T> {
  const { scrypt } = crypto;
  const reached = Promise.withResolvers<Parameters<typeof scrypt>>();
  const pause = replaceBuiltin(crypto, 'scrypt', (...args: Parameters<typeof scrypt>) =>
    reached.resolve(args),
  );
  const outcome = login();
  const ended = outcome.then(() => assert.fail('the login hashed no password'));
  const args = await Promise.race([reached.promise, ended]).finally(() => pause[Symbol.dispose]());
  try {
    await rival();
  } finally {
    scrypt(...args);
  }
  return outcome;
}

/** Creates the user `carol` on a new HSM. `login` logs her in on a new connection. */
async function hsmOfCarol(t: TestContext) {
  const active = await activeHsm();
  await active.call('createUser', CAROL);
  const client = await connect(t, new ClientConnections(active.machine, () => undefined));
  return { ...active, login: () => client.call('login', CAROL) };
}

const revocations: Readonly<Record<string, (active: ActiveHsm) => Promise<unknown>>> = {
  'the password is changed': ({ call }) => call('changePassword', { ...CAROL, password: FAST_PASSWORD }),
  'the password is discarded': ({ local }) => openSession(local, CAROL.user).call('discardPassword', {}),
  'the user is deleted': ({ call }) => call('deleteUser', CAROL),
  'the user is deleted and created again': async ({ call }) => {
    await call('deleteUser', CAROL);
    await call('createUser', { ...CAROL, password: FAST_PASSWORD });
  },
};
for (const [revocation, revoke] of Object.entries(revocations))
  test(`a login fails if ${revocation} while the password is checked`, async (t) => {
    const active = await hsmOfCarol(t);
    await assert.rejects(
      duringPasswordCheck(active.login, () => revoke(active)),
      { code: 'wrong-credential' },
    );
  });

test('a login succeeds if another user is changed while the password is checked', async (t) => {
  const { login, call, machine } = await hsmOfCarol(t);
  await duringPasswordCheck(login, () => call('createUser', { ...ALICE, role: 1 }));
  assert.equal(machine.sessions.count(CAROL.user), 1);
});

test('a login fails if the HSM is zeroized while the password is checked', async (t) => {
  const { login, machine } = await hsmOfCarol(t);
  await assert.rejects(
    duringPasswordCheck(login, () => machine.zeroize('a test')),
    { code: 'state' },
  );
  assert.equal(machine.sessions.count(CAROL.user), 0);
});

test('a login that waits behind another is checked against the password that is current at its turn', async () => {
  const { call, machine } = await activeHsm();
  await call('createUser', CAROL);
  const caller = { source: 'a client', hasUnlockCode: false };
  const outcomeOf = (password: string) =>
    machine.unlocked.users.authenticate(CAROL.user, password, caller).then(
      () => 'accepted',
      (error: HsmError) => error.code,
    );
  const outcomes = await duringPasswordCheck(
    () => Promise.all(['a guess', CAROL.password, 'new-password'].map(outcomeOf)),
    () => call('changePassword', { ...CAROL, password: 'new-password' }),
  );
  assert.deepEqual(outcomes, ['wrong-credential', 'wrong-credential', 'accepted']);
});

test('logins are limited', async (t) => {
  t.mock.getter(machine.sessions, 'size', () => MAX_SESSIONS);
  await assert.rejects((await connect(t)).call('login', ALICE), { code: 'busy' });
});

test('two passwords are hashed at a time, 128 wait, and the next is refused', async (t) => {
  const { mock } = t.mock.method(crypto, 'scrypt', (...args: unknown[]) =>
    setImmediate(args.at(-1) as (error: null, hash: Buffer) => void, null, Buffer.alloc(32)),
  );
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
  const guess = () => isPassword('a guess', noPassword());
  const accepted = Array.from({ length: 130 }, guess);
  assert.equal(mock.callCount(), 2);
  await assert.rejects(guess, { code: 'busy' });
  await Promise.all(accepted);
});

test('an idle connection is closed unless it has logged in', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const anonymous = await connect(t);
  const alice = await connect(t);
  await anonymous.call('info', {});
  await alice.call('login', ALICE);
  t.mock.timers.tick(15_000);
  await assert.rejects(anonymous.call('info', {}), CLOSED);
  await alice.call('info', {});
});

test("an application's request waits for its turn and ends with its login, but a key store's does not wait", async (t) => {
  const client = await connect(t);
  await client.call('login', ALICE);
  // The three requests are sent in one write.
  await Promise.all([
    assert.rejects(client.call('findObjects', { template: [] }), /the login has ended/),
    client.call('random', { length: 1 }),
    client.call('logout', {}),
  ]);
});

test('a list of more than 1,024 items is refused', async (t) => {
  const client = await connect(t);
  await client.call('login', ALICE);
  await assert.rejects(client.call('dropObjects', { handles: Array(1025).fill('') }), /at most 1,024 items/);
});

test('on a nearly full disk a user can be deleted, but not created', async (t) => {
  const client = await connect(t);
  await client.call('login', { ...ALICE, user: 'admin' });
  const bob = { user: 'bob', password: FAST_PASSWORD, role: 1 };
  await client.call('createUser', bob);
  failStoreAt(t, 'requireSpace');
  await client.call('deleteUser', bob);
  await assert.rejects(client.call('createUser', bob), { code: 'full' });
});

test('a locked HSM refuses a storage key of the wrong size', async (t) => {
  const { local } = await activeHsm();
  local.machine.stop();
  const locked = await newHsm(local.plan).start();
  const client = await connect(t, new ClientConnections(locked.machine, () => undefined));
  await assert.rejects(client.call('finishUnlock', { key: Buffer.alloc(16) }), /has 32 bytes/);
});

const handlersWith = (hooks: Partial<ReplicaHooks> = {}) =>
  createPeerLinkHandlers({
    ids: machine.place,
    isJoining: () => false,
    identity: () => machine.identity,
    hsm: () => hsm,
    join: () => assert.fail('the HSM has joined'),
    received: () => undefined,
    caughtUp: () => undefined,
    rolledBack: () => undefined,
    lost: () => undefined,
    ...hooks,
  });

/**
 * Returns links and a member for them. Revoking its approval closes nothing, so each step has to check for
 * itself.
 */
function linksWithPeer(t: TestContext) {
  const peer = new UntrustedPeer(OTHER_HSM, machine.place.clusterId);
  const isApproved = t.mock.fn(() => true);
  const hooks = { rolledBack: t.mock.fn(), lost: t.mock.fn() };
  const handlers = { ...handlersWith(hooks), isApproved };
  const log = t.mock.fn();
  const links = new PeerLinks(handlers, log);
  t.after(() => links.close());
  return {
    ...hooks,
    peer,
    links,
    log,
    handlers,
    attach: () => peer.connect({ send: (_, socket) => links.attach(socket, OTHER_HSM, true) }),
    revoke: () => isApproved.mock.mockImplementation(() => false),
  };
}

const HELLO = { ...machine.place, hsmId: OTHER_HSM, version: PEER_VERSION, joining: true, held: [] };
const SENDER = {
  hsmId: OTHER_HSM,
  identity: Buffer.alloc(0),
  certificate: new X509Certificate(selfSigned(newKey(), { clusterId: 'a', hsmId: 'a' })),
};
const REMOVAL = { origin: OTHER_HSM, sequence: 1, clock: 1000, removed: true, content: Buffer.alloc(0) };

test('an HSM that is not approved is disconnected before any message', async (t) => {
  const { peer, attach, revoke } = linksWithPeer(t);
  revoke();
  await attach();
  await assert.rejects(peer.meet(1), CLOSED);
});

test('a peer must name the expected HSM and cluster, and prove that it has joined this one', async (t) => {
  const { peer, attach } = linksWithPeer(t);
  await attach();
  for (const other of [{ hsmId: 'hsm-other' }, { clusterId: 'cluster-other' }])
    await assert.rejects(peer.link.call('meet', { ...HELLO, ...other }), /not the expected HSM/);
  await assert.rejects(peer.link.call('meet', { ...HELLO, joining: false }), CLOSED);
  assert.equal(peer.came, 0);
});

test('a member can report a rollback, but an HSM of another cluster cannot', async (t) => {
  const { peer, attach, rolledBack } = linksWithPeer(t);
  await attach();
  const ahead = { ...HELLO, held: [{ origin: machine.place.hsmId, sequence: 1000 }] };
  await assert.rejects(peer.link.call('meet', ahead), /was rolled back/);
  await assert.rejects(peer.link.call('meet', { ...ahead, joining: false }), CLOSED);
  assert.equal(rolledBack.mock.callCount(), 1);
});

test('a peer gets no change before its first message, or after it has lost its approval', async (t) => {
  const { peer, links, attach, revoke, lost } = linksWithPeer(t);
  await attach();
  await peer.met;
  await links.broadcast();
  assert.equal(peer.came, 0);
  revoke();
  const outcome = Promise.withResolvers<string>();
  lost.mock.mockImplementation(() => void outcome.resolve('disconnected'));
  peer.onChanges = () => outcome.resolve('got changes');
  await Promise.allSettled([peer.meet()]);
  assert.equal(await outcome.promise, 'disconnected');
});

test('the changes of a peer that has lost its approval are not applied', async (t) => {
  const { peer, attach, revoke } = linksWithPeer(t);
  await attach();
  await peer.met;
  revoke();
  const changes = [{ ...REMOVAL, kind: kinds.user.number, id: 'alice' }];
  await assert.rejects(peer.link.call('changes', { changes }), CLOSED);
  assert.ok(hsm.vault.get('user', 'alice'));
});

test('an unexpected error in applying changes closes the link, and is logged', async (t) => {
  const { peer, attach, handlers, log } = linksWithPeer(t);
  handlers.receive = () => {
    throw new TypeError('a defect');
  };
  await attach();
  await assert.rejects(peer.link.call('changes', { changes: [] }), CLOSED);
  assert.equal(log.mock.calls[0]?.arguments[0], 'peer-request-failed');
});

test('a new link replaces the old one without losing the member', async (t) => {
  const { peer, attach, lost } = linksWithPeer(t);
  await attach();
  await peer.met;
  const old = peer.link;
  await attach();
  t.after(() => peer.link.close());
  await peer.meet();
  await assert.rejects(old.call('meet', HELLO), CLOSED);
  assert.equal(lost.mock.callCount(), 0);
});

test('a member that catches up has ten seconds for each batch, not for all of them', async (t) => {
  for (const [takenMs, isKept] of [
    [15_000, true],
    [25_000, false],
  ] as const) {
    t.mock.timers.enable({ apis: ['setInterval'] });
    let now = 0;
    const clock = t.mock.method(performance, 'now', () => now);
    const { peer, links, attach, handlers } = linksWithPeer(t);
    const content = Buffer.alloc(CHANGES_MAX - CHANGE_OVERHEAD);
    const large = { ...REMOVAL, kind: kinds.user.number, id: 'alice', content };
    handlers.changesMissingFrom = () => [large, large];
    handlers.changesSince = () => [];
    const [second, stored] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    peer.onChanges = () => {
      if (peer.came === 1) return undefined;
      second.resolve();
      return stored.promise;
    };
    await attach();
    await peer.meet();
    await second.promise;
    // Replies keep their order, so the first batch is confirmed after this call.
    await links.isAnotherExclusive();
    now = takenMs;
    t.mock.timers.tick(1000);
    stored.resolve();
    await links.broadcast();
    const [asked] = await Promise.allSettled([peer.link.call('isExclusive', {})]);
    assert.equal(asked.status === 'fulfilled', isKept);
    links.close();
    clock.mock.restore();
    t.mock.timers.reset();
  }
});

test('an HSM without keys trusts no certificate, and applies no change', () => {
  const handlers = handlersWith({ hsm: () => undefined });
  assert.equal(handlers.isCertified(SENDER.identity, []), false);
  assert.throws(() => handlers.receive([], SENDER), { code: 'state' });
});

test('a member can neither remove the cluster nor undo its activation', () => {
  const removal = { ...REMOVAL, kind: kinds.cluster.number, id: 'cluster' };
  const content = encodeValue('cluster', { ...hsm.cluster, unlockKey: Buffer.alloc(0) });
  for (const change of [removal, { ...removal, removed: false, content }])
    assert.throws(() => handlersWith().receive([change], SENDER), /only an activated cluster/);
});

test('the deletion of a key is not acknowledged while its record is still on the disk', async (t) => {
  const change = { ...REMOVAL, kind: kinds.key.number, id: await generate('data') };
  t.mock.method(hsm.vault.store.log, 'overwrite', () => {
    throw diskFull();
  });
  assert.throws(() => handlersWith().receive([change], SENDER), /too full to erase a key/);
});
