/** The heartbeat of a tenant's HSM host: docs/operations/heartbeat.md. */
import type { HsmMachine } from '@lockholm/base/aws/shapes/lockholm';
import { proxiesIn, withCommandProxies } from '@lockholm/base/net/proxy';
import { createLog } from '@lockholm/base/wire/process-log';
import { Heartbeat, type HeartbeatProblem } from '@lockholm/operator/monitoring/heartbeat';
import type { Settings } from '@lockholm/settings/settings';
import { describeOwnMachine, openHostClient } from './host-credential.ts';

const log = createLog('hsm-machine');

/** Each beat asks the server for the host's state, which adds an event to the account's audit log. */
const EVERY_MINUTES = 5;

/** Starts the heartbeat, if the host has a URL. Returns a function that stops it. */
export function startHostHeartbeat(settings: Settings): () => void {
  const { heartbeatUrlFile: file, data } = settings;
  if (file === null) return () => undefined;
  return new Heartbeat({
    file,
    everyMinutes: EVERY_MINUTES,
    proxies: proxiesIn(withCommandProxies(settings)),
    onUndelivered: (problem) => log('heartbeat-not-delivered', { problem }),
    inspect: async () => findHostProblems(await describeHost(data).catch(() => undefined)),
  }).start();
}

async function describeHost(data: string): Promise<HsmMachine | undefined> {
  const client = await openHostClient(data);
  return client && describeOwnMachine(client);
}

/**
 * Returns the critical problems in the server's description of a host. `machine` is undefined if the server
 * did not answer, or refused the host's credential.
 */
export function findHostProblems(
  machine: Pick<HsmMachine, 'Connected' | 'Clusters'> | undefined,
): readonly HeartbeatProblem[] {
  if (!machine?.Connected) return [critical('ServerNotConnected', 5)];
  return (machine.Clusters ?? []).flatMap(({ HsmProblem, SecretsProblem }) => [
    ...(HsmProblem?.IsReverted ? [critical('HsmReverted', 0)] : []),
    ...(HsmProblem?.IsOutage ? [critical('KeyStoreUnavailable', 5)] : []),
    ...(SecretsProblem === undefined ? [] : [critical('HsmSecretsNotCopied', 60)]),
  ]);
}

const critical = (kind: string, minutes: number): HeartbeatProblem => ({
  kind,
  minutes,
  level: 'critical',
  isNotice: false,
});
