/**
 * A failover to a standby that lacks the record of a connection key. The volume host keeps running, and must
 * not be left with a key that the server neither checks nor reports.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain } from '../support/environment.ts';
import { freeAddress } from '../support/free-address.ts';
import { isTlsRefusal, NbdClient } from '../support/nbd-client.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { startVolumeHost } from '../support/volume-host.ts';
import { startSite, untilRecovered } from './site.ts';

await requirePrograms('postgres');

/** Issues a connection key, and fails over to a standby that has the attachment, but not the key. */
async function loseKey(started: AsyncDisposableStack, hasRepository: boolean) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-lost-key-'));
  started.defer(() => rmSync(folder, { recursive: true }));
  const [hostData, nbd] = [join(folder, 'host'), await freeAddress()];
  let host = await startVolumeHost(hostData, await freeAddress(), lockholmMain, nbd);
  started.defer(async () => void (await host.stop('SIGTERM')));
  async function restartHost(): Promise<void> {
    await host.stop('SIGTERM');
    host = await startVolumeHost(hostData, host.address, lockholmMain, nbd);
  }
  const [config, credentialsFile] = [join(folder, 'settings.yaml'), join(folder, 'credentials')];
  const machine = { kind: 'volume-host', address: host.address, key: join(hostData, 'volume-host-key') };
  writeFileSync(config, JSON.stringify({ machines: [machine] }));
  const site = await startSite(started, 1, hasRepository, ['--config', config]);
  const node = site.nodes[0] ?? assert.fail();
  writeFileSync(credentialsFile, credentialsSection('default', site.credentials));
  const send = anyCaller({ ...node, credentialsFile });
  const call = async (action: string, input: object) => succeeded(await send(action, input));

  const created = await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 });
  const VolumeId = element(created, 'volumeId');
  const attach = () =>
    call('ec2:AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
  await attach();
  const standby = await site.laggingStandby();
  const given = JSON.parse(await call('lockholm:GetVolumeConnection', { VolumeId }));
  const key = { port: given.Port, identity: given.Identity, psk: Buffer.from(given.PreSharedKey, 'hex') };
  const open = () => NbdClient.open(key, VolumeId);
  const client = started.use(await open());
  const failed = Date.now();
  await site.failOver(standby);
  return { node, call, attach, open, client, failed, hostData, restartHost, VolumeId };
}

test('with a repository, the record of the key comes back, so the key works until it is revoked', async () => {
  await using started = new AsyncDisposableStack();
  const { node, call, VolumeId, open, client, failed } = await loseKey(started, true);
  await untilRecovered([node], failed);
  await client.read(0, 512);
  await call('lockholm:RevokeVolumeConnection', { VolumeId, Principal: 'arn:aws:iam::000000000000:root' });
  await client.closed;
  await assert.rejects(open(), isTlsRefusal);
});

test('without a repository, the server enters recovery mode, and the steps of recover end the key', async () => {
  await using started = new AsyncDisposableStack();
  const { node, call, attach, open, client, hostData, restartHost, VolumeId } = await loseKey(started, false);
  const run = (...args: string[]) => lockholm([...args, '--data', node.data]);
  await waitFor('recovery mode', async () => /is in recovery mode/.test((await run('status')).stderr));
  const { code, stderr } = await run('recover', '--keep', '--yes');
  assert.equal(code, 3, stderr);
  await client.read(0, 512);
  assert.equal((await run('status', '--check')).code, 1);

  const [, file = ''] = /remove the file (\S+) from its data folder/.exec(stderr) ?? assert.fail(stderr);
  rmSync(join(hostData, file));
  await restartHost();
  await callOperator(node.data, 'ResumeAccount', { AccountId: '000000000000' });
  await waitFor('the volume to be detached', async () =>
    (await call('ec2:DescribeVolumes', { 'VolumeId.1': VolumeId })).includes('>available<'),
  );
  // The next key gets the number of the lost one.
  await attach();
  await call('lockholm:GetVolumeConnection', { VolumeId });
  await assert.rejects(open(), isTlsRefusal);
});
