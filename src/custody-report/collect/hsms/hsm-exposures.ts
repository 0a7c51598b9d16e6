/**
 * Finds the past exposure of key material in HSMs (rule 22 in docs/internals/custody-model.md): who could
 * have copied the material, the files that contained it, or the unlock code. Each result is an `ever` fact,
 * which names a secret, a party (a person, company or role) and a period.
 */

import { recorded } from '@lockholm/custody-rules/basis';
import type { Fact } from '@lockholm/custody-rules/facts';
import {
  administratorName,
  encryptedCopyName,
  lockedCopyName,
  unlockName,
} from '@lockholm/custody-rules/names';
import { type HsmCluster, type KnownBackup, oldestImageIn } from '../../sources/index.ts';
import { type AccessPeriod, accessToHsmHost, exposures } from '../shared/exposures.ts';
import type { MaterialHistory, StoragePeriod } from '../shared/key-history.ts';
import { type ExposureContext, readersOfStorage, untilBackupsExpire } from '../shared/material-exposures.ts';

const periodOf = (from: number, to: number | undefined, entry: string): StoragePeriod => ({
  begin: { time: from, entry },
  ...(to !== undefined && { end: { time: to, entry } }),
});

/**
 * Returns the `ever` facts of a material in an HSM cluster. The parties with access to the cluster's machines
 * could copy the material while the HSMs were unlocked or could unlock automatically. At other times they
 * could copy the locked files, and so could the readers of server backups that had images (copies of the
 * files) of the HSMs.
 */
export function hsmExposures(
  context: ExposureContext,
  { material, cluster }: { readonly material: MaterialHistory; readonly cluster: HsmCluster },
): readonly Fact[] {
  const { accessPeriods, machine } = context;
  // `open` says when and on which machines the material was unlocked, or could be unlocked automatically.
  const { id, open, mode, backups, savedSecrets = [] } = cluster;
  if (open === undefined) return [];
  const { clusters, to, wasAutoUnlock } = cluster.files ?? {
    clusters: [],
    to: open.to,
    wasAutoUnlock: false,
  };
  const entry = material.lineage[0]?.eventId ?? id;
  const withImages = context.backups
    .filter((backup) => mayHaveHadImages(backup, clusters))
    .map((backup) => ({
      ...backup,
      created: Math.min(backup.created, ...clusters.map((each) => oldestImageIn(backup, each))),
    }));
  // Each machine is evaluated alone, so that a declared root user on one machine does not replace the
  // worst-case default on another.
  const atMachines = (access: 'disks' | 'memory') => (period: AccessPeriod) =>
    open.machines.flatMap((names) => accessToHsmHost(period, names, machine.host)[access]);
  const backupReaders = (period: AccessPeriod) =>
    withImages.length === 0 ? [] : readersOfStorage(context, period);

  // Whether a machine's seal could ever decrypt the HSMs' files, as it can with automatic unlock.
  const wasUnderSeal = wasAutoUnlock || withImages.some((backup) => hasAutoUnlockImages(backup, clusters));
  const unlockedPeriod = untilBackupsExpire(
    periodOf(open.from, open.to, entry),
    wasUnderSeal ? withImages : [],
  );
  // Reading a machine's disks is enough if something there unlocks the HSMs. Otherwise it takes their memory.
  const canUnlockFromDisk =
    wasUnderSeal ||
    mode === 'automatic' ||
    backups.some(({ sealOpens }) => sealOpens) ||
    savedSecrets.length > 0 ||
    cluster.inRecoveryFolderSince !== undefined;
  const isUnderServersSeal = wasUnderSeal && open.machines.some((names) => names.includes(machine.host));
  const filesPeriod = untilBackupsExpire(periodOf(open.from, to, entry), withImages);
  const fileReaders = (period: AccessPeriod) => [...atMachines('disks')(period), ...backupReaders(period)];
  return [
    // The material itself.
    ...exposures(
      material.id,
      [unlockedPeriod],
      accessPeriods,
      atMachines(canUnlockFromDisk ? 'disks' : 'memory'),
    ),
    // Its ciphertext in the server's backups, which the server's seal decrypts.
    ...exposures(
      encryptedCopyName(material.id),
      isUnderServersSeal ? [unlockedPeriod] : [],
      accessPeriods,
      backupReaders,
    ),
    // The locked files, which the unlock code decrypts.
    ...clusters.flatMap((each) => exposures(lockedCopyName(each), [filesPeriod], accessPeriods, fileReaders)),
  ];
}

/**
 * Whether a server backup may have had images of the clusters. Every repository of the continuous backup
 * counts, because its record does not list the images that it has pruned.
 */
const mayHaveHadImages = (
  { kind, hsmImages = {}, remoteImages = [] }: KnownBackup,
  clusters: readonly string[],
): boolean =>
  kind === 'repository' ||
  kind === 'unknown' ||
  clusters.some((id) => id in hsmImages || remoteImages.some(({ clusterId }) => clusterId === id));

const hasAutoUnlockImages = (
  { hsmImages = {}, remoteImages = [] }: KnownBackup,
  clusters: readonly string[],
): boolean =>
  clusters.some(
    (id) => hsmImages[id] || remoteImages.some((each) => each.clusterId === id && each.hostOpens),
  );

/**
 * Returns the `ever` facts of the unlock code and the password, if they were saved on a machine. The server
 * cannot tell when the recovery folder was connected, so that counts as a period without an end.
 */
export function savedSecretsExposures(
  { accessPeriods, machine }: ExposureContext,
  { id, savedSecrets = [], inRecoveryFolderSince: since }: HsmCluster,
  hostOf: (host: string | undefined) => string,
): readonly Fact[] {
  const inFolder = since === undefined ? [] : [{ host: undefined, from: since, to: undefined }];
  return [...savedSecrets, ...inFolder].flatMap(({ host, from, to }) => {
    const readers = (period: AccessPeriod) => accessToHsmHost(period, [hostOf(host)], machine.host).disks;
    return [unlockName(id), administratorName(id)]
      .flatMap((secret) => exposures(secret, [periodOf(from, to, id)], accessPeriods, readers))
      .map((fact) => ({ ...fact, basis: recorded('store') }));
  });
}

/** Returns the `ever` facts of a secret for the parties with access to the server's disks since `from`. */
export const serverExposures = (
  { accessPeriods, machine }: ExposureContext,
  secret: string,
  from: number,
  entry: string,
): readonly Fact[] =>
  exposures(
    secret,
    [periodOf(from, undefined, entry)],
    accessPeriods,
    (period) => accessToHsmHost(period, [machine.host], machine.host).disks,
  );
