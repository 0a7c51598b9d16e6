/**
 * Mounted ext4 file systems must come through every routine event whole, on a single server and on two nodes
 * with a volume host. After each event a file is written. At the end, all files are read over a new
 * connection.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { anyCaller } from '../support/any-service.ts';
import { freeAddress } from '../support/free-address.ts';
import { NbdClient, WRITE } from '../support/nbd-client.ts';
import { startNodes } from '../support/nodes.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';
import { startPostgres } from '../support/postgres.ts';
import { killProcesses } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { startVolumeHost } from '../support/volume-host.ts';
import { startVolumeSite } from './direct/site.ts';
import {
  connect,
  type Deployment,
  mount,
  newUser,
  newVolume,
  SIGN_IN,
  send,
  signIn,
  trustPeople,
  withMounts,
} from './mount.ts';

await fileNeedsOneServer('starts its own server and nodes');
await requirePrograms('bash', 'nbdcopy', 'e2fsck', 'postgres');

/** An interruption of the deployment. It calls `write` before it ends the interruption. */
type Outage = (write: () => Promise<void>) => Promise<unknown>;

async function runEvents(t: TestContext, at: Deployment, outages: Readonly<Record<string, Outage>>) {
  const KmsKeyId: string = JSON.parse(await send(at, 'kms:CreateKey')).KeyMetadata.Arn;
  const [usersVolume, sessionsVolume] = [await newVolume(at, { KmsKeyId }), await newVolume(at)];
  const user = await newUser(at, 'backup');
  let key = await user.newKey();
  await trustPeople(at);
  const session = await signIn(at, 3600);
  await using ofSession = await mount(at, 'session', sessionsVolume, session);
  await using ofUser = await mount(at, 'user', usersVolume, key);
  const write = async (): Promise<void> => void (await Promise.all([ofUser.write(), ofSession.write()]));
  await write();

  /** Checks that a write waits while the user's key is suspended, and succeeds afterwards. */
  async function suspend(begin: () => Promise<unknown>, end: () => Promise<unknown>): Promise<void> {
    ofUser.forgetNotices();
    await begin();
    await ofUser.shown('requests wait');
    const writing = ofUser.write();
    assert.equal(await Promise.race([writing, ofSession.write().then(() => 'waits')]), 'waits');
    await end();
    await writing;
  }
  const setStatus = (Status: string) => user.iam('UpdateAccessKey', { AccessKeyId: key.accessKeyId, Status });

  await t.test('a policy is replaced by deleting it first', () =>
    suspend(() => user.iam('DeleteUserPolicy', { PolicyName: 'all' }), user.allow),
  );
  await t.test('the access key is deactivated and activated', () =>
    suspend(
      () => setStatus('Inactive'),
      () => setStatus('Active'),
    ),
  );
  await t.test('a script rotates the access key, and deletes the old one at once', async () => {
    const AccessKeyId = key.accessKeyId;
    const StartTime = Date.now() / 1000;
    key = await user.newKey();
    ofUser.useKey(key);
    await user.iam('DeleteAccessKey', { AccessKeyId });
    // The connection that nbdfuse has open ends with the old key.
    await waitFor(
      'the suspension of the old key',
      async () => {
        await write();
        const LookupAttributes = [{ AttributeKey: 'EventName', AttributeValue: 'SuspendConnectionKey' }];
        return (await send(at, 'cloudtrail:LookupEvents', { LookupAttributes, StartTime })).includes(
          AccessKeyId,
        );
      },
      { pauseMs: 2000 },
    );
    await write();
  });
  await t.test('the old access key is deactivated before the profile has the new one', () =>
    suspend(
      () => setStatus('Inactive'),
      async () => ofUser.useKey(await user.newKey()),
    ),
  );
  for (const [name, outage] of Object.entries(outages))
    await t.test(name, async () => {
      await outage(write);
      await waitForSuccess('the API', () => send(at, 'ec2:DescribeVolumes'));
      await write();
    });

  const other = await newUser(at, 'leaver');
  const leaversKey = await other.newKey();
  await t.test('the KMS key is disabled, and another holder is deleted', async () => {
    await using leaver = await connect(at, 'leaver', usersVolume, leaversKey);
    using disk = await NbdClient.open(leaver.socket);
    await send(at, 'kms:DisableKey', { KeyId: KmsKeyId });
    await other.iam('DeleteUserPolicy', { PolicyName: 'all' });
    await other.iam('DeleteAccessKey', { AccessKeyId: leaversKey.accessKeyId });
    await other.iam('DeleteUser');
    // The command cannot call the API any more, and must end all the same.
    assert.equal(await leaver.exited, 1);
    await assert.rejects(disk.read(0, 1), /closed/);
    await write();
    await send(at, 'kms:EnableKey', { KeyId: KmsKeyId });
  });
  await t.test('both file systems are clean and complete', async () => {
    const owner = await (await newUser(at, 'reader')).newKey();
    await ofUser.check(owner);
    await ofSession.check(owner);
  });
}

test('on a single server', withMounts, async (t) => {
  const listen = await freeAddress();
  await using site = await startVolumeSite([
    ...SIGN_IN,
    `--listen=${listen}`,
    `--volume-listen=${await freeAddress()}`,
  ]);
  const at = { endpoint: `http://${listen}`, call: site.call, path: site.path };
  await runEvents(t, at, {
    async 'the API process is killed'(write) {
      killProcesses(site.server().pid, 'server/api-process/main');
      await write();
    },
    async 'the server restarts'(write) {
      await site.server().stop();
      await Promise.all([write(), site.use('data')]);
    },
  });

  await t.test('after a restore, the client does not switch to the profile’s new access key', async () => {
    const user = await newUser(at, 'restored');
    const [first, second] = [await user.newKey(), await user.newKey()];
    const VolumeId = await newVolume(at);
    await using client = await connect(at, 'restored', VolumeId, first);
    using disk = await NbdClient.open(client.socket);
    await site.operator('PruneBackup');
    await site.lose();
    const refused = assert.rejects(disk.request(WRITE, 0, Buffer.from('late')), /closed/);
    // Keep the client away from the API until the volume is attached again.
    client.useKey({ ...second, secretAccessKey: 'wrong' });
    await site.restore('data');
    await site.use('data');
    await site.operator('PromoteServer', { UpToDate: true });
    using next = await site.attach(await site.settled(VolumeId));
    client.useKey(second);
    assert.equal(await client.exited, 1);
    await refused;
    assert.deepEqual(await next.read(0, 4), Buffer.alloc(4));
  });
});

test('on two nodes with a volume host', withMounts, async (t) => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'lockholm-mounted-'));
  await using running = new AsyncDisposableStack();
  const path = (name: string): string => join(folder.path, name);
  const [address, nbd, listen] = [await freeAddress(), await freeAddress(), await freeAddress()];
  const startHost = () => startVolumeHost(path('host'), address, undefined, nbd);
  let host = await startHost();
  running.defer(async () => void (await host.stop('SIGTERM')));
  const machines = [{ kind: 'volume-host', address, key: path('host/volume-host-key') }];
  writeFileSync(path('settings.yaml'), JSON.stringify({ machines }));
  const postgres = running.adopt(await startPostgres(), (each) => each.destroy());
  const args = ['--config', path('settings.yaml'), ...SIGN_IN];
  const cluster = running.adopt(await startNodes(await postgres.createDatabase(), 1, { args }), (each) =>
    each.stop(),
  );
  // The first node is the leader, which checks the holders. All calls go to the other.
  const [leader = assert.fail()] = cluster.nodes;
  const follower = await cluster.add({ listen });
  writeFileSync(path('credentials'), credentialsSection('default', cluster.credentials));
  const call = anyCaller({ ...follower, credentialsFile: path('credentials') });
  await runEvents(
    t,
    { endpoint: follower.endpoint, call, path },
    {
      async 'the database is down'(write) {
        await postgres.stop('immediate');
        // A node fails a call only after it has waited for the database for longer than several checks take.
        assert.equal((await call('ec2:DescribeVolumes')).status, 503);
        await write();
        await postgres.start();
      },
      async 'the volume host restarts'(write) {
        await host.stop('SIGKILL');
        [host] = await Promise.all([startHost(), write()]);
      },
      async 'a node is killed'(write) {
        await leader.kill();
        await write();
      },
    },
  );
});
