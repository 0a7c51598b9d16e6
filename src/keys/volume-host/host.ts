/**
 * Assembles the volume host, which stores EBS volumes and serves them over NBD. It combines the store (the
 * files of volumes and snapshots), the attachments and the NBD server, and serves requests (messages.ts) from
 * any number of API processes.
 *
 * Data keys are held only in memory, so a restart ends all attachments. An NBD client must authenticate with
 * a pre-shared key that is neither revoked nor suspended, and can open only that key's volume.
 */

import type { Socket } from 'node:net';
import { lockDataFolder } from '@lockholm/base/files/data-lock';
import { DiskGauge, measureFolders } from '@lockholm/base/files/disk-gauge';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { assertDefined } from '@lockholm/base/ids';
import { isDiskFull } from '@lockholm/base/outage';
import { Link, type Route, type Routes, routesOf } from '@lockholm/base/wire/link';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { Attachments } from './attachments.ts';
import { VolumeError, volumeErrors } from './errors.ts';
import { imageHandlers } from './handlers.ts';
import { BLOCK_SIZE, hostIdPath, volumeFolders, volumesPath } from './layout.ts';
import { manifestHandlers, removeManifest } from './manifests.ts';
import { toVolumeHost, type VolumeRequest } from './messages.ts';
import { type NbdAddress, NbdServer } from './nbd/server.ts';
import { realDisk } from './store/disk.ts';
import { diskIsFull } from './store/slots.ts';
import { VolumeStore } from './store/store.ts';
import { WriteOrder } from './write-order.ts';

export interface VolumeHostOptions {
  readonly data: string;
  readonly listen: NbdAddress;
  readonly log: Log;
  /** Whether the previous host process exited with an error. `status` then reports that for a while. */
  readonly followsFailure?: boolean;
  /** Called when a sync has failed. The host must then restart, because the state of the disk is unknown. */
  onFatal(error: unknown): void;
}

export interface VolumeHost extends AsyncDisposable {
  /**
   * Answers the requests of an API process until the socket closes. The caller MUST have authenticated the
   * API process.
   */
  serve(socket: Socket): void;
  /** Handles `writeStored` for a caller in this process, without copying the block through a socket. */
  writeStored(request: VolumeRequest<'writeStored'>): Promise<unknown>;
}

/**
 * How long to wait for the folder's lock. The host of a killed server can outlive that server for a moment.
 */
const LOCK_WAIT_MS = 5_000;
const MAX_PROBLEMS = 100;

/** Locks and opens the volumes of a data folder. The NBD server listens from the first attachment on. */
export async function openVolumeHost(options: VolumeHostOptions): Promise<VolumeHost> {
  const { data, listen, log, onFatal } = options;
  const folder = volumesPath(data);
  await realDisk.createFolder(folder);
  await realDisk.syncFolder(data);
  await using opened = new AsyncDisposableStack();
  opened.defer(await lockDataFolder(folder, 'lock', LOCK_WAIT_MS));
  const store = opened.adopt(await VolumeStore.open(folder, { disk: realDisk, onFatal }), (each) =>
    each.close(),
  );
  const attachments = new Attachments(store);
  const server = opened.use(new NbdServer(listen, attachments, log));
  if (options.followsFailure) server.addProblem('the volume host failed and was restarted');
  const hostId = (await readFileIfExists(hostIdPath(data)))?.trim() ?? '';
  const routes = hostRoutes(data, hostId, store, attachments, server).map(
    (route) => route && withVolumeErrors(withKeysErased(route), log),
  );
  const closing = opened.move();
  return {
    serve: (socket) => void new Link(socket, {}, volumeErrors, { routes, pauseWhenBlocked: true }),
    writeStored: async (request) =>
      assertDefined(routes[toVolumeHost.writeStored.code], 'route').handle(request),
    [Symbol.asyncDispose]: () => closing.disposeAsync(),
  };
}

function hostRoutes(
  data: string,
  hostId: string,
  store: VolumeStore,
  attachments: Attachments,
  server: NbdServer,
): Routes {
  const folder = volumesPath(data);
  const order = new WriteOrder();
  const gauge = new DiskGauge(() => measureFolders([{ id: 'data', folder: data }, ...volumeFolders(data)]));
  return routesOf(toVolumeHost, {
    ...imageHandlers(store, order),
    ...manifestHandlers(data),
    identify: () => ({ id: hostId }),
    measureDisks: async () => ({ disks: await gauge.refresh() }),
    async remove({ id }) {
      await store.remove(id);
      order.forget(id);
      for (const each of attachments.all) if (each.id === id) attachments.detach(each.attachment);
      collectKeysSoon();
      await removeManifest(data, id);
      return {};
    },
    async attach(request) {
      try {
        await server.listen();
        await attachments.attach(request);
        return server.address;
      } finally {
        for (const { psk } of request.holders) psk.fill(0);
      }
    },
    revoke({ identity }) {
      attachments.revoke(identity);
      return {};
    },
    suspend(request) {
      attachments.suspend(request);
      return {};
    },
    detach({ attachment }) {
      attachments.detach(attachment);
      collectKeysSoon();
      return {};
    },
    disconnect({ attachment: only }) {
      if (only !== undefined) attachments.close(only);
      else for (const { attachment } of attachments.all) attachments.close(attachment);
      collectKeysSoon();
      return {};
    },
    listWriters: () => ({
      written: store.writers.accounts.map((account) => ({ account, bytes: store.writers.bytesOf(account) })),
      attached: [...new Set(attachments.all.flatMap(({ image }) => image.writer ?? []))],
    }),
    updateWriter(writer) {
      store.writers.update(writer);
      return {};
    },
    status: () => ({
      ...server.address,
      ...server.counters,
      attachments: attachments.all.map(({ id, attachment, connections }) => ({
        id,
        attachment,
        connections: connections.size,
      })),
      problems: [
        ...(realDisk.hasSpace(folder, BLOCK_SIZE)
          ? []
          : [`the disk under ${folder} has no space for new blocks`]),
        ...server.problems,
        ...store.damage.slice(0, MAX_PROBLEMS),
      ],
    }),
  });
}

const KEY_FIELDS = ['key', 'sourceKey', 'targetKey'];
const COLLECT_MS = 2_000;
let collection: NodeJS.Timeout | undefined;

/**
 * Schedules a garbage collection. OpenSSL erases its copy of a key only when the KeyObject is collected,
 * which might never happen in an idle process.
 */
function collectKeysSoon(): void {
  collection ??= setTimeout(() => globalThis.gc?.(), COLLECT_MS).unref();
  collection.refresh();
}

const withKeysErased = (route: Route): Route => ({
  ...route,
  async handle(request) {
    try {
      return await route.handle(request);
    } finally {
      for (const name of KEY_FIELDS)
        if ((request as Record<string, Buffer>)[name]?.fill(0)) collectKeysSoon();
    }
  },
});

/** Reports a full disk as such, and logs unexpected errors. */
const withVolumeErrors = (route: Route, log: Log): Route => ({
  ...route,
  async handle(request) {
    try {
      return await route.handle(request);
    } catch (error) {
      if (error instanceof VolumeError && (error.code === 'full' || !isDiskFull(error))) throw error;
      if (isDiskFull(error)) throw diskIsFull();
      log('request-failed', errorOrigin(error));
      throw new VolumeError('internal', `the volume host failed (${errorOrigin(error).error})`);
    }
  },
});
