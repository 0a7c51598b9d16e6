/** Starts and stops a contender's server. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, statSync } from 'node:fs';
import { get as httpGet } from 'node:http';
import { get as httpsGet } from 'node:https';
import { type AddressInfo, createServer } from 'node:net';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Contender } from './contender.ts';
import { benchPath } from './paths.ts';

export interface Server {
  readonly contender: Contender;
  readonly port: number;
  readonly folder: string;
  readonly pid: number;
  readonly firstAnswerSeconds: number;
  /** Sends SIGTERM, then SIGKILL after ten seconds. Removes the data folder, and the log if it is large. */
  stop(): Promise<void>;
}

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 10_000;
const POLL_MS = 5;
/** Larger logs are deleted, because local-kms logs every request. */
const KEPT_LOG_BYTES = 2 ** 20;

export const freePort = async (): Promise<number> => {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  probe.close();
  await once(probe, 'close');
  return port;
};

/**
 * Creates a folder in bench/.cache. The system's temporary folder may be in memory, where syncs would cost
 * nothing.
 */
const dataFolder = (name: string): string => {
  mkdirSync(benchPath('.cache'), { recursive: true });
  return mkdtempSync(benchPath('.cache', `${name}-data-`));
};

const isReady = async ({ ca, readyPath: path }: Contender, port: number): Promise<boolean> => {
  const options = { host: '127.0.0.1', port, path, agent: false, signal: AbortSignal.timeout(1000) };
  const request = ca === undefined ? httpGet(options) : httpsGet({ ...options, ca });
  // The timeout can also end the request after its response has begun.
  request.on('error', () => undefined);
  try {
    const [answer] = await once(request, 'response');
    await answer.toArray();
    return answer.statusCode < 500;
  } catch {
    return false;
  }
};

const waitUntilReady = async (
  child: ChildProcess,
  ask: () => Promise<boolean>,
  log: string,
): Promise<void> => {
  const deadline = performance.now() + START_TIMEOUT_MS;
  while (!(await ask())) {
    const ended = child.exitCode !== null || child.signalCode !== null || child.pid === undefined;
    if (ended || performance.now() > deadline) {
      throw new Error(
        `it ${ended ? 'ended' : 'did not answer in time'}: ${readFileSync(log, 'utf8').slice(-600)}`,
      );
    }
    await sleep(POLL_MS);
  }
};

const stopChild = async (child: ChildProcess): Promise<void> => {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const gone = once(child, 'exit');
  child.kill('SIGTERM');
  const killTimer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
  await gone;
  clearTimeout(killTimer);
};

/**
 * Starts the server on a free port with an empty folder. Rejects if it exits or is not ready within a minute.
 */
export const startServer = async (contender: Contender, checkout: string): Promise<Server> => {
  const port = await freePort();
  const folder = dataFolder(contender.name);
  const log = benchPath('.cache', `${contender.name}.log`);
  const { program, args, env } = contender.command(port, folder, checkout);
  const output = openSync(log, 'w');
  const started = performance.now();
  const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', output, output] });
  closeSync(output);
  child.on('error', () => undefined); // A failed spawn is detected below by the missing process id.
  const stop = async () => {
    await stopChild(child);
    rmSync(folder, { recursive: true, force: true });
    if (statSync(log).size > KEPT_LOG_BYTES) rmSync(log);
  };
  try {
    await waitUntilReady(child, () => isReady(contender, port), log);
  } catch (error) {
    await stop();
    throw error;
  }
  const firstAnswerSeconds = (performance.now() - started) / 1000;
  return { contender, port, folder, pid: child.pid ?? 0, firstAnswerSeconds, stop };
};
