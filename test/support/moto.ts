/** moto's server on a free port. The test file must require the program `moto`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { programEnvironment } from './environment.ts';
import { reservePorts } from './free-address.ts';
import { inVenv } from './programs.ts';

/** Resolves when the server listens. Rejects with its output if it ends before. */
export async function startMoto(): Promise<{ readonly endpoint: string; stop(): Promise<void> }> {
  const port = String(await reservePorts());
  const moto = spawn(inVenv('moto', 'python'), ['-m', 'moto.server', '--port', port], {
    env: { ...programEnvironment, MOTO_EC2_LOAD_DEFAULT_AMIS: 'false' },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  await new Promise<void>((resolve, reject) => {
    let log = '';
    moto.once('exit', () => reject(new Error(log)));
    moto.stderr.on('data', (chunk) => {
      log += chunk;
      if (log.includes('Running on')) resolve();
    });
  });
  return {
    endpoint: `http://127.0.0.1:${port}`,
    async stop() {
      if (moto.kill('SIGKILL')) await once(moto, 'exit');
    },
  };
}
