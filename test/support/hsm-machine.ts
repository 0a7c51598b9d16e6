/** `lockholm hsm host` in its own process: the machine of a server's HSMs. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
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

/** `data` may be the folder of an earlier process, and `program` the main file of another release. */
export function startHsmMachine(
  data: string,
  listen = 'localhost:0',
  args: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
  program = lockholmMain,
): Promise<HsmMachine> {
  return spawnHsmMachine(['hsm', 'host', '--data', data, '--listen', listen, ...args], data, env, program);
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
