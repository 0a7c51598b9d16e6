/**
 * Implements `--nodes`, which runs several nodes in one `lockholm serve`. Each has its own supervisor, API
 * process and engines. They share one seal, and the kernel spreads connections over them (SO_REUSEPORT).
 */
import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { openDataFolder } from '@lockholm/base/files/data-folder';
import { createLog } from '@lockholm/base/wire/process-log';
import { CONSOLE_ADDRESS } from '@lockholm/settings/console';
import type { ListenAddress, Settings } from '@lockholm/settings/settings';
import { explainListenError, type ListenError, listenOn } from '../startup/endpoint.ts';
import { listenOnce } from './preflight.ts';
import { startSupervisor } from './supervisor.ts';
import type { Supervisor, SupervisorOptions } from './supervisor-options.ts';

/** The settings in which a node differs from the configured ones. */
export type NodePlace = Pick<Settings, 'data'> & Partial<Settings>;

/**
 * Returns the data folder and the addresses of each node. The first node uses the data folder itself, so that
 * commands reach that node. Rejects with ListenError.
 */
export async function placeNodes(settings: Settings, data: string): Promise<readonly NodePlace[]> {
  const { nodes, listen, xksListen, adminListen, heartbeatUrlFile } = settings;
  if (nodes === 1) return [{ data }];
  const shared = {
    listen: await share(listen, '--listen'),
    xksListen: xksListen && (await share(xksListen, '--xks-listen')),
    consoleListen: await shareConsole(settings),
  };
  return Array.fromAsync({ length: nodes }, async (_, index) => ({
    ...shared,
    data: index === 0 ? data : (await openDataFolder(join(data, 'nodes', `${index + 1}`))).path,
    // Each node gets its own admin port, because a scrape of the metrics or a health probe must always reach
    // the same node.
    adminListen: adminListen && { ...adminListen, port: adminListen.port && adminListen.port + index },
    // Each node needs its own heartbeat URL, or the others would hide its silence.
    heartbeatUrlFile:
      heartbeatUrlFile && (index === 0 ? heartbeatUrlFile : `${heartbeatUrlFile}.${index + 1}`),
  }));
}

/**
 * Prepares an address for sharing, and replaces port 0 with a free port. It first binds the address
 * exclusively. Otherwise the nodes could share it with the nodes of another server.
 */
async function share(address: ListenAddress, flag: string): Promise<ListenAddress> {
  const port = await explainListenError(address, listenOn(address, listenOnce), flag);
  return { ...address, port, reusePort: true };
}

async function shareConsole({ consoleListen, listen }: Settings): Promise<ListenAddress | 'off'> {
  if (consoleListen === 'off' || (consoleListen === null && listen.port === 0)) return 'off';
  return share(consoleListen ?? CONSOLE_ADDRESS, '--console-listen').catch((error: ListenError) => {
    if (consoleListen !== null) throw error;
    createLog('supervisor')('console-not-served', { reason: error.message });
    return 'off';
  });
}

/** Starts a supervisor for each node. All reload together, and all stop if one has a fatal error. */
export function superviseNodes(nodes: readonly SupervisorOptions[]): Pick<Supervisor, 'stop' | 'stopped'> {
  // Raise the limit on listeners, because each supervisor listens for signals.
  setMaxListeners(process.getMaxListeners() + nodes.length, process);
  const all: readonly Supervisor[] = nodes.map((node) =>
    startSupervisor({
      ...node,
      isSealShared: nodes.length > 1,
      onReloadRequested() {
        for (const each of all) each.reload();
      },
      onFatal(message) {
        node.onFatal?.(message);
        queueMicrotask(stop);
      },
    }),
  );
  function stop(): void {
    for (const each of all) if (!each.isStopping) each.stop();
  }
  return {
    stop,
    stopped: Promise.all(all.map(({ stopped }) => stopped)).then((codes) => Math.max(...codes)),
  };
}
