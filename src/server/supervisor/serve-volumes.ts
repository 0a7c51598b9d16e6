/**
 * Runs a volume host, which keeps the volumes and snapshots of a high-availability cluster
 * (docs/deployment/hosts.md).
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { lastCommitPath } from '@lockholm/base/files/data-files';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { lockholmVersion } from '@lockholm/base/files/version';
import { defaultBackoff } from '@lockholm/base/processes/backoff';
import { createLog } from '@lockholm/base/wire/process-log';
import { ensureHostKey } from '@lockholm/keys/hosts/enrollment';
import { LastCommit } from '@lockholm/keys/hosts/last-commit';
import { readPresharedKey } from '@lockholm/keys/hosts/preshared-key';
import { ServerListener } from '@lockholm/keys/hosts/server-listener';
import { VolumeProcess } from '@lockholm/keys/volume-host/host-process';
import { hostIdPath, VOLUME_HOST, volumesPath } from '@lockholm/keys/volume-host/layout';
import type { Settings } from '@lockholm/settings/settings';
import { volumeAddress } from '@lockholm/settings/volumes';
import { explainListenError, hostAndPort } from '../startup/endpoint.ts';
import { apiProcessPlan, isSandboxed, volumeHostPlan } from './api-process-sandbox.ts';
import { claimFolder } from './claim-folder.ts';
import { ensureMachineId, requireVolumeHostId, volumeOwnerPath } from './machine-id.ts';
import { machineState, onStopRequest, serveMachineSocket } from './machine-socket.ts';

const log = createLog('volume-machine');

/** Prepares and locks the data folder, then listens for nodes. */
export async function serveVolumes(settings: Settings): Promise<ServedVolumes> {
  const { data, unlock } = await claimFolder(settings.data, VOLUME_HOST);
  await mkdir(volumesPath(data), { recursive: true, mode: 0o700 });
  requireVolumeHostId(data);
  await ensureMachineId(hostIdPath(data));
  const keyFile = join(data, 'volume-host-key');
  await ensureHostKey(keyFile, VOLUME_HOST, data);

  const { promise: stopped, resolve } = Promise.withResolvers<string | undefined>();
  const host: VolumeProcess = new VolumeProcess({
    data,
    listen: volumeAddress(settings),
    sandbox: () =>
      isSandboxed(settings) ? volumeHostPlan(apiProcessPlan({ ...settings, data })) : undefined,
    onPair: (pair) => listener.join(pair),
    log,
    backoff: defaultBackoff,
  });
  // The host stores which server owns it across restarts. A restored copy of that server's database would
  // otherwise remove volumes that are in use.
  const ownerFile = volumeOwnerPath(data);
  const owner = (await readFileIfExists(ownerFile))?.trim();
  let recorded = owner === undefined ? undefined : Promise.resolve();
  const listener = new ServerListener({
    kind: VOLUME_HOST,
    key: await readPresharedKey(keyFile, VOLUME_HOST),
    owner,
    allow: settings.servers.allow,
    codesIn: data,
    lastCommit: new LastCommit(lastCommitPath(data)),
    log,
    requestPair(server) {
      recorded ??= replaceFileDurably(ownerFile, `${server}\n`, 0o600);
      recorded.then(
        () => host.requestPair(),
        (error: unknown) => resolve(`${ownerFile} cannot be written: ${messageOf(error)}`),
      );
    },
  });
  const port = await explainListenError(settings.listen, listener.listen(settings.listen));
  const address = hostAndPort({ ...settings.listen, port });
  const closeSocket = await serveMachineSocket(data, () => machineState(address, listener.connections));
  onStopRequest(() => resolve(undefined));
  return {
    version: lockholmVersion(),
    address,
    data,
    keyFile,
    stopped: stopped.finally(async () => {
      listener.close();
      await Promise.all([closeSocket(), host.stop()]);
      unlock();
    }),
  };
}

export interface ServedVolumes {
  readonly version: string;
  /** The address at which the host listens for nodes. */
  readonly address: string;
  /** The absolute path of the data folder. `keyFile`, the pre-shared key, is an absolute path too. */
  readonly data: string;
  readonly keyFile: string;
  /** Resolves when all processes have stopped, with the reason if that was an error. */
  readonly stopped: Promise<string | undefined>;
}
