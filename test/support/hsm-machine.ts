/** An HSM host in its own process: the machine of a server's HSMs. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { openDataFolder } from '../../src/base/files/data-folder.ts';
import { type BackupTarget, writeBackupTarget } from '../../src/keys/hsm-host/backup-target.ts';
import { lockholmMain, programEnvironment } from './environment.ts';
import { reservePorts } from './free-address.ts';
import { machinesFlag } from './machines-setting.ts';

export interface HsmMachine {
  /** HOST:PORT */
  readonly address: string;
  readonly keyFile: string;
  /** The first of the ports for its HSMs. */
  readonly hsmPort: number;
  readonly pid: number;
  /** The log and output until now. */
  output(): string;
  /** Sends SIGTERM. Resolves with the exit code. */
  stop(): Promise<number | null>;
  kill(): Promise<void>;
}

export interface HsmMachineOptions {
  /** Makes it a tenant's host, which adds itself to the account of this profile. */
  readonly profile?: string;
  /** The choice that `lockholm init` would store in the data folder. */
  readonly backupTarget?: BackupTarget;
  /** Further flags of `lockholm serve`. */
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The main file of another release. */
  readonly program?: string;
}

/** `data` may be the folder of an earlier process. */
export async function startHsmMachine(
  data: string,
  listen = 'localhost:0',
  { profile, backupTarget, args = [], env = {}, program }: HsmMachineOptions = {},
): Promise<HsmMachine> {
  if (backupTarget !== undefined) await writeBackupTarget((await openDataFolder(data)).path, backupTarget);
  const kind =
    profile === undefined
      ? ['--as', 'hsm-host']
      : ['--as', 'tenant-hsm-host', '--machines', JSON.stringify([{ kind: 'server', profile }])];
  return spawnHsmMachine(['serve', ...kind, '--data', data, '--listen', listen, ...args], data, env, program);
}

/**
 * Replaces a tenant's lost host: runs `lockholm init` with `flags`, which include `--restore`, then starts
 * the host as its service would, and runs `init` again. `restored` is the output of that second run.
 */
export async function restoreHsmMachine(
  data: string,
  listen: string,
  flags: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<HsmMachine & { readonly restored: string }> {
  const folder = `${data}-settings`;
  const places = ['--folder', folder, '--data', data, '--seal', join(data, 'seal'), '--listen', listen];
  async function init(): Promise<string> {
    const words = [lockholmMain, 'init', '--as', 'tenant-hsm-host', ...places, ...flags];
    const options = { env: { ...programEnvironment, ...env } };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, words, options);
    return stdout + stderr;
  }
  if (!existsSync(folder)) await init();
  const machine = await spawnHsmMachine(['serve', '--config', join(folder, 'lockholm.yaml')], data, env);
  try {
    return { ...machine, restored: await init() };
  } catch (error) {
    await machine.kill();
    throw error;
  }
}

/** Runs `lockholm` with words that start an HSM host on the folder `data`. */
export async function spawnHsmMachine(
  words: readonly string[],
  data: string,
  env: Readonly<Record<string, string>>,
  program = lockholmMain,
): Promise<HsmMachine> {
  const child = spawn(process.execPath, [program, ...words], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...programEnvironment, ...env },
  });
  const exited = once(child, 'exit');
  let output = '';
  const address = await new Promise<string>((resolve, reject) => {
    const hear = (chunk: Buffer): void => {
      output += chunk;
      const [, found] = / keeps HSMs at (\S+) /.exec(output) ?? [];
      if (found !== undefined) resolve(found);
    };
    child.stdout.on('data', hear);
    child.stderr.on('data', hear);
    child.once('exit', (code) => reject(new Error(`it ended with ${code}:\n${output}`)));
  });
  return {
    address,
    keyFile: join(data, 'hsm-host-key'),
    hsmPort: await reservePorts(),
    pid: child.pid ?? 0,
    output: () => output,
    async stop() {
      child.kill('SIGTERM');
      await exited;
      return child.exitCode;
    },
    async kill() {
      child.kill('SIGKILL');
      await exited;
    },
  };
}

/** Flags of `lockholm serve` that use the HSMs there. */
export const withHsmsAt = ({ address, keyFile, hsmPort }: HsmMachine): readonly string[] => [
  ...machinesFlag({ kind: 'hsm-host', address, key: keyFile, exclusive: true }),
  ...['--hsm-port', String(hsmPort)],
];
