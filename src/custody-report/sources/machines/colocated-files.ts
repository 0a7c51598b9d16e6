/**
 * Finds the secrets that are stored in the same place, and so would be stolen together, for the custody
 * report.
 *
 * An attacker who steals a machine gets all of its files. But a backup's disk can be taken alone, and the
 * operator can declare that a person or company reads only the data folder. An attacker with such access also
 * gets whatever else the settings have put there, such as a seal beside the backup. So this file compares the
 * real location of each secret with those places. The result contains no path, so every tenant's report can
 * use it.
 *
 * The *recovery folder* is where `lockholm init` puts copies of the secrets that a restore needs.
 */

import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { disksOf, isWithin } from '@lockholm/base/files/disks';
import { backupName, DATA_FOLDER, OBJECT_BUCKET, RECOVERY_FOLDER, SEAL } from '@lockholm/custody-rules/names';
import { hsmsPath } from '@lockholm/keys/hsm-host/files';
import { findHsmHome } from '@lockholm/keys/hsm-host/home';
import { openingSlots, otherSeals, type SealState } from '@lockholm/keys/seal/state';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { UsedSecret } from '@lockholm/settings/path-facts';
import type { Settings } from '@lockholm/settings/settings';
import type { FilesTogether, KnownBackup } from '../sources.ts';
import { HSM_FILES, placeOfSecret } from '../sources.ts';

/** A file or folder, and the name by which the custody report refers to its content. */
interface Content {
  readonly path: string;
  readonly name: string;
}

interface Location {
  /** The path without links. */
  readonly path: string;
  /** Undefined if the path's mount does not answer. It may then be on any disk. */
  readonly disks: readonly string[] | undefined;
}

/** Returns what is stored in each place. `secrets` are the secrets that the settings use. */
export async function findFilesTogether(
  settings: Settings,
  seal: SealState,
  backups: readonly KnownBackup[],
  secrets: readonly UsedSecret[],
): Promise<readonly FilesTogether[]> {
  const files = await locateAll([...sealCopies(seal, settings), ...filesOfSettings(settings, secrets)]);
  const data = await locate(settings.data);
  if (data === undefined) return [];
  const namesOf = (isThere: (file: Location) => boolean) => [
    ...new Set([...files, { ...data, name: DATA_FOLDER }].filter(isThere).map(({ name }) => name)),
  ];
  const local = await locateBackups(backups);
  const besideBackups = local.map(({ name, isRepository, ...backup }) => {
    // An on-demand backup on the data disk is there only until it is moved away, so that disk counts as the
    // machine's.
    const isOwnDisk = isRepository || !shareDisk(backup, data);
    const has = namesOf((file) => isWithin(file.path, backup.path) || (isOwnDisk && shareDisk(file, backup)));
    return { place: name, has };
  });
  const isInData = ({ path }: Location) => isWithin(path, data.path);
  return [
    { place: DATA_FOLDER, has: [...namesOf(isInData), ...local.filter(isInData).map(({ name }) => name)] },
    ...besideBackups,
    { place: OBJECT_BUCKET, has: backupsBesideObjects(settings, backups) },
  ].filter(({ has }) => has.length > 0);
}

/**
 * Returns the copies of the seal that can be unsealed with the disk alone. A *slot* is one way to unseal. As
 * in `lockholm doctor`, a slot that runs a program counts as being on the seal's disk unless it is declared
 * otherwise.
 */
function sealCopies(state: SealState, { recoveryFolder, data }: Settings): readonly Content[] {
  const own = { Path: state.Path, Slots: openingSlots({ ...state, Retired: [], Copies: [] }) };
  // With a key host, the seal's paths are on another machine. Assume that any seal in the data folder can be
  // unsealed with a file, because its slots are not known.
  const here = state.KeyHost
    ? [{ Path: join(data, 'seal'), Slots: [{ Kind: 'file', OffDisk: false }] }]
    : [own, ...otherSeals(state)];
  const inRecovery = {
    Path: join(recoveryFolder ?? '', 'seal'),
    Slots: [...state.Slots, ...state.RemovedSlots],
  };
  return [...here, ...(recoveryFolder === null ? [] : [inRecovery])]
    .filter(({ Slots }) => Slots.some(({ Kind, OffDisk }) => Kind !== 'quorum' && !OffDisk))
    .map(({ Path }) => ({ path: Path, name: SEAL }));
}

/**
 * Returns the secret files that the settings name. The recovery folder has a copy of each key and password
 * that the settings name.
 */
function filesOfSettings(settings: Settings, secrets: readonly UsedSecret[]): readonly Content[] {
  const { recoveryFolder: path } = settings;
  // Either of these two files shows that the copies exist. `credentials` alone is not enough, because the
  // copies remain if the root access key is handed to its owner.
  const inRecovery = [
    { file: 'credentials', name: RECOVERY_FOLDER },
    ...['credentials', 'lockholm.yaml'].flatMap((file) =>
      secrets.map(({ secret }) => ({ file, name: placeOfSecret(secret) })),
    ),
  ];
  return [
    { path: hsmsPath(findHsmHome(settings)), name: HSM_FILES },
    ...secrets.flatMap(({ path, secret }) => (path === null ? [] : { path, name: placeOfSecret(secret) })),
    ...(path === null ? [] : inRecovery.map(({ file, name }) => ({ path: join(path, file), name }))),
  ];
}

/**
 * Returns the backups that are at the same provider as the objects. One endpoint counts as one provider,
 * whatever the buckets are called.
 */
function backupsBesideObjects(settings: Settings, backups: readonly KnownBackup[]): readonly string[] {
  const { objects, objectsEndpoint, backup, backupEndpoint } = settings;
  const originOf = (endpoint: string | null) => URL.parse(endpoint ?? '')?.origin;
  return objects !== null &&
    isBucketUrl(backup ?? '') &&
    originOf(objectsEndpoint) === originOf(backupEndpoint)
    ? backups.filter(({ where }) => where === 'bucket').map(({ id }) => backupName(id))
    : [];
}

/**
 * Locates the backups on this machine. There may be hundreds of on-demand backups, so only the folders that
 * contain them are examined.
 */
async function locateBackups(backups: readonly KnownBackup[]) {
  const folders = new Map<string, Promise<Location | undefined>>();
  const local = backups.filter(({ where }) => where === 'machine');
  const found = await Promise.all(
    local.map(async ({ id, kind, path }) => {
      const isRepository = kind === 'repository';
      const folder = await folders.getOrInsertComputed(isRepository ? path : dirname(path), locate);
      if (folder === undefined) return [];
      const own = isRepository ? folder.path : join(folder.path, basename(path));
      return { ...folder, path: own, name: backupName(id), isRepository };
    }),
  );
  return found.flat();
}

async function locateAll(all: readonly Content[]): Promise<readonly (Content & Location)[]> {
  const found = await Promise.all(
    all.map(async ({ path, name }) => {
      const location = await locate(path);
      return location ? { ...location, name } : [];
    }),
  );
  return found.flat();
}

const shareDisk = (one: Location, other: Location): boolean =>
  one.disks === undefined ||
  other.disks === undefined ||
  one.disks.some((disk) => other.disks?.includes(disk));

const MOUNT_TIMEOUT_MS = 5000;
/**
 * The pending lookups. A lookup on a mount that hangs occupies a thread forever, so each path has at most one
 * in progress.
 */
const lookups = new Map<string, Promise<string | undefined>>();

/**
 * Resolves a path, and finds its disks. Returns undefined if nothing is at the path. A file that only root
 * can reach counts as being there.
 */
async function locate(path: string): Promise<Location | undefined> {
  const lookup = lookups.getOrInsertComputed(path, () =>
    realpath(path)
      .catch(({ code }: NodeJS.ErrnoException) => (code === 'ENOENT' ? undefined : path))
      .finally(() => lookups.delete(path)),
  );
  const real = await Promise.race([lookup, sleep(MOUNT_TIMEOUT_MS, null, { ref: false })]);
  if (real === null) return { path, disks: undefined };
  return real === undefined ? undefined : { path: real, disks: findDisks(real) };
}

function findDisks(path: string): readonly string[] | undefined {
  try {
    return disksOf(path);
  } catch {
    return undefined;
  }
}
