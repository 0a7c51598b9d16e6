/**
 * Produces the custody facts about one key material in one HSM cluster, such as "this file stores the
 * material under that key". `Sources.hsm` reads the cluster's state, and this file translates it for the
 * custody rules.
 *
 * "The key is in an HSM" does not mean that it is safe. Lockholm's HSMs are software, so root on their
 * machine can read their memory, and their files and backups contain the key too. Each such copy must become
 * a fact, or the report would give a false "No".
 *
 * On disk, the material is encrypted under the cluster's storage key. That key is encrypted under the unlock
 * code, which the tenant's administrator created at activation. In automatic unlock mode, the host's seal
 * decrypts it too. `hsmFacts` describes this chain for each HSM and each backup. It then adds the cluster's
 * users, its PKCS#11 token ("device"), any saved secrets, and the parties (people, companies and roles)
 * that had access in the past.
 */

import { assumed, enforced, recorded, toIsoTime, withBasis } from '@lockholm/custody-rules/basis';
import { CLEAR, type Fact, type FactWithoutBasis } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  administratorName,
  devicePinName,
  hsmBackupName,
  hsmName,
  hsmStoreName,
  OWN_MACHINE,
  RECOVERY_FOLDER,
  recoveryKeyName,
  SEAL,
  SECRETS_COPY,
  SECRETS_FOLDER,
  sealAtName,
  sealPlaceAt,
  storageKeyName,
  unlockName,
} from '@lockholm/custody-rules/names';
import { KEPT_COPY } from '@lockholm/custody-rules/server-vocabulary';
import type { HsmBackup, HsmCluster, HsmMember } from '../../sources/index.ts';
import type { ClusterWithMaterial } from '../shared/holdings.ts';
import { claimsOf, kmsUser } from '../shared/holdings.ts';
import type { ExposureContext } from '../shared/material-exposures.ts';
import { buildFacts } from '../shared/party-facts.ts';
import { deviceFacts, isInHardware } from './device.ts';
import { hsmExposures, savedSecretsExposures, serverExposures } from './hsm-exposures.ts';
import { approvalFacts, exportFacts } from './hsm-quorum.ts';
import { type HsmUsers, hsmUsers } from './hsm-users.ts';
import { type OtherAccounts, sharingFacts } from './shared-backup-facts.ts';
import { assumedPastHosting, claimFacts } from './tenant-machines.ts';

interface HsmContext extends ExposureContext {
  readonly tenant: string;
  /** Describes the other accounts that backups were shared with. */
  readonly callers: OtherAccounts;
}

/** Returns the facts about a material in one cluster: users, HSMs, backups and past exposure. */
export function hsmFacts(given: HsmContext, holding: ClusterWithMaterial): readonly Fact[] {
  const { cluster } = holding;
  const { context, machines } = withMachineParties(given, holding);
  const secretExposures = savedSecretsExposures(context, cluster, (host) => hostOf(context, host));
  if (cluster.hasNoCopy) return [...machines, ...hsmExposures(context, holding), ...secretExposures];
  return [
    ...machines,
    ...usersOf(context, holding).facts,
    ...approvalFacts(context, cluster),
    ...withBasis(enforced('the API process, which has no call that returns material', context.machine.host), {
      fact: 'extractable',
      process: API_PROCESS,
      material: holding.material.id,
      answer: 'no',
    }),
    ...(cluster.store?.isConnected || cluster.store?.canConnect
      ? withBasis(
          enforced('the API process, which relays the calls of KMS to the HSMs', context.machine.host),
          {
            fact: 'passes',
            process: API_PROCESS,
            key: holding.key.nameInFacts,
          },
        )
      : []),
    ...cluster.members.flatMap((member) => memberFacts(context, holding, member)),
    ...cluster.backups.flatMap((backup) => backupFacts(context, holding, backup)),
    ...(cluster.sharing ?? []).flatMap((sharing) => sharingFacts(context.callers, holding.material, sharing)),
    ...factsOfDevice(context, holding),
    ...(isHardware(context, holding) ? [] : hsmExposures(context, holding)),
    ...placesOfSecrets(context, cluster).flatMap((saved) => savedSecretsFacts(context, holding, saved)),
    ...secretExposures,
    ...admissionExposures(context, holding),
  ];
}

/**
 * Adds the root users and hosting providers that the operator's declarations lack: those of a simulated
 * machine, those of the machines that the tenant has added ("claimed"), and the assumed providers of former
 * machines. Returns the context with them, and the facts to state about the machines.
 */
function withMachineParties(
  given: HsmContext,
  holding: ClusterWithMaterial,
): { readonly context: HsmContext; readonly machines: readonly Fact[] } {
  const { cluster } = holding;
  const supposed = withBasis(
    assumed('the question'),
    ...(cluster.isOnOwnMachine ? (['root', 'provider'] as const) : []).map((fact) => ({
      fact,
      party: given.tenant,
      host: OWN_MACHINE,
    })),
  );
  const { present: claimed, past } = claimFacts(claimsOf(holding), given.tenant, cluster.open?.from ?? 0);
  const hosting = assumedPastHosting(
    given.people.with(supposed),
    given.machine.host,
    cluster,
    claimsOf(holding),
  );
  const context = {
    ...given,
    people: given.people.with([...supposed, ...claimed]),
    // A claim is accepted only if it was made before any HSM was placed on the machine, so it also applies to
    // every past period.
    accessPeriods: given.accessPeriods.map((period) => ({
      ...period,
      people: period.people.with([...past, ...hosting]),
    })),
  };
  const machines = [...supposed, ...claimed, ...hosting.filter(({ fact }) => fact === 'party')];
  return { context, machines };
}

const usersOf = ({ people, tenant }: HsmContext, { key, cluster }: ClusterWithMaterial): HsmUsers =>
  hsmUsers(people, tenant, cluster, key.name === undefined || cluster.extractable);

const isHardware = ({ people }: HsmContext, { cluster }: ClusterWithMaterial): boolean =>
  isInHardware(people.each('hardware'), cluster);

function factsOfDevice(
  context: HsmContext,
  { cluster, key, material }: ClusterWithMaterial,
): readonly Fact[] {
  const { device } = cluster;
  if (device === undefined) return [];
  const host = hostOf(context, device.host);
  return deviceFacts(context, { device, host, key: key.nameInFacts, material: material.id });
}

/** A place on a machine that has a cluster's secrets. Unless `isThere`, it stands for a reader's own copy. */
interface SecretsPlace {
  readonly place: string;
  readonly host: string;
  readonly isThere: boolean;
}

/**
 * Returns the places of an unlock code and password that were saved on a machine, or in the server's recovery
 * folder. Removing the files or the folder protects only against a later theft, because the machine's
 * administrators may have copied them. ../secrets/recovery-folder.ts covers those who keep the folder.
 */
function placesOfSecrets(context: HsmContext, cluster: HsmCluster): readonly SecretsPlace[] {
  const { id, savedSecrets = [], inRecoveryFolderSince } = cluster;
  const { host: server, isRecoveryFolderConnected } = context.machine;
  const placeOn = (host: string, isThere: boolean) => ({
    place: `${isThere ? SECRETS_FOLDER : SECRETS_COPY}:${id} on ${host}`,
    host,
    isThere,
  });
  const saved = savedSecrets.map(({ host, to }) => placeOn(hostOf(context, host), to === undefined));
  if (inRecoveryFolderSince === undefined) return saved;
  const connected = isRecoveryFolderConnected
    ? [{ place: RECOVERY_FOLDER, host: server, isThere: true }]
    : [];
  return [...saved, ...connected, placeOn(server, false)];
}

function savedSecretsFacts(
  context: HsmContext,
  holding: ClusterWithMaterial,
  { place, host, isThere }: SecretsPlace,
): readonly Fact[] {
  const { id, members } = holding.cluster;
  const secrets = [unlockName(id), administratorName(id)];
  const remote = members.filter((member) => hostOf(context, member.host) !== host);
  return [
    ...withBasis(
      isThere ? recorded('store') : assumed('whoever could read the secrets of the HSMs has kept a copy'),
      { fact: 'place', place, kind: isThere ? 'secrets' : KEPT_COPY, host },
      ...secrets.map((secret): FactWithoutBasis => ({ fact: 'stored', secret, place, under: CLEAR })),
    ),
    ...readerFacts(context, place, host === context.machine.host),
    ...withBasis(
      assumed('if the server reaches the HSMs, others can too'),
      ...remote.map((member): FactWithoutBasis => ({ fact: 'reachable', process: hsmName(member.id) })),
    ),
    // The server can add an HSM on its own machine. An HSM that an administrator approves receives every key.
    ...(host === context.machine.host && remote.length > 0
      ? withBasis(assumed("the administrator's password admits an HSM that the server has added"), {
          fact: 'stored',
          secret: storedSecret(holding),
          place,
          under: administratorName(id),
        })
      : []),
  ];
}

/** Returns the `ever` facts of those who once ran a server with the secrets, and could admit an HSM then. */
function admissionExposures(context: HsmContext, holding: ClusterWithMaterial): readonly Fact[] {
  const { cluster } = holding;
  const { host: server } = context.machine;
  const wereOnServer = placesOfSecrets(context, cluster).some(({ host }) => host === server);
  const hasRemoteHsm = cluster.members.some((member) => hostOf(context, member.host) !== server);
  return wereOnServer && hasRemoteHsm && cluster.open !== undefined
    ? serverExposures(context, storedSecret(holding), cluster.open.from, cluster.id)
    : [];
}

/**
 * Returns the host name to use in facts. A machine without a declared root user is treated as the server's
 * machine.
 */
function hostOf({ people, machine }: HsmContext, host: string | undefined): string {
  const isKnown = host !== undefined && people.each('root').some((root) => root.host === host);
  return isKnown ? host : machine.host;
}

/**
 * Returns the seal of a host. A remote HSM host has its own, which is assumed to be stored beside its HSMs.
 */
function sealOf(
  { machine }: HsmContext,
  host: string,
): { readonly seal: string; readonly facts: readonly FactWithoutBasis[] } {
  if (host === machine.host) return { seal: SEAL, facts: [] };
  const seal = sealAtName(host);
  const place = sealPlaceAt(host);
  return {
    seal,
    facts: [
      { fact: 'place', place, kind: 'seal', host },
      { fact: 'stored', secret: seal, place, under: CLEAR },
    ],
  };
}

/** Returns the secret that the cluster's HSMs store: the material, or the PIN of the device that has it. */
const storedSecret = ({ cluster, material }: ClusterWithMaterial): string =>
  cluster.device === undefined ? material.id : devicePinName(cluster.device.name);

/**
 * Returns the contents of an HSM's files or backup: the secret under the storage key, and the storage key
 * under the unlock code. If `seal` is given, the storage key is also stored under that seal.
 */
const keyChainFacts = (
  place: string,
  holding: ClusterWithMaterial,
  seal: string | undefined,
): readonly FactWithoutBasis[] => {
  const { cluster } = holding;
  const storageKey = storageKeyName(cluster.id);
  const stored = (secret: string, under: string): FactWithoutBasis => ({
    fact: 'stored',
    secret,
    place,
    under,
  });
  return [
    stored(storageKey, unlockName(cluster.id)),
    ...(seal === undefined ? [] : [stored(storageKey, seal)]),
    stored(storedSecret(holding), storageKey),
  ];
};

function readerFacts(
  { people }: HsmContext,
  place: string,
  isHere: boolean,
  others: readonly string[] = [],
): readonly Fact[] {
  const localReaders = isHere ? people.serversUser : [];
  return withBasis(
    assumed('whoever has the files reads them'),
    ...[...localReaders, ...others].map((party): FactWithoutBasis => ({ fact: 'reader', party, place })),
  );
}

/** Returns the facts about one HSM: its process, its files, and who can connect and log in. */
function memberFacts(context: HsmContext, holding: ClusterWithMaterial, member: HsmMember): readonly Fact[] {
  const { key, material, cluster } = holding;
  const process = hsmName(member.id);
  const host = hostOf(context, member.host);
  const user = member.user === undefined || host !== member.host ? {} : { user: member.user };
  const place = hsmStoreName(process);
  const isHere = host === context.machine.host;
  const { seal, facts: sealFacts } = sealOf(context, host);
  const isAutoUnlock = cluster.mode === 'automatic' || member.sealOpens === true;
  const users = usersOf(context, holding);
  const by = enforced('the HSM', host);
  // If the server reaches the HSMs on another machine, others can reach them too.
  const remoteAttackers = isHere ? [] : ['attacker-with-disk', 'attacker-with-backup'];
  return [
    ...withBasis(
      recorded('store'),
      { fact: 'proc', process, role: 'hsm', host, ...user, state: member.isUnlocked ? 'run' : 'locked' },
      { fact: 'unlocks', secret: unlockName(cluster.id), process },
      { fact: 'place', place, kind: 'hsm', host },
      ...keyChainFacts(place, holding, isAutoUnlock ? seal : undefined),
      ...(isAutoUnlock ? sealFacts : []),
    ),
    ...(isHere ? buildFacts(context.people, context.machine.host, [process]) : []),
    ...readerFacts(context, place, isHere),
    ...withBasis(
      by,
      { fact: 'mem', process, secret: storageKeyName(cluster.id) },
      { fact: 'mem', process, secret: isHardware(context, holding) ? storedSecret(holding) : material.id },
      { fact: 'live', process, key: key.nameInFacts },
      { fact: 'passes', process, key: key.nameInFacts },
      ...[...context.people.serversUser, ...users.parties, ...remoteAttackers].map(
        (party): FactWithoutBasis => ({ fact: 'net', party, process }),
      ),
      ...[...users.credentials, ...kmsUser(cluster)].map(
        (credential): FactWithoutBasis => ({
          fact: 'accepts',
          process,
          credential,
          key: key.nameInFacts,
          for: 'use',
        }),
      ),
      ...exportFacts(cluster, process, material.id),
    ),
  ];
}

/** Returns the facts about one backup of the cluster: where it is, what decrypts it, and who reads it. */
function backupFacts(context: HsmContext, holding: ClusterWithMaterial, backup: HsmBackup): readonly Fact[] {
  const place = hsmBackupName(backup.id);
  const until = backup.until === undefined ? {} : { until: toIsoTime(backup.until) };
  const host = hostOf(context, backup.host);
  const madeOn = backup.madeOn ? hostOf(context, backup.madeOn.host) : host;
  const { seal, facts: sealFacts } = sealOf(context, madeOn);
  const openedBy = backup.sealOpens ? seal : undefined;
  const isHere = host === context.machine.host;
  return [
    ...withBasis(recorded('store'), { fact: 'place', place, kind: 'backup', host, ...until }),
    ...(backup.madeOn?.hasRecoveryKey
      ? recoveryKeyFacts(context, holding, place, madeOn, openedBy)
      : withBasis(recorded('store'), ...keyChainFacts(place, holding, openedBy))),
    ...withBasis(recorded('store'), ...(backup.sealOpens ? sealFacts : [])),
    ...(backup.madeOn?.hasRecoveryKey ? [] : restoreFacts(context, holding)),
    ...readerFacts(context, place, isHere, ['attacker-with-backup']),
  ];
}

/**
 * Returns the facts about an HSM image (a backup of its files) that is encrypted to a recovery key.
 * Decrypting it takes two secrets: the recovery key, and either the unlock code or the seal. A `stored` fact
 * can name only one. So the pair is modelled as a single secret, which the recovery key's file stores under
 * the unlock code. That file counts as present on the machine that created it, because the server cannot see
 * whether it was removed.
 */
function recoveryKeyFacts(
  context: HsmContext,
  holding: ClusterWithMaterial,
  image: string,
  host: string,
  seal: string | undefined,
): readonly Fact[] {
  const { cluster } = holding;
  const place = `recovery-key-file:${host}`;
  const secret = recoveryKeyName(cluster.id, host);
  const protectedSecret = storedSecret(holding);
  return [
    ...withBasis(recorded('store'), { fact: 'stored', secret: protectedSecret, place: image, under: secret }),
    ...withBasis(
      assumed('the recovery key is still on the machine of the HSMs'),
      { fact: 'place', place, kind: 'hsm', host },
      ...[unlockName(cluster.id), ...(seal === undefined ? [] : [seal])].map(
        (under): FactWithoutBasis => ({ fact: 'stored', secret, place, under }),
      ),
    ),
    ...readerFacts(context, place, host === context.machine.host),
  ];
}

/**
 * Returns the facts about restoring a backup. The API process can restore it into new HSMs, and any holder of
 * the unlock code then controls their users and keys.
 */
function restoreFacts(context: HsmContext, holding: ClusterWithMaterial): readonly Fact[] {
  const { key, material, cluster } = holding;
  const accepted = { fact: 'accepts', process: API_PROCESS, credential: unlockName(cluster.id) } as const;
  return withBasis(
    enforced('the API process, which restores HSMs from a backup', context.machine.host),
    ...usersOf(context, holding).parties.map(
      (party): FactWithoutBasis => ({ fact: 'net', party, process: API_PROCESS }),
    ),
    { ...accepted, key: key.nameInFacts, for: 'use' },
    ...(cluster.extractable ? [{ ...accepted, key: material.id, for: 'wrap' } as const] : []),
  );
}
