/**
 * An encrypted volume behind `lockholm volume connect`, whose relay counts too, beside qemu-nbd with LUKS.
 * Both use AES-256-XTS, and sync each write before they reply. Only Lockholm uses TLS. fio sends the requests.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MIB } from '../../src/base/lru-cache.ts';
import { freeAddress } from '../../test/support/free-address.ts';
import { waitForSuccess } from '../../test/support/polling.ts';
import { skipWithout } from '../../test/support/programs.ts';
import { requireAvailable, runToEnd, startDaemon } from '../harness/child.ts';
import { type Lockholm, serve } from '../harness/lockholm.ts';
import { newFolder } from '../harness/paths.ts';
import { ask, BUCKET, elementIn, s3Message, type Target } from '../harness/requests.ts';
import { on, perSize, type Row, type SetUp, type Stage, shared, type Work } from '../table/row.ts';
import { commandWithOutput, objectPath, putMessage, seededBytes } from './common.ts';

const VOLUME_GIB = 16;

interface Disk {
  readonly pids: readonly number[];
  readonly socket: string;
}

interface Job {
  readonly pattern: 'randread' | 'randwrite' | 'read' | 'write';
  readonly blockBytes: number;
  readonly depth: number;
  readonly count: number;
}

/** Sends the job's requests to the first `mib` of the disk. Returns the seconds that they took. */
async function runFio({ socket }: Disk, job: Job, mib: number, { seed }: Stage): Promise<number> {
  requireAvailable(skipWithout('fio'));
  const args = [
    ...[
      '--name=job',
      '--output-format=json',
      '--thread',
      '--ioengine=nbd',
      `--uri=nbd+unix:///?socket=${socket}`,
    ],
    ...[`--rw=${job.pattern}`, `--bs=${job.blockBytes}`, `--iodepth=${job.depth}`, `--size=${mib}m`],
    ...[`--io_size=${job.count * job.blockBytes}`, `--randseed=${seed}`, '--norandommap'],
  ];
  const output = await runToEnd({ program: 'fio', args });
  const [result] = JSON.parse(output.slice(output.indexOf('{'))).jobs;
  const { total_ios: requests, runtime: milliseconds } = result[job.pattern.replace('rand', '')];
  assert.equal(requests, job.count);
  return milliseconds / 1000;
}

function callEc2(target: Target, Action: string, input: Readonly<Record<string, string>>): Promise<string> {
  const body = new URLSearchParams({ Action, Version: '2016-11-15', ...input }).toString();
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  return ask(target, { service: 'ec2', method: 'POST', path: '/', headers, body });
}

async function attachVolume({ closing, program }: Stage) {
  const { pids, target, command, data } = await serve(closing, program, {
    args: ['--volume-listen', await freeAddress(), '--on-demand-backups', tmpdir()],
  });
  const create = { AvailabilityZone: 'us-east-1a', Size: String(VOLUME_GIB), Encrypted: 'true' };
  const VolumeId = elementIn(await callEc2(target, 'CreateVolume', create), 'volumeId');
  const attach = { VolumeId, InstanceId: 'i-00000001', Device: '/dev/sdf' };
  await waitForSuccess('the volume to be attached', () => callEc2(target, 'AttachVolume', attach));
  const socket = join(newFolder(), 'nbd');
  const connect = command('volume', 'connect', VolumeId, '--socket', socket);
  const relay = await startDaemon(closing, connect, () => existsSync(socket));
  return { pids: [...pids, relay], socket, command, data };
}

const volume = shared(attachVolume);

const qemu = shared(async ({ closing }): Promise<Disk> => {
  requireAvailable(skipWithout('qemu-img'));
  const folder = newFolder();
  const [image, socket] = [join(folder, 'image'), join(folder, 'nbd')];
  const secret = ['--object', 'secret,id=s,data=bench'];
  const args = [
    'create',
    '-f',
    'luks',
    ...secret,
    '-o',
    'key-secret=s,iter-time=10',
    image,
    `${VOLUME_GIB}G`,
  ];
  // qemu-img times its key derivation, and fails if the kernel's accounting shows no time for the first trial.
  await waitForSuccess('qemu-img to create an image', () => runToEnd({ program: 'qemu-img', args }), {
    timeoutMs: 30_000,
  });
  const options = `driver=luks,key-secret=s,file.filename=${image}`;
  const daemon = {
    program: 'qemu-nbd',
    args: [...secret, '--persistent', '--cache=writethrough', '--socket', socket, '--image-opts', options],
  };
  return { pids: [await startDaemon(closing, daemon, () => existsSync(socket))], socket };
});

/** Writes the part of the disk that the jobs use, because unwritten blocks need no decryption. */
const written = (diskOf: SetUp<Disk>) =>
  perSize(async (stage, mib) => {
    const disk = await diskOf(stage, mib);
    await runFio(disk, { pattern: 'write', blockBytes: MIB, depth: 4, count: mib }, mib, stage);
    return disk;
  });
const [ours, theirs] = [written(volume), written(qemu)];

function row(name: string, operation: string, job: Job): Row {
  const work = (disk: Disk, mib: number, stage: Stage): Work => ({
    pids: disk.pids,
    count: job.count,
    run: async (meter) => meter.setElapsed(await runFio(disk, job, mib, stage)),
  });
  return {
    name: `volume/${name}`,
    operation,
    interface: 'NBD',
    input: { large: 100, unit: 'MiB in use', max: VOLUME_GIB * 1024, growsAnswer: false },
    ours: on(ours, work),
    peer: { name: 'qemu-nbd with LUKS', setUp: on(theirs, work) },
  };
}

/** Takes a backup of a server, and returns the work of restoring it. */
async function restoreOf({ command, data }: Pick<Lockholm, 'command' | 'data'>): Promise<Work> {
  const backup = join(newFolder(), 'backup');
  await runToEnd(command('backup', 'create', backup, '--data', data));
  return commandWithOutput((output) =>
    command('backup', 'restore', backup, '--data', output, '--seal', join(data, 'seal')),
  );
}

const restoreRow: Row = {
  name: 'volume/restore',
  operation: 'backup restore of a volume',
  interface: 'CLI',
  input: { large: 500, unit: 'MiB', max: VOLUME_GIB * 1024, growsAnswer: true },
  ours: perSize(async (stage, mib) => {
    const disk = await attachVolume(stage);
    await runFio(disk, { pattern: 'write', blockBytes: MIB, depth: 4, count: mib }, mib, stage);
    return restoreOf(disk);
  }),
  peer: {
    name: 'floor: as many objects of 1 MiB',
    setUp: perSize(async (stage, mib) => {
      const server = await serve(stage.closing, stage.program, { args: ['--on-demand-backups', tmpdir()] });
      await ask(server.target, s3Message('PUT', `/${BUCKET}`));
      for (let index = 0; index < mib; index++)
        await ask(server.target, putMessage(objectPath(stage, index), seededBytes(stage, index, MIB)));
      return restoreOf(server);
    }),
  },
};

const read = { pattern: 'randread', blockBytes: 4096 } as const;
const write = { pattern: 'randwrite', blockBytes: 4096 } as const;

export const volumeRows: readonly Row[] = [
  row('read-queued', 'A random read of 4 KiB, 32 in flight', { ...read, depth: 32, count: 8000 }),
  row('write-queued', 'A random write of 4 KiB, 32 in flight', { ...write, depth: 32, count: 4000 }),
  row('read-single', 'A random read of 4 KiB, one at a time', { ...read, depth: 1, count: 2000 }),
  row('write-single', 'A random write of 4 KiB, one at a time', { ...write, depth: 1, count: 500 }),
  restoreRow,
];
