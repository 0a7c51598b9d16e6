/**
 * Encrypted volumes beside nbdkit with its LUKS filter. Both use AES-256-XTS. A volume syncs each write
 * before its reply, and nbdkit gets a flush after each. Forcing FUA would be unfair: the filter then syncs
 * every 512 bytes. fio takes no pre-shared key, so it reaches both through the same relay, which adds TLS.
 * `nbdkit-no-tls` needs no relay. The images are written once before the measurement, and fit in the page
 * cache. CPU time is the server's alone.
 */
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NbdClient, type NbdTarget } from '../../test/support/nbd-client.ts';
import { newVolume, startVolumeProcess } from '../../test/support/volume-host.ts';
import { runFio } from '../harness/fio.ts';
import { freePort } from '../harness/server.ts';
import type { Workbench } from '../harness/workbench.ts';
import type { Group, Trial } from './group.ts';

const NBDKIT = 'nbdkit';
const NO_TLS = 'nbdkit-no-tls';
const VOLUME = 'volume';
const MANY = '50-volumes';
const MIB = 2 ** 20;
const SIZE = 256 * MIB;
const loads = [
  { operation: 'RandomRead', pattern: 'randread', blockBytes: 4096 },
  { operation: 'RandomWrite', pattern: 'randwrite', blockBytes: 4096 },
  { operation: 'SequentialRead', pattern: 'read', blockBytes: MIB },
  { operation: 'SequentialWrite', pattern: 'write', blockBytes: MIB },
] as const;

interface Served {
  readonly name: string;
  readonly pid: number;
  readonly sockets: readonly string[];
  readonly sizeBytes: number;
}

/** Returns a Unix socket whose connections continue over TLS after the greeting. */
async function relay(bench: Workbench, folder: string, target: NbdTarget): Promise<string> {
  const path = join(folder, target.identity);
  const server = createServer(async (local) => {
    const { socket } = await NbdClient.secure(target);
    local.write('NBDMAGICIHAVEOPT\0\x03');
    while (local.read(4) === null) await once(local, 'readable');
    socket.removeAllListeners('readable').pipe(local).pipe(socket);
    local.on('error', () => undefined).on('close', () => socket.destroy());
    socket.on('close', () => local.destroy());
  });
  await once(server.listen(path), 'listening');
  bench.closing(() => server.close());
  return path;
}

async function startNbdkit(bench: Workbench, folder: string, name: string): Promise<Served> {
  const file = (ending: string): string => join(folder, `${name}.${ending}`);
  const target = { port: await freePort(), identity: name, psk: randomBytes(32) };
  writeFileSync(file('psk'), `${name}:${target.psk.toString('hex')}\n`);
  const luks = ['-f', 'luks', '--object', 'secret,id=s,data=bench', '-o', 'key-secret=s,iter-time=10'];
  execFileSync('qemu-img', ['create', ...luks, file('luks'), `${SIZE}`]);
  const withTls = ['-i', '127.0.0.1', '-p', `${target.port}`, '--tls=require', `--tls-psk=${file('psk')}`];
  const child = spawn(
    'nbdkit',
    [
      ...['--exit-with-parent', '-P', file('pid'), ...(name === NO_TLS ? ['-U', file('socket')] : withTls)],
      ...['--filter=luks', 'file', file('luks'), 'passphrase=bench'],
    ],
    { stdio: 'ignore' },
  );
  await once(child, 'spawn');
  bench.closing(() => child.kill());
  for (; !existsSync(file('pid')); await sleep(20))
    if (child.exitCode !== null) throw new Error('nbdkit did not start');
  const socket = name === NO_TLS ? file('socket') : await relay(bench, folder, target);
  return { name, pid: child.pid ?? 0, sockets: [socket], sizeBytes: SIZE };
}

/** With 50 volumes, each has its own connection and the full number of requests in flight. */
async function startVolumes(bench: Workbench, folder: string, name: string): Promise<Served> {
  mkdirSync(join(folder, name));
  const { client, host, stop } = startVolumeProcess(join(folder, name));
  bench.closing(stop);
  const sockets: string[] = [];
  while (sockets.length < (name === MANY ? 50 : 1))
    sockets.push(await relay(bench, folder, await newVolume(client, 2 ** 40)));
  return { name, pid: host.pid ?? 0, sockets, sizeBytes: name === MANY ? 16 * MIB : SIZE };
}

const peakMemory = (pid: number): number =>
  1024 * Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]);

const trialOf = (load: (typeof loads)[number], depth: number, servers: readonly Served[]): Trial => ({
  operation: load.operation,
  connections: depth,
  payloadBytes: load.blockBytes,
  subjects: servers.map(({ name, pid, sockets, sizeBytes }) => ({
    name,
    async turn(seconds) {
      const flushes = load.pattern.endsWith('write') && !volumes.ours.includes(name);
      const measured = await runFio({ ...load, depth, sizeBytes, seconds, flushes }, sockets, pid);
      return { ...measured, peakBytes: peakMemory(pid) };
    },
  })),
});

export const volumes: Group = {
  name: 'volumes',
  yardstick: NBDKIT,
  contenders: [NO_TLS, VOLUME, MANY],
  ours: [VOLUME, MANY],
  operations: loads.map(({ operation }) => operation),
  warmUpSeconds: 1,
  async prepare(bench) {
    if ((await bench.attempt('fio', async () => execFileSync('fio', ['--enghelp=nbd']))) === undefined)
      return [];
    const folder = mkdtempSync(join(tmpdir(), 'lockholm-bench-'));
    bench.closing(() => rmSync(folder, { recursive: true }));
    const servers: Served[] = [];
    for (const name of [NBDKIT, ...volumes.contenders.filter((each) => bench.wants(each))]) {
      const served = volumes.ours.includes(name)
        ? await startVolumes(bench, folder, name)
        : await bench.attempt(name, () => startNbdkit(bench, folder, name));
      if (served === undefined) continue;
      await runFio({ ...served, pattern: 'write', blockBytes: MIB, depth: 4 }, served.sockets, served.pid);
      servers.push(served);
    }
    return loads
      .filter(({ operation }) => bench.options.operations.includes(operation))
      .flatMap((load) => bench.options.connections.map((depth) => trialOf(load, depth, servers)));
  },
};
