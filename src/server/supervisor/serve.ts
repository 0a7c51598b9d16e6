/** `lockholm serve`: locks the data folder, creates the seal of a new one, and starts the supervisor. */

import { existsSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isatty } from 'node:tty';
import { messageOf } from '../../base/errors.ts';
import { DataFolderError, openDataFolder } from '../../base/files/data-folder.ts';
import { lockDataFolder } from '../../base/files/data-lock.ts';
import { withDiskSpace } from '../../base/files/disk-space.ts';
import { lockholmVersion } from '../../base/files/version.ts';
import { assertDefined } from '../../base/ids.ts';
import type { LaunchPlan } from '../../base/processes/confinement.ts';
import { childEnvironment } from '../../base/processes/environment.ts';
import { programFile } from '../../base/program-file.ts';
import type { JsonObject } from '../../base/text/json.ts';
import { createLog } from '../../base/wire/process-log.ts';
import { hsmsPath } from '../../keys/hsm-host/files.ts';
import { createSeal } from '../../keys/seal/create.ts';
import { SealError } from '../../keys/seal/file/error.ts';
import { recordSealUser } from '../../keys/seal/owner.ts';
import { nextSealPath, ServerSeal } from '../../keys/seal/server-seal.ts';
import { isReplacing } from '../backup/recover/replace-data.ts';
import { prepareSocketFolder } from '../operator/socket.ts';
import { authorityPath } from '../operator/tls/authority-files.ts';
import { type BucketSettings, CREDENTIAL_VARIABLES } from '../platform/bucket/settings.ts';
import { backupBucket } from '../settings/backup.ts';
import type { Reloaded } from '../settings/live.ts';
import { reloadSettings } from '../settings/reload.ts';
import type { Settings } from '../settings/settings.ts';
import { volumeAddress } from '../settings/volumes.ts';
import type { Addresses } from '../startup/ipc.ts';
import { removeAbandonedScratch } from './drill-scratch.ts';
import { frontPlan, isSandboxed } from './front-sandbox.ts';
import { type NodePlace, placeNodes, superviseNodes } from './local-nodes.ts';
import {
  checkEveryStart,
  checkFirstStart,
  holdsData,
  requireTlsFiles,
  requireWholeFolder,
} from './preflight.ts';
import type { RunningServer } from './running-server.ts';

const { NODE_EXTRA_CA_CERTS } = process.env;
const frontEnvironment = {
  ...childEnvironment(),
  // Each disk write blocks one thread. With the default of four, writes of different objects would queue.
  UV_THREADPOOL_SIZE: '16',
  // The front fetches keys from OpenID Connect issuers, whose certificates may come from the operator's own
  // CA.
  ...(NODE_EXTRA_CA_CERTS !== undefined && { NODE_EXTRA_CA_CERTS }),
};

/** The front gets the variables with AWS credentials only if the backup's bucket has no credentials file. */
const bucketCredentials = (bucket: BucketSettings | undefined): NodeJS.ProcessEnv =>
  bucket?.credentials === null
    ? Object.fromEntries(CREDENTIAL_VARIABLES.map((name) => [name, process.env[name]]))
    : {};

/** Returns how a supervisor starts a front with these settings. */
export const frontProgram = (settings: Settings, plan: (current: Settings) => LaunchPlan = frontPlan) => ({
  main: programFile('server/front/main'),
  argv: [],
  settings: plainData(settings),
  sandbox: (current: JsonObject) =>
    isSandboxed(settings) ? plan(current as unknown as Settings) : undefined,
  env: { ...frontEnvironment, ...bucketCredentials(backupBucket(settings)) },
});

/**
 * Starts the server. `read` is called to reload the settings, and throws if they are invalid. If a startup
 * check fails, rejects with advice for the operator before any process is started.
 */
export async function serve(
  settings: Settings,
  read: () => Settings,
  settingsFile: () => string | undefined,
): Promise<RunningServer> {
  const { initFiles } = await checkEveryStart(settings);
  requireTlsFiles(settings);
  await checkFirstStart(settings);
  const { data, unlock } = await withDiskSpace(
    settings.data,
    () => claimDataFolder(settings),
    (error) => (error instanceof SealError ? dirname(settings.seal) : settings.data),
  );
  await removeAbandonedScratch(data).catch((error: unknown) =>
    createLog('supervisor')('drill-copy-not-removed', { reason: messageOf(error) }),
  );
  // A node's disk can be lost, so its database must depend only on a seal that the operator has given to a
  // start.
  const nextSeal = settings.store === null ? undefined : nextSealPath(settings.seal);
  // Version 0.3.0 wrote that file to the data folder, where the front could read it.
  if (nextSeal !== undefined)
    for (const path of [nextSeal, join(data, 'next-seal')]) rmSync(path, { force: true });
  const seal = new ServerSeal(settings.seal, read, nextSeal);
  if (!seal.isOpen && !(await unseal(seal, { ...settings, data }))) {
    unlock();
    return {
      ready: new Promise(() => undefined),
      stopped: Promise.resolve({ exitCode: 0, refusal: undefined }),
    };
  }
  if (seal.isRotating && settings.nodes > 1)
    throw new Error(
      'The seal is in the middle of a rotation. Complete it with one start with --nodes 1, and install the file next-seal that this writes beside the seal.',
    );
  const nodes = (await placeNodes(settings, data)).map((place) => ({
    place,
    ready: Promise.withResolvers<Addresses>(),
  }));
  const ready = Promise.all(nodes.map((node) => node.ready.promise)).then(([first]) => {
    if (!settings.dev) recordSealUser(settings.seal, data);
    return assertDefined(first, 'node');
  });
  const plan = (current: Settings) =>
    frontPlan(current, settingsFile(), [
      ...initFiles.map((path) => ({ setting: 'init', path, access: 'file' }) as const),
      { setting: 'data', path: prepareSocketFolder(current.data), access: 'write' },
    ]);
  let refusal: string | undefined;
  const supervisor = superviseNodes(
    nodes.map(({ place, ready }) => ({
      front: frontProgram({ ...settings, ...place }, plan),
      data: place.data,
      seal,
      devices: settings.devices,
      volumeListen: volumeAddress(settings),
      drainMs: settings.drainTimeout * 1000,
      ...(settings.backup !== null && { backupMs: settings.backupStopTimeout * 1000 }),
      reload: reloader(settings, place, read, settingsFile),
      onReady: ready.resolve,
      onRefused: (message) => {
        refusal = message;
      },
      onFatal: (message) => {
        refusal ??= message;
      },
    })),
  );
  stopWithParent(() => supervisor.stop());
  return {
    ready: ready.then(({ endpoint, consoleUrl }) => ({
      consoleUrl,
      version: lockholmVersion(),
      endpoint,
      data,
      seal: settings.seal,
      sealBesideData:
        settings.store === null &&
        dirname(settings.seal) === data &&
        seal.describe().Slots.some(({ Kind }) => Kind === 'file'),
      dev: settings.dev,
      ...(settings.tls === 'auto' && { caBundle: authorityPath(data) }),
    })),
    stopped: supervisor.stopped.finally(unlock).then((exitCode) => ({ exitCode, refusal })),
  };
}

/** Returns false if the server was stopped before its seal was opened. */
async function unseal(seal: ServerSeal, settings: Settings): Promise<boolean> {
  const stopping = new AbortController();
  const stop = (): void => stopping.abort();
  // The settings are read again for each attempt, so a request to reload them needs no action.
  const onHangup = (): unknown => isatty(0) && stop();
  process.on('SIGTERM', stop).on('SIGINT', stop).on('SIGHUP', onHangup);
  stopWithParent(stop);
  try {
    const { waitUntilOpen } = await import('./sealed.ts');
    await waitUntilOpen(seal, settings, stopping.signal);
    return !stopping.signal.aborted;
  } finally {
    process.off('SIGTERM', stop).off('SIGINT', stop).off('SIGHUP', onHangup);
  }
}

/** Marks and locks the folder, and creates the seal of a new one. */
async function claimDataFolder(settings: Settings): Promise<{ data: string; unlock: () => void }> {
  const { path: data } = await openDataFolder(settings.data);
  if (settings.store !== null || isReplacing(data))
    return { data, unlock: await lockDataFolder(data, 'lock') };
  requireWholeFolder(data);
  if (!holdsData(data) && existsSync(hsmsPath(data)))
    throw new DataFolderError(
      'foreign',
      `${data} belongs to \`lockholm hsm host\`: choose another one with --data`,
    );
  const unlock = await lockDataFolder(data, 'lock');
  if (!holdsData(data) && !existsSync(settings.seal)) await createSeal(settings);
  return { data, unlock };
}

function reloader(
  started: Settings,
  place: NodePlace,
  read: () => Settings,
  settingsFile: () => string | undefined,
): () => Reloaded {
  let running = started;
  return () => {
    try {
      const { settings, ...names } = reloadSettings(running, read());
      const file = settingsFile();
      running = settings;
      return {
        settings: plainData({ ...settings, ...place }),
        ...names,
        ...(file !== undefined && { file: resolve(file) }),
      };
    } catch (error) {
      return { problem: (error as Error).message };
    }
  };
}

const plainData = (settings: Settings): JsonObject => JSON.parse(JSON.stringify(settings)) as JsonObject;

/**
 * If another program started the server with an IPC channel, as `npm run up` does, the server stops when that
 * program ends.
 */
function stopWithParent(stop: () => void): void {
  if (process.channel === undefined) return;
  process.once('disconnect', stop);
  // The channel alone must not keep this process running.
  process.channel.unref();
  if (!process.connected) stop();
}
