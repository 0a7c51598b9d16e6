/**
 * `lockholm volume connect`: serves an attached EBS volume on a local Unix socket, and relays its Network
 * Block Device (NBD) traffic to the server until the volume is detached.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open, readFile } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { hardened } from '@lockholm/base/processes/hardening';
import { relay } from '@lockholm/keys/volume-host/nbd/relay';
import { type Command, InvalidArgumentError } from 'commander';
import { loadProfile } from '../../client/api-profile.ts';
import { chooseSocketPath, listenPrivately } from '../../client/local-socket.ts';
import { addTaskOptions } from '../../client/task.ts';
import { createPrivateFolder, statePath } from '../../installation/user-state.ts';
import { Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';
import { findPauseTime, pauseText } from './followed-profile.ts';
import { Link, type LinkOptions, withoutBrackets } from './link.ts';

const defineCommand = (volume: Command) =>
  addTaskOptions(
    volume
      .command('connect')
      .description('Serve an attached volume on a local NBD socket, until it is detached')
      .argument('<volume>', 'the volume ID', parseVolumeId)
      .option('--socket <path>', 'where to create the socket (default: in a private folder)')
      .option(
        '--address <host:port>',
        'the server’s NBD address, if it differs from the address on which the server listens',
        parseAddress,
      )
      .option('--background', 'return when the socket is ready, and keep serving it in the background'),
  );

type Options = OptionsOf<typeof defineCommand, keyof LinkOptions>;

/** The details that are printed once the socket is ready. */
interface Started {
  /** When the disk pauses, in milliseconds since the epoch, if the profile cannot renew its session. */
  readonly pausesAt?: number | undefined;
  readonly background?: { readonly ProcessId: number | undefined; readonly Log: string };
}

export function registerConnect(volume: Command): void {
  defineCommand(volume).action(async (id, options) => {
    const path = await chooseSocketPath(id, options.socket);
    if (options.background) return describe(id, path, options, await startInBackground(id));
    await serve(id, path, options);
  });
}

function parseVolumeId(text: string): string {
  if (/^vol-[0-9a-f]{8,17}$/.test(text)) return text;
  throw new InvalidArgumentError(
    'It takes an id such as vol-0123456789abcdef0. See aws ec2 describe-volumes.',
  );
}

function parseAddress(text: string): NonNullable<LinkOptions['address']> {
  const url = URL.parse(`nbd://${text}`);
  if (url?.port && url.host === text) return { host: withoutBrackets(url.hostname), port: Number(url.port) };
  throw new InvalidArgumentError('It takes a host and a port, such as storage.example:10809.');
}

async function serve(id: string, path: string, options: Options): Promise<void> {
  const stop = new AbortController();
  const profile = await loadProfile(options);
  const started = { pausesAt: await findPauseTime(profile) };
  const link = await Link.open(id, profile, options);
  const watching = link.watch(stop.signal);
  const clients = new Set<Socket>();
  const server = createServer((socket) => {
    clients.add(socket.once('close', () => clients.delete(socket)));
    void relay(socket, link.redial);
  });
  try {
    await listenPrivately(server, path);
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stop.abort());
    if (process.send) process.send(started);
    else describe(id, path, options, started);
    await watching;
    if (stop.signal.aborted) return;
    if (clients.size > 0)
      throw new Failure(`${id} was detached while it was in use, or your key was revoked.`);
    printNotice(`${id} was detached, or your key was revoked.`);
  } finally {
    stop.abort();
    server.close();
    for (const socket of clients) socket.destroy();
  }
}

/**
 * Reruns the command as a detached process. Resolves once that process serves the socket, or rejects with its
 * error.
 */
async function startInBackground(id: string): Promise<Started> {
  const log = statePath(`${id}.log`);
  await createPrivateFolder(statePath());
  await using file = await open(log, 'a', 0o600);
  const { size } = await file.stat();
  const args = process.argv.slice(1).filter((each) => each !== '--background');
  const child = spawn(process.execPath, hardened(args), {
    detached: true,
    stdio: ['ignore', 'ignore', file.fd, 'ipc'],
  });
  const [started] = await Promise.race([once(child, 'message'), once(child, 'exit').then(() => [])]);
  if (started === undefined)
    throw new Failure(`${(await readFile(log)).subarray(size)}`.replace(/^lockholm: /, '').trim());
  child.disconnect();
  child.unref();
  return { ...started, background: { ProcessId: child.pid, Log: log } };
}

function describe(id: string, path: string, { json }: Options, { pausesAt, background }: Started): void {
  const uri = `nbd+unix:///?socket=${path.split('/').map(encodeURIComponent).join('/')}`;
  const PausesAt = pausesAt && isoTime(pausesAt);
  if (json) printJson({ VolumeId: id, Socket: path, Uri: uri, ...background, PausesAt });
  else print(instructions(id, uri, background?.Log));
  if (pausesAt) printNotice(`${id} ${pauseText(pausesAt)}`);
}

function instructions(id: string, uri: string, log: string | undefined): string {
  const quoted = quoteForShell(uri);
  const file = `${id}/disk`;
  return `${id} is served at ${uri}
${log ? `This ends when the volume is detached. Messages go to ${log}` : 'Keep this command running while you use the volume.'}

To mount it, as root (run mkfs only on a new volume):
  mkdir ${id}
  nbdfuse ${file} ${quoted} &
  until [ -e ${file} ]; do sleep 1; done
  mkfs.ext4 ${file}
  mount -o loop ${file} /mnt

To give it to a virtual machine, add this to the options of qemu:
  -drive ${quoteForShell(`file=${uri},format=raw,if=virtio,discard=unmap`)}

To copy it to a file:
  nbdcopy ${quoted} ${id}.img`;
}
