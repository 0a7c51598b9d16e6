/**
 * Runs a volume host inside the current process, so that a command can work on the volumes of a stopped
 * server.
 */

import { makePair } from '@lockholm/base/processes/socket-pair';
import { createLog, errorOrigin } from '@lockholm/base/wire/process-log';
import { VolumeClient } from './client.ts';
import { openVolumeHost, type VolumeHost } from './host.ts';

export interface LocalVolumes extends AsyncDisposable, Pick<VolumeHost, 'writeStored'> {
  readonly client: VolumeClient;
}

/**
 * Opens the volumes of a data folder, and returns a connected client. Rejects with DataFolderError `locked`
 * if another host uses the folder.
 */
export async function openLocalVolumes(data: string): Promise<LocalVolumes> {
  const log = createLog('volume-host');
  const onFatal = (error: unknown): void => log('sync-failed', errorOrigin(error));
  const host = await openVolumeHost({ data, listen: { host: '127.0.0.1', port: 0 }, log, onFatal });
  const [hostEnd, clientEnd] = await makePair();
  const client = new VolumeClient(() => undefined);
  host.serve(hostEnd);
  client.attach(clientEnd);
  await client.call('status', {});
  return {
    client,
    writeStored: host.writeStored,
    async [Symbol.asyncDispose]() {
      client.close();
      await host[Symbol.asyncDispose]();
    },
  };
}
