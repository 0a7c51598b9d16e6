/** `lockholm serve` and other commands of this clone, as processes. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { cloneProgram, compileCacheOf } from '../../bootstrap/program.mjs';

const HEALTHY_WITHIN_MS = 60_000;
const POLL_MS = 20;

export interface Server {
  readonly data: string;
  readonly endpoint: string;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Shuts the server down gracefully. */
  stop(): Promise<void>;
}

export interface ServerOptions {
  readonly data: string;
  readonly config?: string;
  /** Whether to serve the console too, on a free port. */
  readonly hasConsole?: boolean;
  readonly env?: Readonly<Record<string, string>>;
}

/** All running child processes, so that they can be stopped whenever the tour ends. */
const running = new Map<ChildProcess, Promise<unknown>>();
let ending = false;

const LAST_LINES = 20;
const recentOutput: string[] = [];
/** Returns the most recent output of the child processes, for diagnosing a failure. */
export const lastLines = (): readonly string[] => recentOutput;

function keep(chunk: string): void {
  recentOutput.push(...chunk.split('\n').filter((line) => line !== ''));
  recentOutput.splice(0, recentOutput.length - LAST_LINES);
}

let program: Promise<string> | undefined;

async function start(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<ChildProcess> {
  program ??= cloneProgram();
  const main = await program;
  if (ending) throw new Error('the tour is ending');
  const child = spawn(process.execPath, [main, ...args], {
    // The child must not inherit the caller's settings or credentials.
    env: { PATH: process.env.PATH ?? '', NODE_COMPILE_CACHE: compileCacheOf(main), ...env },
    // The channel closes when the tour is killed, and the server then stops too.
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', keep);
  running.set(
    child,
    once(child, 'close').finally(() => running.delete(child)),
  );
  return child;
}

async function stop(child: ChildProcess): Promise<void> {
  const closed = running.get(child);
  child.kill('SIGTERM');
  await closed;
}

/** Stops all child processes and prevents new ones from starting. */
export async function stopAll(): Promise<void> {
  ending = true;
  await Promise.all([...running.keys()].map(stop));
}

/** Starts a server on a free port and waits until it is healthy. Rejects if it fails to start. */
export async function serve({ data, config, hasConsole, env = {} }: ServerOptions): Promise<Server> {
  const child = await start(
    [
      'serve',
      '--data',
      data,
      '--listen',
      '127.0.0.1:0',
      ...(config ? ['--config', config] : []),
      ...(hasConsole ? ['--console-listen', '127.0.0.1:0'] : []),
    ],
    env,
  );
  try {
    const endpoint = await awaitOutput(child, / serves (https?:\/\/\S+) /);
    await healthy(endpoint, child);
    return { data, endpoint, credentials: await credentialsIn(data), stop: () => stop(child) };
  } catch (error) {
    await stop(child);
    throw error;
  }
}

/** Starts a server, returns whether it waits to be unsealed, and stops it. */
export async function staysSealed(data: string): Promise<boolean> {
  const child = await start(['serve', '--data', data, '--listen', '127.0.0.1:0']);
  const deadline = Date.now() + HEALTHY_WITHIN_MS;
  try {
    while (child.exitCode === null && Date.now() < deadline) {
      const state = await callOperator(data, 'DescribeSeal', {}).catch(() => undefined);
      if (state !== undefined) return state.Sealed;
      await wait(POLL_MS);
    }
    throw new Error(`the server on ${data} did not answer`);
  } finally {
    await stop(child);
  }
}

/** Starts an HSM host, and returns its address. */
export const startHsmHost = async (data: string): Promise<string> =>
  awaitOutput(
    await start(['serve', '--as', 'hsm-host', '--data', data, '--listen', 'localhost:0']),
    / keeps HSMs at (\S+) /,
  );

/** Returns a port of this machine that is free at the moment. */
export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** Resolves with the first group of the pattern, once the child's standard output matches it. */
function awaitOutput(child: ChildProcess, pattern: RegExp): Promise<string> {
  let output = '';
  return new Promise((resolve, reject) => {
    child.stderr?.on('data', (chunk) => {
      output += chunk;
    });
    child.stdout?.on('data', (chunk) => {
      output += chunk;
      const [, found] = pattern.exec(output) ?? [];
      if (found !== undefined) resolve(found);
    });
    child.once('error', reject);
    child.once('exit', (code) => reject(new Error(`the server ended with ${code}:\n${output}`)));
  });
}

async function healthy(endpoint: string, child: ChildProcess): Promise<void> {
  const deadline = Date.now() + HEALTHY_WITHIN_MS;
  while (child.exitCode === null && Date.now() < deadline) {
    const response = await fetch(`${endpoint}/healthz`).catch(() => undefined);
    await response?.body?.cancel();
    if (response?.status === 200) return;
    await wait(POLL_MS);
  }
  throw new Error(`the server at ${endpoint} did not become healthy`);
}

/** Reads the `credentials` file, which is available to anyone who has the data folder. */
async function credentialsIn(data: string): Promise<Server['credentials']> {
  const text = await readFile(join(data, 'credentials'), 'utf8');
  const value = (name: string) => new RegExp(`^${name}\\s*=\\s*(\\S+)`, 'm').exec(text)?.[1] ?? '';
  return { accessKeyId: value('aws_access_key_id'), secretAccessKey: value('aws_secret_access_key') };
}

/** Runs `lockholm <args>` and returns its standard output. Rejects with its standard error if it fails. */
export async function lockholm(...args: readonly string[]): Promise<string> {
  const child = await start(args);
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream]?.on('data', (chunk: string) => {
      output[stream] += chunk;
    });
  const [code] = (await once(child, 'close')) as [number | null];
  if (code !== 0) throw new Error(`lockholm ${args.join(' ')} ended with ${code}:\n${output.stderr}`);
  return output.stdout;
}
