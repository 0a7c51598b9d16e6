/**
 * Recovery mode, which the API process enters if its data was rolled back to an earlier state. The process
 * then serves no client and writes nothing. It only reports the reason to health probes and operator
 * commands, until `lockholm recover` resolves the problem.
 */

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { RolledBackError } from '@lockholm/backup/errors';
import { isReplacing } from '@lockholm/backup/inspect';
import { pendingRestorePath } from '@lockholm/base/files/data-files';
import type { Log } from '@lockholm/base/log';
import { quoteForShell } from '@lockholm/base/text/printable';
import { placeOperatorSocket } from '@lockholm/operator/socket';
import { RECOVERY_MODE_ERROR, type RecoveryMode } from '@lockholm/recovery/recovery-mode';
import type { Settings } from '@lockholm/settings/settings';
import { answerProbes, httpServer } from '../startup/probes.ts';

const POLL_MS = 250;

/**
 * Returns a reporter for recovery mode. Until it is disposed of, it answers probes and commands with the
 * reason that was last passed to `show`.
 */
export function recoveryModeApiProcess({ data, adminListen }: Settings, log: Log) {
  const closing = new AsyncDisposableStack();
  let current: RecoveryMode | undefined;
  const message = () =>
    `The server is in recovery mode. ${current?.reason} Run: lockholm recover --data ${quoteForShell(data)}`;
  return {
    get isShown(): boolean {
      return current !== undefined;
    },
    forgetFailure(): void {
      current &&= { ...current, failure: undefined };
    },
    async show(recoveryMode: RecoveryMode): Promise<void> {
      const before = current;
      current = recoveryMode;
      if (recoveryMode.reason !== before?.reason)
        log.error('the server is in recovery mode', { reason: message() });
      if (before !== undefined) return;
      // Probes are not authenticated, so they get no details.
      if (adminListen !== null)
        closing.defer(await answerProbes(adminListen, 'RecoveryMode', 'run lockholm recover'));
      const operator = closing.adopt(
        httpServer(() => [503, { code: RECOVERY_MODE_ERROR, message: message(), recoveryMode: current }]),
        (server) => void server.close().closeAllConnections(),
      );
      closing.defer(await placeOperatorSocket(data, (path) => once(operator.listen({ path }), 'listening')));
    },
    [Symbol.asyncDispose]: () => closing.disposeAsync(),
  };
}

/**
 * Keeps a single server whose data is older than its backup repository in recovery mode. Resolves when
 * `lockholm recover` has prepared the replacement data, or has decided to keep the present data.
 */
export async function enterRecoveryMode(error: RolledBackError, settings: Settings, log: Log): Promise<void> {
  await using standIn = recoveryModeApiProcess(settings, log);
  // The recovery point to which `lockholm recover` can roll the server forward.
  const forward = { repository: settings.backup ?? '', point: error.newestPoint.hash };
  await standIn.show({ reason: error.message, isNode: false, forward, hasBucket: settings.objects !== null });
  while (!isReplacing(settings.data) && !existsSync(pendingRestorePath(settings.data))) await delay(POLL_MS);
}
