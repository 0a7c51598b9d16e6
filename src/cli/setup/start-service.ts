/** Starts the systemd service of a server or host, and waits until it answers on its operator socket. */
import { spawnSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { processUser } from '@lockholm/base/processes/process-user';
import { describeMachine } from '../client/key-host-client.ts';
import { OperatorFailure } from '../client/operator-client.ts';
import type { Layout } from '../installation/layout.ts';
import { Failure } from '../terminal/failure.ts';
import { printNotice, quoteForShell } from '../terminal/output.ts';
import type { Site } from './plan.ts';
import { hasSystemd } from './summary.ts';

const START_MS = 60_000;
const POLL_MS = 100;

const run = (program: string, ...words: readonly string[]) => spawnSync(program, words, { encoding: 'utf8' });

/**
 * Whether systemd is available for this installation. For example, a user's service manager is unavailable
 * after `su`.
 */
export const canStart = ({ isSystem }: Layout): boolean =>
  hasSystemd() && (isSystem || run('systemctl', '--user', 'show-environment').status === 0);

/**
 * Whether a server or host answers on the socket in this data folder. An error response counts as an answer.
 */
export const isRunning = (data: string): Promise<boolean> =>
  describeMachine(data).then(
    () => true,
    (error: unknown) => error instanceof OperatorFailure,
  );

/** Enables and starts the service. Resolves when the machine answers, and otherwise rejects with Failure. */
export async function startService({ layout, settings }: Site): Promise<void> {
  const manager = layout.isSystem ? [] : ['--user'];
  if (!layout.isSystem) enableLingering();
  const unit = layout.isSystem ? 'lockholm' : layout.unit;
  const { status, stderr } = run('systemctl', ...manager, 'enable', '--now', unit);
  if (status !== 0) throw new Failure(stderr.trim());
  for (const deadline = performance.now() + START_MS; !(await isRunning(settings.data)); await delay(POLL_MS))
    if (performance.now() > deadline)
      throw new Failure(
        `The service does not start. For the cause: ${['journalctl', ...manager].join(' ')} --unit lockholm`,
      );
}

/** Enables lingering, without which a user's services stop at logout: loginctl(1). */
function enableLingering(): void {
  const user = processUser();
  if (run('loginctl', 'show-user', user, '--property=Linger', '--value').stdout?.trim() === 'yes') return;
  if (run('loginctl', '--no-ask-password', 'enable-linger', user).status !== 0)
    printNotice(
      'The service stops when you log out, and does not start with the machine, until an administrator runs:\n' +
        `  sudo loginctl enable-linger ${quoteForShell(user)}`,
    );
}
