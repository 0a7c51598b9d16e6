/** The events on one server. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { renameSync, rmSync, statfsSync, symlinkSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, element, succeeded } from '../../support/any-service.ts';
import { NbdClient } from '../../support/nbd-client.ts';
import { waitFor } from '../../support/polling.ts';
import { processesOf } from '../../support/processes.ts';
import type { TestServer } from '../../support/server.ts';
import { fill } from '../chaos/children/disk.ts';
import { descendantsOf, kill, survivors } from '../chaos/processes.ts';
import { signedCall } from '../chaos/signed.ts';
import { underLoad, untilProbe, untilReady } from './event.ts';
import type { Machine } from './machine.ts';

const SECTOR = 4096;
/** Each writer of a power cut has at least so many writes acknowledged before it. */
const WRITES = 5;

const statusOf = ({ node }: Machine) => callOperator(node.data, 'GetStatus', {});

export const restart = underLoad<Machine>(async ({ node }) => {
  assert.equal(await node.server.stop(), 0);
  await node.start();
});

export const killEachProcess = underLoad<Machine>(async (machine, load) => {
  const { pid } = machine.node.server;
  for (const program of ['engine/main', 'server/api-process/main']) {
    for (const victim of processesOf(pid, program)) {
      kill(victim);
      assert.deepEqual(await survivors([victim], 60_000), []);
      await load.progress();
    }
  }
});

/** One call has its event in its commit, and the other in the spool. */
export const killWhileAnswering = underLoad<Machine>(async ({ node, clients: [client] }, load) => {
  const KeyId = (await client?.kms.createKey({}))?.KeyMetadata?.KeyId;
  const AliasName = `alias/${KeyId}`;
  for (const [operation, input] of [
    ['CreateAlias', { AliasName, TargetKeyId: KeyId }],
    ['Encrypt', { KeyId: AliasName, Plaintext: 'c2VjcmV0' }],
  ] as const) {
    const processes = descendantsOf(node.server.pid);
    const { request, body } = signedCall(node.server, operation, input);
    request.on('socket', (socket) => socket.prependOnceListener('data', () => processes.forEach(kill)));
    const [response] = (await once(request.end(body), 'response')) as [IncomingMessage];
    // The rest of the answer may be lost with the server.
    response.on('error', () => undefined).resume();
    assert.equal(response.statusCode, 200);
    load.calls.add(`${operation} ${response.headers['x-amzn-requestid']}`);
    await node.server.kill();
    assert.deepEqual(await survivors(processes, 60_000), []);
    await node.start();
  }
});

async function attachVolume(server: TestServer): Promise<string> {
  const ec2 = async (name: string, input: object) => succeeded(await anyCaller(server)(`ec2:${name}`, input));
  const created = await ec2('CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true });
  const VolumeId = element(created, 'volumeId');
  const state = async () => element(await ec2('DescribeVolumes', { VolumeIds: [VolumeId] }), 'status');
  await waitFor('the volume is available', async () => (await state()) === 'available');
  await ec2('AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
  return VolumeId;
}

async function connect(server: TestServer, VolumeId: string): Promise<NbdClient> {
  const { Port, Identity, PreSharedKey } = await waitFor('the volume is served', async () => {
    const { status, text } = await anyCaller(server)('lockholm:GetVolumeConnection', { VolumeId });
    return status === 200 && JSON.parse(text);
  });
  return NbdClient.open({ port: Port, identity: Identity, psk: Buffer.from(PreSharedKey, 'hex') }, VolumeId);
}

/** The checker's objects are small, and share files. This adds large ones, and the sectors of a volume. */
export const cutPower = underLoad<Machine>(async ({ node, cutPower }, load) => {
  const bucket = `/${crypto.randomUUID()}`;
  succeeded(await s3Caller(node.server)('PUT', bucket));
  const volume = await attachVolume(node.server);
  using disk = await connect(node.server, volume);
  const objects = new Map<string, string>();
  const sectors = new Map<number, Buffer>();
  async function putObject(): Promise<void> {
    const path = `${bucket}/${objects.size}`;
    const body = randomBytes(300_000).toString('hex');
    const reply = await s3Caller(node.server)('PUT', path, { body });
    succeeded(reply);
    load.calls.add(`PutObject ${reply.headers['x-amz-request-id']}`);
    objects.set(path, body);
  }
  // The sectors are spread out, so that some writes allocate a block and some change one.
  async function writeSector(): Promise<void> {
    const offset = 8 * SECTOR * sectors.size;
    const bytes = randomBytes(SECTOR);
    await disk.write(offset, bytes);
    sectors.set(offset, bytes);
  }
  const writers = Promise.allSettled(
    [putObject, writeSector].map(async (write) => {
      for (;;) await write();
    }),
  );
  const wanted = WRITES + randomInt(WRITES);
  await waitFor('objects and sectors are written', () => Math.min(objects.size, sectors.size) >= wanted);
  await cutPower();
  await writers;
  await node.start();

  for (const [path, body] of objects)
    assert.ok(succeeded(await s3Caller(node.server)('GET', path)) === body, path);
  using reopened = await connect(node.server, volume);
  for (const [offset, bytes] of sectors)
    assert.ok(bytes.equals(await reopened.read(offset, SECTOR)), `the sector at ${offset}`);
});

export const fillDisk = underLoad<Machine>(async (machine, load) => {
  const { disk = '', node } = machine;
  const ballast = join(disk, 'ballast');
  const { bavail, bsize } = statfsSync(disk);
  try {
    execFileSync('fallocate', ['-l', `${bavail * bsize - 16 * 1024 ** 2}`, ballast]);
    await waitFor('calls fail for lack of space', () => {
      fill(ballast);
      return load.failed.length >= 20;
    });
    await untilProbe(node, '/readyz', 503);
    assert.equal(await node.probe('/livez'), 200);
  } finally {
    rmSync(ballast);
  }
  await untilReady(machine);
});

export const moveFolder = underLoad<Machine>(async ({ node, link }) => {
  await node.stop();
  const target = `${node.data}-moved`;
  execFileSync('cp', ['-a', node.data, target]);
  for (const path of [node.data, link]) rmSync(path, { recursive: true });
  symlinkSync(target, link);
  node.data = target;
  await node.start();
});

export const unmountRepository = underLoad<Machine>(async (machine, load) => {
  const { repository } = machine;
  renameSync(repository, `${repository}-away`);
  try {
    await waitFor('the backup fails', async () =>
      (await statusOf(machine)).Problems.some(({ Kind }) => Kind === 'BackupFailing'),
    );
    await load.progress();
  } finally {
    renameSync(`${repository}-away`, repository);
  }
});

export const stayOffForWeekend = underLoad<Machine>(async (machine) => {
  const { node } = machine;
  await node.stop();
  await node.start([], node.data, import.meta.resolve('./weekend.ts'));
  await waitFor('deletions pause', async () => (await statusOf(machine)).Jobs.Clock !== 'trusted');
  assert.ok((await statusOf(machine)).Problems.every(({ Kind }) => Kind !== 'ClockJumped'));
  node.signalApiProcess('SIGUSR2');
  await waitFor('deletions resume', async () => (await statusOf(machine)).Jobs.Clock === 'trusted');
  // The clients of the later events need the real time.
  await node.stop();
  await node.start();
});

export const moveClock = underLoad<Machine>(async (machine) => {
  const {
    node,
    clients: [client],
  } = machine;
  // Unlike the SDKs, the client of IAM never adopts the server's time.
  const answer = async () => `${await client?.iam('ListUsers', {}).then(() => 'accepted', String)}`;
  for (const expected of [/expired/, /accepted/, /not yet current/, /accepted/]) {
    node.signalApiProcess('SIGUSR2');
    await waitFor(`a signature is ${expected.source}`, async () => expected.test(await answer()));
    if (expected.test('expired'))
      await waitFor('deletions pause', async () => (await statusOf(machine)).Jobs.Clock !== 'trusted');
  }
});
