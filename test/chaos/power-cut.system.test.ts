/**
 * A real power cut: the server runs on ext4 on a loop device. Its processes are frozen under load, and the file system is
 * shut down without writing its cache or its journal. Whatever was not synced is then gone, which `kill -9` cannot show.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { type S3Reply, s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { waitFor } from '../support/cloudhsm.ts';
import { NbdClient } from '../support/nbd-client.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess, type TestServer } from '../support/server.ts';
import type { Acknowledged } from './book.ts';
import { readJournal, wrongCalls } from './journal.ts';
import { descendantsOf, kill, survivors, unseen } from './processes.ts';

await requirePrograms('e2fsck', 'perl');

const CUTS = Number(process.env.LOCKHOLM_CHAOS ?? 3);
/** Each writer has at least so many writes acknowledged before a cut. */
const WRITES = 5;
const SECTOR = 4096;
/** The ioctl EXT4_IOC_SHUTDOWN, with the flag EXT4_GOING_FLAGS_NOLOGFLUSH (linux/ext4.h). */
const SHUT_DOWN = 'open(F, "<", $ARGV[0]) or die $!; ioctl(F, 0x8004587d, my $flag = pack("L", 2)) or die $!';

/** Makes one write. Once that is acknowledged, it resolves with a check that the write is still there. */
type Writer = () => Promise<(server: TestServer, disk: NbdClient) => Promise<void>>;

const json = async (server: TestServer, action: string, input: object) =>
  JSON.parse(succeeded(await anyCaller(server)(action, input)));

const acknowledged: Acknowledged[] = [];

/** Returns the text of a reply, whose call the journal must have from now on. */
function acknowledge(operation: string, reply: S3Reply): string {
  const text = succeeded(reply);
  const requestId = reply.headers['x-amzn-requestid'] ?? reply.headers['x-amz-request-id'];
  acknowledged.push({ operation, requestId: String(requestId) });
  return text;
}

const writeKey =
  (server: TestServer): Writer =>
  async () => {
    const kms = async (name: string, input: object) =>
      JSON.parse(acknowledge(name, await anyCaller(server)(`kms:${name}`, input)));
    const Plaintext = randomBytes(16).toString('base64');
    const { KeyId } = (await kms('CreateKey', {})).KeyMetadata;
    const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext });
    return async (later) =>
      assert.equal((await json(later, 'kms:Decrypt', { CiphertextBlob })).Plaintext, Plaintext);
  };

const writeObject =
  (server: TestServer, size: number): Writer =>
  async () => {
    const [path, body] = [`/bucket/${randomBytes(8).toString('hex')}`, randomBytes(size / 2).toString('hex')];
    acknowledge('PutObject', await s3Caller(server)('PUT', path, { body }));
    return async (later) => assert.ok(succeeded(await s3Caller(later)('GET', path)) === body, path);
  };

async function connect(server: TestServer, VolumeId: string): Promise<NbdClient> {
  const { Port, Identity, PreSharedKey } = await json(server, 'lockholm:GetVolumeConnection', { VolumeId });
  return NbdClient.open({ port: Port, identity: Identity, psk: Buffer.from(PreSharedKey, 'hex') }, VolumeId);
}

let sectors = 0;

/** Every write goes to a new sector. They are spread out, so that some allocate a block and some change one. */
const writeSector =
  (disk: NbdClient): Writer =>
  async () => {
    const [offset, bytes] = [8 * SECTOR * sectors++, randomBytes(SECTOR)];
    await disk.write(offset, bytes);
    return async (_, reopened) => {
      assert.ok(bytes.equals(await reopened.read(offset, SECTOR)), `the sector at ${offset}`);
    };
  };

async function attachVolume(server: TestServer): Promise<string> {
  const ec2 = async (name: string, input: object) => succeeded(await anyCaller(server)(`ec2:${name}`, input));
  const VolumeId = element(
    await ec2('CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true }),
    'volumeId',
  );
  await waitFor(
    VolumeId,
    async () => element(await ec2('DescribeVolumes', { VolumeIds: [VolumeId] }), 'status') === 'available',
  );
  await ec2('AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
  return VolumeId;
}

const skip = unseen || (process.getuid?.() !== 0 && 'only root can mount a loop device');

test(`nothing acknowledged is lost in ${CUTS} power cuts, and neither is its event`, { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-power-'));
  const [image, disk] = [join(folder, 'image'), join(folder, 'disk')];
  const [data, unsynced] = [join(disk, 'data'), join(disk, 'unsynced')];
  let running: TestServer | undefined;
  t.after(async () => {
    await running?.kill();
    spawnSync('umount', ['--lazy', disk]);
    rmSync(folder, { recursive: true });
  });
  mkdirSync(disk);
  writeFileSync(image, '');
  truncateSync(image, 8 * 1024 ** 3);
  execFileSync('mkfs.ext4', ['-q', '-E', 'lazy_itable_init,lazy_journal_init', image]);
  // With these options the kernel writes nothing in the background during the test.
  const mount = ['-o', 'loop,noinit_itable,commit=600', image, disk];
  if (spawnSync('mount', mount).status !== 0) return t.skip('this machine mounts no loop device');
  const start = async () =>
    (running = await startProcess({ data, args: ['--volume-listen', '127.0.0.1:0'] }));

  let server = await start();
  succeeded(await s3Caller(server)('PUT', '/bucket'));
  const volume = await attachVolume(server);
  const checks: Awaited<ReturnType<Writer>>[] = [];
  for (let cut = 0; cut < CUTS; cut += 1) {
    using nbd = await connect(server, volume);
    // A small object shares a file with others, and a large one has its own.
    const writers = [
      writeKey(server),
      writeObject(server, 1000),
      writeObject(server, 600_000),
      writeSector(nbd),
    ];
    let isCut = false;
    const warm = writers.map(() => Promise.withResolvers<void>());
    const load = writers.map(async (write, i) => {
      try {
        for (let left = WRITES + randomInt(WRITES); ; left -= 1) {
          checks.push(await write());
          if (left === 1) warm[i]?.resolve();
        }
      } catch (error) {
        if (!isCut) warm[i]?.reject(error);
      }
    });
    await Promise.all(warm.map(({ promise }) => promise));

    isCut = true;
    const processes = descendantsOf(server.pid);
    for (const pid of processes) process.kill(pid, 'SIGSTOP');
    writeFileSync(unsynced, 'only in the cache');
    execFileSync('perl', ['-e', SHUT_DOWN, disk]);
    processes.forEach(kill);
    await Promise.all([server.kill(), ...load]);
    assert.deepEqual(await survivors(processes, 60_000), []);
    await waitFor('the disk', async () => spawnSync('umount', [disk]).status === 0);
    // Another test's mount namespace may have a copy of the mount, and mounting again would then reuse the file system that
    // was shut down. Removing the mount point detaches every copy.
    rmdirSync(disk);
    await waitFor('the loop device', async () => execFileSync('losetup', ['-j', image]).length === 0);
    mkdirSync(disk);
    execFileSync('mount', mount);
    assert.ok(!existsSync(unsynced) || readFileSync(unsynced, 'utf8') === '', 'the cut has lost no cache');

    server = await start();
    await waitFor(
      volume,
      async () =>
        (await anyCaller(server)('lockholm:GetVolumeConnection', { VolumeId: volume })).status === 200,
    );
    using reopened = await connect(server, volume);
    for (const check of checks.splice(0)) await check(server, reopened);
  }
  assert.equal(await server.stop(), 0);
  assert.deepEqual(wrongCalls((await readJournal(data)).events, acknowledged), []);
  t.diagnostic(`${acknowledged.length} calls and ${sectors} sectors`);
});
