/**
 * Runs Lockholm commands and temporary servers as child processes of `lockholm init`. By default they run as
 * the service will: as the service's user, and without `LOCKHOLM_*` variables.
 */

import { type StdioOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isLoopback } from '@lockholm/base/net/loopback';
import { hardened } from '@lockholm/base/processes/hardening';
import { programFile } from '@lockholm/base/program-file';
import { isAnyAddress } from '@lockholm/operator/tls/server-names';
import { hostAndPort } from '@lockholm/server/startup/endpoint';
import { EXIT_INCOMPLETE, Failure } from '../terminal/failure.ts';
import type { Site } from './plan.ts';
import { findServiceUser } from './service.ts';

const MAIN = programFile('main');
/** How long a temporary server may take to become ready. */
const START_MS = 120_000;
const LOOPBACK = '--listen=127.0.0.1:0';
/** The flags of a temporary server. Clients must not reach it yet, and the real ports may be in use. */
const PRIVATE = ['--admin-listen=', '--console-listen=off', '--nodes=1'];

const mayBeOwnAddress = (host: string): boolean =>
  isIP(host) === 0 ||
  isLoopback(host) ||
  Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === host));

function launch(words: readonly string[], user: ReturnType<typeof findServiceUser>) {
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('LOCKHOLM_')),
  );
  // A server stops when this channel closes, so an interrupted run leaves none behind.
  const stdio: StdioOptions = ['ignore', 'pipe', 'pipe', 'ipc'];
  const args = [MAIN, ...words];
  const child = spawn(process.execPath, hardened(args), { ...user, env, stdio, cwd: '/' });
  let log = '';
  child.stderr?.setEncoding('utf8').on('data', (chunk) => {
    log = `${log}${chunk}`.slice(-4000);
  });
  child.stdout?.resume();
  const lastLines = () => log.trim().split('\n').slice(-5).join('\n');
  const failure = () => new Failure(`lockholm ${words[0]} failed:\n${lastLines()}`);
  return { child, failure, succeeded: once(child, 'close').then(([code]) => code === 0) };
}

/** Runs a `lockholm` command as the service's user. Rejects with the end of its error output. */
export const runAsService = (site: Site, ...words: readonly string[]): Promise<void> =>
  runCommand(site, words, findServiceUser(site));

/**
 * Runs `serve --check` as the service's user, and rejects if the server could not start. A tenant's key store
 * on an unlisted host does not stop a setup.
 */
export async function checkAsService(site: Site): Promise<void> {
  const words = ['serve', '--check', '--config', site.layout.settings];
  const { child, failure, succeeded } = launch(words, findServiceUser(site));
  if (!(await succeeded) && child.exitCode !== EXIT_INCOMPLETE) throw failure();
}

/**
 * Like `runAsService`, but runs as the current user, who can read the recovery folder with the copy of the
 * seal.
 */
export const runAsOperator = (site: Site, ...words: readonly string[]): Promise<void> =>
  runCommand(site, words, undefined);

async function runCommand(
  site: Site,
  words: readonly string[],
  user: ReturnType<typeof findServiceUser>,
): Promise<void> {
  const { failure, succeeded } = launch([...words, '--config', site.layout.settings], user);
  if (!(await succeeded)) throw failure();
}

/**
 * Starts a server, or a key, HSM or volume host, on temporary ports, runs `work`, and stops it. A server
 * completes its backup before it exits.
 */
export function whileServing<T>(site: Site, work: () => Promise<T>): Promise<T> {
  const { as, xksListen, tls, listen } = site.settings;
  // This start may create the CA, whose names are final. They must include the address that `listen` names.
  // A machine that replaces a lost one may not have that address yet.
  const needsOwnAddress = tls === 'auto' && !isAnyAddress(listen.host) && mayBeOwnAddress(listen.host);
  const address = needsOwnAddress ? `--listen=${hostAndPort({ ...listen, port: 0 })}` : LOOPBACK;
  const ports =
    as === 'server'
      ? [address, ...PRIVATE, ...(xksListen === null ? [] : ['--xks-listen=127.0.0.1:0'])]
      : [LOOPBACK, '--volume-listen=127.0.0.1:0'];
  return whileRunning(site, ['serve', ...ports, '--config', site.layout.settings], work);
}

/**
 * Starts `lockholm` with these arguments, runs `work` once the process is ready, and stops the process.
 * Rejects if either fails.
 */
export async function whileRunning<T>(
  site: Site,
  words: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  const { child, failure, succeeded } = launch(words, findServiceUser(site));
  const ready = Promise.withResolvers<boolean>();
  // The server logs to standard error, and prints nothing else before it is ready.
  child.stdout?.once('data', () => ready.resolve(true));
  const timer = setTimeout(() => ready.resolve(false), START_MS);
  let result: T;
  try {
    if (!(await Promise.race([ready.promise, succeeded.then(() => false)]))) throw failure();
    result = await work();
  } finally {
    clearTimeout(timer);
    child.kill('SIGTERM');
    await succeeded;
  }
  if (!(await succeeded)) throw failure();
  return result;
}
