/** A server that `lockholm init` has set up, and clients that reach it by its host names. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import type { LookupFunction } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { type Credentials, readCredentials } from '../system/clients/environment.ts';
import { lockholm, type Outcome } from './command-line.ts';
import { lockholmMain, programEnvironment } from './environment.ts';
import { singleDiskFlags } from './single-disk.ts';

export interface ProductionServer {
  /** The settings file, the data folder, and the file with the first account's root access key. */
  readonly config: string;
  readonly data: string;
  readonly credentialsFile: string;
  readonly credentials: Credentials;
  /** The server's own certificate authority, in PEM. */
  readonly ca: string;
  /** What `init` printed. */
  readonly summary: string;
  /** The process ID of the supervisor. A restart changes it. */
  readonly pid: number;
  /** Runs an operator's command on this server. The words are separated by spaces. */
  run(line: string): Promise<Outcome>;
  restart(): Promise<void>;
  stop(): Promise<void>;
}

interface ProductionOptions {
  /** The main file of another release. */
  readonly program?: string;
  /** If false, the backup that `init` always sets up is removed from the settings before the start. */
  readonly hasBackup?: boolean;
}

/** Runs `init` with these flags, which MUST include `--public-url`, and starts the server. */
export async function startProductionServer(
  flags: string,
  { program = lockholmMain, hasBackup = true }: ProductionOptions = {},
): Promise<ProductionServer> {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-production-')));
  const config = join(cwd, 'server/lockholm.yaml');
  const data = join(cwd, 'server/data');
  const credentialsFile = join(cwd, 'safe/credentials');
  const command = (line: string) => lockholm(line.split(' '), { cwd, env: { HOME: cwd }, program });
  const run = (line: string) => command(`${line} --config ${config}`);
  const succeeds = async (running: Promise<Outcome>) => {
    const { code, stdout, stderr } = await running;
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  const summary = await succeeds(
    command(
      `init --folder server --backup backup --recovery-folder safe --jurisdiction DE --provider nobody ` +
        `--admin-listen 127.0.0.1:0 --console-listen off ${[...(await singleDiskFlags(program)), flags].join(' ')}`,
    ),
  );
  if (!hasBackup) writeFileSync(config, readFileSync(config, 'utf8').replace(/^backup: .*\n/m, ''));
  let pid = 0;
  const start = async () => {
    const child = spawn(process.execPath, [program, 'serve', '--config', config], {
      env: programEnvironment,
      stdio: 'ignore',
    });
    pid = child.pid ?? 0;
    const closed = once(child, 'close');
    const end = async () => {
      child.kill();
      await closed;
    };
    await succeeds(run('admin wait --timeout 240')).catch((error: unknown) =>
      end().then(() => Promise.reject(error)),
    );
    return end;
  };
  let end = await start();
  return {
    config,
    data,
    credentialsFile,
    credentials: readCredentials(credentialsFile),
    ca: readFileSync(authorityPath(data), 'utf8'),
    summary,
    get pid() {
      return pid;
    },
    run,
    async restart() {
      await end();
      end = await start();
    },
    async stop() {
      await end();
      rmSync(cwd, { recursive: true, force: true });
    },
  };
}

/** Stands for a wildcard in DNS: every name is this machine. */
export const toLoopback: LookupFunction = (_name, { all }, found) =>
  all ? found(null, [{ address: '127.0.0.1', family: 4 }]) : found(null, '127.0.0.1', 4);

/** Returns settings for a client of the AWS SDK. They change only name resolution and the authority. */
export const sdkSettings = (endpoint: string, ca: string, credentials: Credentials) => ({
  endpoint,
  region: 'us-east-1',
  credentials,
  requestHandler: { httpsAgent: new Agent({ ca, lookup: toLoopback, keepAlive: true }) },
});
