import { proxiesIn } from '@lockholm/base/net/proxy';
import { Heartbeat } from '@lockholm/operator/monitoring/heartbeat';
import type { Monitor } from '@lockholm/operator/monitoring/monitor';
import type { ServingApiProcess } from './stages.ts';

interface HeartbeatSource extends Pick<ServingApiProcess, 'settings' | 'log'> {
  readonly suspension: Pick<ServingApiProcess['suspension'], 'serverAllows'>;
  readonly freshRows: Pick<ServingApiProcess['freshRows'], 'mode'>;
}

/** Returns this node's heartbeat, which is not started yet, or undefined if the node has no URL. */
export function createHeartbeat(
  { settings, log, suspension, freshRows }: HeartbeatSource,
  monitor: Pick<Monitor, 'inspect'>,
): Heartbeat | undefined {
  const { heartbeatUrlFile: file } = settings;
  if (file === null) return undefined;
  // A server that is not promoted, or is in recovery mode, may be a copy with the URL of a live server. Its
  // success would hide that server's silence, and its failure would be a false alarm.
  const mayBeCopy = () => !suspension.serverAllows('production') || freshRows.mode === 'recovery';
  return new Heartbeat({
    file,
    everyMinutes: 1,
    proxies: proxiesIn(settings),
    onUndelivered: (problem) => log.warn('the heartbeat was not delivered', { problem }),
    inspect: async () => (mayBeCopy() ? undefined : monitor.inspect()),
  });
}
