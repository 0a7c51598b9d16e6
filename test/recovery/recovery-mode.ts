/** Starts a server that is expected to enter recovery mode, and so never logs that it serves. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { endpointOf } from '../support/server.ts';

export async function startInRecoveryMode(data: string, args: readonly string[]) {
  const child = spawn(
    process.execPath,
    [lockholmMain, 'serve', '--data', data, '--listen', '127.0.0.1:0', ...args],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...programEnvironment, LOCKHOLM_CONSOLE_LISTEN: 'off' },
    },
  );
  const exited = once(child, 'exit');
  let log = '';
  let isInRecoveryMode = true;
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  /** Resolves once the server has been recovered. */
  const endpoint = endpointOf(child);
  endpoint
    .catch(() => undefined)
    .finally(() => {
      isInRecoveryMode = false;
    });
  const stop = async () => void (child.kill('SIGTERM') && (await exited));
  const isSaying = () =>
    callOperator(data, 'GetStatus', {}).catch((error: Error) => /is in recovery mode/.test(error.message));
  await waitFor('the server is in recovery mode', async () => !isInRecoveryMode || isSaying());
  if (isInRecoveryMode) return { data, endpoint, stop, logged: () => log };
  await stop();
  throw new Error(`the server was not held:\n${log}`);
}
