/** The front's clients for the hosts of HSMs. */
import { hostname } from 'node:os';
import type { Log } from '../../core/log.ts';
import { HostClient } from '../../hsm-host/client.ts';
import { HsmHosts } from '../../hsm-host/hosts.ts';
import { serverIdentity } from '../../hsm-host/preshared-key.ts';
import { RemoteHost } from '../../hsm-host/remote-host.ts';
import { ensureIdentity } from '../../log/identity.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { type HsmHostSetting, remoteHsmHosts } from '../../settings/hsm-hosts.ts';
import type { Settings } from '../../settings/settings.ts';

/** `requestLocal` asks the supervisor for a socket to the host on this machine. */
export function createHsmHosts(settings: Settings, requestLocal: () => void, log: Log): HsmHosts {
  // A node of several keeps nothing on its disk.
  const local =
    settings.hsmHost === null && settings.store === null
      ? [new HostClient({ requestPair: requestLocal })]
      : [];
  return new HsmHosts([...local, ...remoteHsmHosts(settings).map((host) => remoteClient(host, log))]);
}

function remoteClient({ address, peerAddress, key, zones, account }: HsmHostSetting, log: Log): HostClient {
  const remote = new RemoteHost({
    address,
    peerAddress,
    keyFile: key,
    warn: (event, facts) => log.warn(event, facts),
  });
  const client: HostClient = new HostClient({
    machine: address.host,
    zones,
    account,
    requestPair: (identity, commits) => remote.dial(client, identity, commits),
    route: (hsmId, from) => remote.route(hsmId, from),
  });
  return client;
}

/** Returns the identity by which hosts tell this server from others, and from a restored copy of it. */
export async function identityForHosts({ data, store }: Settings, rows: Rows): Promise<string> {
  if (store === null) return serverIdentity(`${hostname()}\0${data}`);
  const { server, log } = await ensureIdentity(rows);
  return serverIdentity(`${server}\0${log}`);
}
