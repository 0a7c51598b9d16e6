/** A real key host, as a process of its own on loopback. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lockholmMain, programEnvironment } from './environment.ts';
import { machinesFlag } from './machines-setting.ts';

export interface TestKeyHost {
  /** `host:port`. */
  readonly address: string;
  readonly data: string;
  /** The pre-shared key in the data folder, and the copy that `serverArgs` names. */
  readonly keyFile: string;
  readonly keyCopy: string;
  /** The flags of a server that uses it. */
  readonly serverArgs: readonly string[];
  readonly pid: number;
  /** Returns its log so far. */
  logged(): string;
  /** SIGKILL. The data folder and the copy of the key stay until `stop`. */
  kill(): Promise<void>;
  /** SIGTERM; resolves with the exit code. Removes the data folder unless it was given. */
  stop(): Promise<number | null>;
}

export interface KeyHostOptions {
  /** A folder that an earlier key host left; it is not removed. */
  readonly data?: string;
  readonly listen?: string;
  /** The main file of another build. */
  readonly main?: string;
  readonly args?: readonly string[];
}

export async function startKeyHost(options: KeyHostOptions = {}): Promise<TestKeyHost> {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-key-host-'));
  const { data = join(folder, 'data'), listen = '127.0.0.1:0', args = [], main = lockholmMain } = options;
  const words = ['serve', '--as', 'key-host', '--data', data, '--listen', listen, ...args];
  const child = spawn(process.execPath, [main, ...words], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: programEnvironment,
  });
  const exited = once(child, 'close');
  const started = Promise.withResolvers<string>();
  let log = '';
  let output = '';
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  child.stdout.on('data', (chunk) => {
    output += chunk;
    const [, address] = / keeps keys at (\S+) /.exec(output) ?? [];
    if (address !== undefined) started.resolve(address);
  });
  void exited.then(([code]) => started.reject(new Error(`the key host ended with ${code}:\n${log}`)));
  const end = async (signal: NodeJS.Signals): Promise<void> => {
    child.kill(signal);
    await exited;
  };
  const stop = async (): Promise<number | null> => {
    await end('SIGTERM');
    rmSync(folder, { recursive: true, force: true });
    return child.exitCode;
  };
  const address = await started.promise.catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  const keyFile = join(data, 'key-host-key');
  const keyCopy = join(folder, 'key-host-key');
  copyFileSync(keyFile, keyCopy);
  return {
    address,
    data,
    keyFile,
    keyCopy,
    serverArgs: machinesFlag({ kind: 'key-host', address, key: keyCopy }),
    pid: child.pid ?? 0,
    logged: () => log,
    kill: () => end('SIGKILL'),
    stop,
  };
}
