/**
 * `lockholm admin heartbeat`: reports the result of the weekly check or of an off-site pull. systemd runs it
 * after the job, even if the job was killed, and sets SERVICE_RESULT: systemd.exec(5).
 *
 * The URL comes from a file of variables that only systemd needs to read. The API process runs as the same
 * user as the weekly check, and must not be able to fake the result of the check of its own audit log.
 */
import { proxiesIn, withCommandProxies } from '@lockholm/base/net/proxy';
import { retry } from '@lockholm/base/scheduling/retry';
import { HeartbeatError, sendHeartbeat, toHeartbeatUrl } from '@lockholm/operator/monitoring/heartbeat-url';
import type { Settings } from '@lockholm/settings/settings';
import type { Command } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { type Flags, givenFlags } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print } from '../../terminal/output.ts';

/** The next call is a day or a week away, so one lost packet must not cause an alarm. */
const ATTEMPTS = 3;
const PAUSE_MS = 2_000;
const STATUS_MS = 20_000;

/** Registers `lockholm admin heartbeat`. */
export function registerHeartbeat(admin: Command, settingsFor: (flags: Flags) => Settings): void {
  admin
    .command('heartbeat')
    .summary('Report the result of the weekly check or of an off-site pull')
    .description(
      'Report the result of a systemd service to the URL in the variable HEARTBEAT_URL, if that is set. The units of the weekly check and of the off-site pull run this command.',
    )
    .option('--config <file>', 'the server’s configuration file, for its proxies (LOCKHOLM_CONFIG)')
    .action(async (_, self) => {
      const { HEARTBEAT_URL: url, SERVICE_RESULT: result } = process.env;
      if (!url) return print('HEARTBEAT_URL is not set, so the result is reported to nobody.');
      if (!result)
        throw new Failure('SERVICE_RESULT is not set. Run this command as ExecStopPost.', EXIT_USAGE);
      const settings = settingsFor(givenFlags(self));
      if (await isUnpromoted(settings)) return print('This server is not promoted, so it reports nothing.');
      await report(url, result === 'success' ? [] : ['ServiceFailed'], settings).catch((error: unknown) => {
        if (!(error instanceof HeartbeatError)) throw error;
        throw new Failure(`The result was not reported: ${error.message}.`);
      });
      print('The result was reported.');
    });
}

/** Whether a restored server runs here that is not promoted, and so may be a rehearsal. */
const isUnpromoted = ({ data }: Settings): Promise<boolean> =>
  callOperator(data, 'GetStatus', {}, STATUS_MS).then(
    ({ Backup }) => Backup.Drill,
    () => false,
  );

async function report(text: string, kinds: readonly string[], settings: Settings): Promise<void> {
  const url = toHeartbeatUrl(text);
  const proxies = proxiesIn(withCommandProxies(settings));
  await retry(() => sendHeartbeat(url, kinds, proxies), {
    isTransient: () => true,
    attempts: ATTEMPTS,
    pauseMs: PAUSE_MS,
  });
}
