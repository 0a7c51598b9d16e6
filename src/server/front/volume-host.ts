/** A node's connection with `lockholm volume-host`: docs/decisions/volume-host.md. */
import type { Log } from '../../core/log.ts';
import type { Commits } from '../../hsm-host/last-commit.ts';
import { RemoteHost } from '../../hsm-host/remote-host.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { outsideTerm } from '../../platform/jobs/leader.ts';
import { admitHost } from '../../services/ec2/index.ts';
import type { Settings } from '../../settings/settings.ts';
import { VolumeClient } from '../../volume-host/client.ts';
import { VOLUME_HOST } from '../../volume-host/layout.ts';

/**
 * Returns undefined without `--volume-host`. The client connects only after `open`, so that a restored server never
 * uses the identity of the one that it was copied from.
 */
export function remoteVolumeHost(
  { volumeHost: address, volumeHostKey: keyFile }: Settings,
  rows: Rows,
  commits: Commits | undefined,
  log: Log,
) {
  if (address === null) return undefined;
  const identity = Promise.withResolvers<string>();
  const warn = (event: string, facts: Readonly<Record<string, unknown>>) => log.warn(event, facts);
  const remote = new RemoteHost({ kind: VOLUME_HOST, address, keyFile, warn });
  const dial = async (): Promise<void> => remote.dial(client, await identity.promise, commits);
  const client: VolumeClient = new VolumeClient(() => void outsideTerm(dial), {
    machine: address.host,
    admit: (id) => admitHost(rows, id, address.host),
    onRefused: (reason) => warn('volume-machine-refused', { reason }),
  });
  return {
    client,
    open(serverIdentity: string): void {
      identity.resolve(serverIdentity);
      client.open();
    },
  };
}
