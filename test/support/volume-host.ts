/** Volume hosts without a server, and volumes on them. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { defaultBackoff } from '../../src/base/processes/backoff.ts';
import { VolumeClient } from '../../src/keys/volume-host/client.ts';
import { VolumeProcess } from '../../src/keys/volume-host/host-process.ts';
import type { Writer } from '../../src/keys/volume-host/messages.ts';
import { lockholmMain, programEnvironment } from './environment.ts';

/**
 * Starts a volume host without a settings file. `program` is the main file of its release, and
 * `nbd` the address for its clients.
 */
export async function startVolumeHost(
  data: string,
  listen: string,
  program = lockholmMain,
  nbd = '127.0.0.1:0',
) {
  const args = ['serve', '--as', 'volume-host', '--data', data, '--listen', listen, '--volume-listen', nbd];
  const child = spawn(process.execPath, [program, ...args], { env: programEnvironment });
  child.stderr.resume();
  const exited = once(child, 'exit');
  const [printed] = await Promise.race([once(child.stdout, 'data'), exited]);
  const [, address = assert.fail(`${printed}`)] = / keeps volumes at (\S+) /.exec(`${printed}`) ?? [];
  return { address, stop: (signal: NodeJS.Signals) => child.kill(signal) && exited };
}

/** Starts the process as `serve` does. It is restarted if it is killed. */
export function startVolumeProcess(data: string, port = 0) {
  const client = new VolumeClient(() => host.requestPair());
  const sockets: Socket[] = [];
  const host: VolumeProcess = new VolumeProcess({
    data,
    listen: { host: '127.0.0.1', port },
    onPair: (socket) => {
      sockets.push(socket);
      client.attach(socket);
    },
    log: () => undefined,
    backoff: { ...defaultBackoff, capMs: 50 },
  });
  const stop = (): Promise<void> => {
    client.close();
    // A socket that was meant for a killed host would keep the test alive until its first call times out.
    for (const socket of sockets) socket.destroy();
    return host.stop();
  };
  return { client, host, stop };
}

/** Lists the files of all pools. The host may remove a pool's folder meanwhile. */
export async function listPoolFiles(volumes: string): Promise<readonly string[]> {
  const names = await Array.fromAsync(await readdir(volumes), (pool) =>
    readdir(join(volumes, pool)).then(
      (files) => [pool, ...files.map((file) => `${pool}/${file}`)],
      (error) => (['ENOENT', 'ENOTDIR'].includes(error.code) ? [] : Promise.reject(error)),
    ),
  );
  return names.flat();
}

/** Returns what an NBD client needs to connect. */
export async function attachImage(
  client: VolumeClient,
  id: string,
  key: Buffer | undefined,
  writer?: Writer,
) {
  const identity = randomUUID();
  const psk = randomBytes(32);
  const { port } = await client.call('attach', {
    id,
    attachment: identity,
    key,
    holders: [{ identity, psk }],
    writer,
  });
  return { id, key, port, identity, psk };
}

/** Creates and attaches an encrypted volume in a pool of its own. */
export async function newVolume(client: VolumeClient, size: number) {
  const id = `vol-${randomBytes(8).toString('hex')}`;
  await client.call('create', { id, pool: id, size, encrypted: true });
  return attachImage(client, id, randomBytes(64));
}
