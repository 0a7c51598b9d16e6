/** One cluster on several hosts, under kills and partitions. The tests run in their order. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { TagResourceCommand, UntagResourceCommand } from '@aws-sdk/client-cloudhsm-v2';
import { KMS } from '@aws-sdk/client-kms';
import { parseAddress } from '../../../src/cli/hsm-client/selection.ts';
import { splice } from '../../../src/keys/hosts/splice.ts';
import { unlock } from '../../../src/keys/hsm/client/unlock.ts';
import type { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { keyUsages } from '../../../src/keys/hsm/protocol/values.ts';
import { keyInStore } from '../../custody-report/key-in-store.ts';
import { connectByIdentity, HsmUser, SUBNETS } from '../../support/cloudhsm.ts';
import { lockholm } from '../../support/command-line.ts';
import { startHsmMachine } from '../../support/hsm-machine.ts';
import { waitFor } from '../../support/polling.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { readCredentials } from '../../system/clients/environment.ts';

const folder = await temporaryFolder();
/** The network between the hosts. */
const network = { isCut: false, sockets: new Set<Socket>() };

function cutNetwork(): void {
  network.isCut = true;
  for (const socket of network.sockets) socket.destroy();
}

/** Starts the host of a zone, which other hosts reach through `network`. */
async function startZone(letter: string, listen: string) {
  const data = join(folder.path, letter);
  const machine = await startHsmMachine(data, `${listen}:0`);
  const relay = createServer((socket) => {
    network.sockets.add(socket);
    splice(socket, connect(parseAddress(machine.address)));
    if (network.isCut) socket.destroy();
  });
  await once(relay.listen(0, '127.0.0.1').unref(), 'listening');
  const zone = `us-east-1${letter}`;
  const { address, keyFile: key } = machine;
  const setting = {
    kind: 'hsm-host',
    address,
    key,
    zones: [zone],
    'peer-address': `127.0.0.1:${(relay.address() as AddressInfo).port}`,
  };
  return { zone, data, machine, setting, hsm: '' };
}
type Zone = Awaited<ReturnType<typeof startZone>>;

const [a, b, c] = await Promise.all([
  startZone('a', '127.0.0.2'),
  startZone('b', '127.0.0.3'),
  startZone('c', '127.0.0.4'),
]);
const server = await startServer({
  args: ['--hsm-port', String(a.machine.hsmPort)],
  env: { LOCKHOLM_MACHINES: JSON.stringify([a.setting, b.setting, c.setting]) },
});
const user = new HsmUser(server);
const kms = new KMS({
  endpoint: server.endpoint,
  region: 'us-east-1',
  credentials: readCredentials(server.credentialsFile),
});
after(async () => {
  user.close();
  kms.destroy();
  await server.stop();
  await Promise.all([a, b, c].map(({ machine }) => machine.stop()));
  await folder.remove();
});

const ALICE = { user: 'alice', password: 'alice-password' };
const SubnetIds = [...SUBNETS, 'subnet-8899aabb', 'subnet-ccddeeff'];
let id = '';
let kmsKey = { KeyId: '', CiphertextBlob: new Uint8Array() as Uint8Array };
/** The handles of all keys whose creation was acknowledged. */
const acknowledged: string[] = [];

async function restart(zone: Zone): Promise<void> {
  zone.machine = await startHsmMachine(zone.data, zone.machine.address);
}

/** Creates keys at one HSM, also while members are down. Returns a function that stops it. */
async function keepCreating({ hsm }: Zone): Promise<() => Promise<void>> {
  const connection = await user.login(id, hsm, ALICE);
  const request = { usage: keyUsages.indexOf('data'), extractable: false };
  const loop = (async () => {
    for (; connection.open; await sleep(20)) {
      try {
        const { key } = await connection.call('generateKey', { ...request, label: randomUUID() });
        acknowledged.push(key.handle);
      } catch (error) {
        assert.match((error as HsmError).code, /^(members-down|unavailable)$/);
      }
    }
  })();
  return () => {
    connection.close();
    return loop;
  };
}

const status = async (): Promise<string> =>
  (await lockholm(['status', '--details', '--data', server.data])).stdout;

async function moreKeys(): Promise<void> {
  const wanted = acknowledged.length + 10;
  await waitFor('more keys', async () => acknowledged.length >= wanted);
}

async function assertHasAllKeys(hsm: string, cluster = id, handles = acknowledged): Promise<void> {
  const connection = await user.login(cluster, hsm, ALICE);
  for (const handle of handles) await connection.call('describeKey', { handle });
  connection.close();
}

test('HSMs on two hosts replicate once an administrator approves, even in automatic unlock mode', async () => {
  ({ id, hsm: a.hsm } = await user.active({
    SubnetIds,
    TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }],
  }));
  await assert.rejects(user.createHsm(id, 'us-east-1d'), /is no machine for this account in us-east-1d/);
  b.hsm = await user.join(id, a.hsm, b.zone);
  assert.match((await user.hsm(id, b.hsm))?.EniIp ?? '', /^127\.0\.0\.3:/);
  const admin = await user.login(id, b.hsm);
  const { members } = await admin.call('listMembers', {});
  assert.equal(members.find(({ hsmId }) => hsmId === b.hsm)?.approvedBy, 'admin');
  await admin.call('createUser', { ...ALICE, role: 1 });
  const { arn: KeyId } = await keyInStore({ kms }, user, id, a.hsm);
  const { CiphertextBlob = new Uint8Array() } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('dawn') });
  kmsKey = { KeyId, CiphertextBlob };
});

test('a partition stops the creation of keys but not their use, and is reported', async () => {
  const stops = [await keepCreating(a), await keepCreating(b)];
  await moreKeys();
  cutNetwork();
  await user.reaches(id, ({ Hsms = [] }) =>
    Hsms.some(({ StateMessage = '' }) => /cannot connect to the machine of/.test(StateMessage)),
  );
  await kms.decrypt(kmsKey);
  for (const { hsm } of [a, b]) await assertHasAllKeys(hsm);
  const request = { label: 'refused', usage: keyUsages.indexOf('data'), extractable: false };
  for (const { hsm } of [a, b])
    await assert.rejects((await user.login(id, hsm, ALICE)).call('generateKey', request), {
      code: 'members-down',
    });
  network.isCut = false;
  await moreKeys();
  for (const { hsm } of [a, b]) await user.hsmReaches(id, hsm, 'ACTIVE');
  for (const stop of stops) await stop();
});

test('status does not claim a complete backup while the host of the last changes is down', async () => {
  assert.equal((await lockholm(['hsm', 'backup', '--cluster-id', id, '--data', server.data])).code, 0);
  await (await user.login(id, a.hsm)).call('createUser', { user: 'eve', password: 'eve-password', role: 1 });
  await a.machine.kill();
  await user.hsmReaches(id, a.hsm, 'DEGRADED', /cannot be reached/);
  const shown = await status();
  await restart(a);
  await user.hsmReaches(id, a.hsm, 'ACTIVE');
  assert.match(shown, /other keys and users are not checked/);
});

test('no acknowledged key is lost when either host is killed', async () => {
  for (const [victim, survivor] of [
    [a, b],
    [b, a],
  ] as const) {
    const stops = [await keepCreating(a), await keepCreating(b)];
    await moreKeys();
    await victim.machine.kill();
    await user.hsmReaches(id, victim.hsm, 'DEGRADED', /cannot be reached/);
    await assertHasAllKeys(survivor.hsm);
    await kms.decrypt(kmsKey);
    await restart(victim);
    await user.hsmReaches(id, victim.hsm, 'ACTIVE');
    await moreKeys();
    for (const stop of stops) await stop();
    await assertHasAllKeys(victim.hsm);
  }
});

test('an HSM that waits for the changes of a lost host serves without them', async () => {
  await b.machine.kill();
  await (await user.login(id, a.hsm)).call('createUser', { user: 'bob', password: 'bob-password', role: 1 });
  // A backup makes the server ask for the number of changes.
  assert.equal((await lockholm(['hsm', 'backup', '--cluster-id', id, '--data', server.data])).code, 0);
  cutNetwork();
  await restart(b);
  await waitFor('the wait', async () =>
    /"behind"/.test((await lockholm(['status', '--json', '--data', server.data])).stdout),
  );
  await a.machine.kill();
  network.isCut = false;
  await user.hsmReaches(id, b.hsm, 'ACTIVE');
  await assertHasAllKeys(b.hsm);
});

test('a lost HSM is replaced on a third host, and erased when its own host is back', async () => {
  await user.deleteHsm(id, a.hsm);
  const stop = await keepCreating(b);
  await moreKeys();
  c.hsm = await user.join(id, b.hsm, c.zone);
  await moreKeys();
  await stop();
  await assertHasAllKeys(c.hsm);
  await kms.decrypt(kmsKey);
  const files = join(a.data, 'hsm', a.hsm);
  assert.ok(existsSync(files));
  assert.match(await status(), new RegExp(`${a.hsm}: deleted, but NOT ERASED`));
  await restart(a);
  await waitFor('the erasure', async () => !existsSync(files));
});

test('a backup is restored on each host that made it, and on another that is given its file', async () => {
  const known = new Set((await user.backups(id)).map(({ BackupId }) => BackupId));
  assert.equal((await lockholm(['hsm', 'backup', '--cluster-id', id, '--data', server.data])).code, 0);
  const SourceBackupId =
    (await user.backups(id)).find(({ BackupId }) => !known.has(BackupId))?.BackupId ?? '';
  const file = ({ data }: Zone) => join(data, 'hsm-backups', SourceBackupId);
  assert.deepEqual([a, b, c].map(file).map(existsSync), [false, true, true]);

  const near = await user.create({ SubnetIds, SourceBackupId });
  const automatic = await user.createHsm(near, c.zone);
  await user.hsmReaches(near, automatic, 'ACTIVE');
  await assertHasAllKeys(automatic, near);

  const far = await user.create({ SubnetIds, SourceBackupId });
  await assert.rejects(
    user.createHsm(far, a.zone),
    /does not have the backup .* Use a zone of 127\.0\.0\.3 or 127\.0\.0\.4/,
  );
  mkdirSync(join(a.data, 'hsm-backups'), { recursive: true });
  copyFileSync(file(b), file(a));
  const locked = await user.createHsm(far, a.zone);
  const connection = await connectByIdentity(
    (await user.hsmReaches(far, locked, 'CREATE_IN_PROGRESS', /^Locked/)).EniIp ?? '',
  );
  await unlock(connection, user.unlockCode);
  connection.close();
  await user.hsmReaches(far, locked, 'ACTIVE');
  await assertHasAllKeys(locked, far);
});

test('client networks keep other clients out, and do not affect replication', async () => {
  const Key = 'lockholm:client-networks';
  const allow = (Value: string) =>
    user.client.send(new TagResourceCommand({ ResourceId: id, TagList: [{ Key, Value }] }));
  const admits = ({ hsm }: Zone) =>
    user.connect(id, hsm).then(
      () => true,
      () => false,
    );
  for (const value of ['', '10.0.0.0/33', 'example.com'])
    await assert.rejects(allow(value), { name: 'CloudHsmTagException' });
  const stop = await keepCreating(b);
  await allow('10.0.0.0/8 2001:db8::/32');
  for (const zone of [b, c]) await waitFor('the refusal', async () => !(await admits(zone)));
  await moreKeys();
  await stop();
  await allow('10.0.0.0/8 127.0.0.0/8');
  await waitFor('the network', () => admits(b));
  await allow('10.0.0.7');
  await waitFor('the refusal', async () => !(await admits(b)));
  await user.client.send(new UntagResourceCommand({ ResourceId: id, TagKeyList: [Key] }));
  await waitFor('all networks', () => admits(b));
});
