/**
 * Simulates changes for a what-if custody question, such as moving a key to your own HSMs: see
 * docs/internals/custody-model.md#what-if.
 *
 * A simulation changes the data that the custody report reads from the server. The usual code then evaluates
 * that data, with the real policies, people and history of the key or bucket in question (the "subject").
 */

import { secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import type { WhatIf } from '@lockholm/base/aws/shapes/lockholm';
import { type AccountId, FIRST_ACCOUNT, HOME_REGION } from '@lockholm/base/ids';
import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { type Fact, factsOfKind, TENANT } from '@lockholm/custody-rules/facts';
import { hsmKeyName, OWN_CLUSTER, OWN_MACHINE } from '@lockholm/custody-rules/names';
import type { KeyStoreRecord } from '@lockholm/kms';
import type { Collected, HsmFacts } from '../../collect/index.ts';
import { type HsmCluster, hsmHostUser, type Machine } from '../../collect/state.ts';
import {
  type FoundSubject,
  isPresent,
  type KeyHistory,
  type MaterialHistory,
} from '../../collect/subjects.ts';

/** The ids of simulated clusters. They contain a space, so they cannot collide with a real id. */
export const newClusters = { onServer: 'a new cluster', own: OWN_CLUSTER } as const;
type NewCluster = (typeof newClusters)[keyof typeof newClusters];

export const NEW_KEY = 'the new key';
const NEW_STORE = 'NEW_STORE';
export const NEW_MATERIAL = hsmKeyName('new');

/**
 * Returns an HSM source with the real clusters and the simulated ones. If `stores` is given, all their key
 * stores are in that state.
 */
export const simulateHsms = (
  real: HsmFacts,
  now: () => number,
  hardwareOf: (account: string) => Promise<HsmCluster['device']>,
  { hasRecoveryFolder, companyAccounts = [] }: Pick<Machine, 'hasRecoveryFolder' | 'companyAccounts'>,
  stores?: 'connected' | 'disconnected',
): HsmFacts => ({
  names: () => real.names(),
  localDevices: (account) => real.localDevices(account),
  hostsForNewHsms: (account) => real.hostsForNewHsms(account),
  askExports: (again) => real.askExports(again),
  ownerOf: (id) => real.ownerOf(id),
  hours: (place, clusterId) => real.hours(place, clusterId),
  async clustersWithMaterial(material) {
    const id = Object.values(newClusters).find((each) => each === material.clusterId);
    const device = material.prefersHardware && (await hardwareOf(material.account));
    // `key-store create` saves the secrets of the company's own stores in the server's recovery folder.
    const isInFolder =
      id !== newClusters.own &&
      hasRecoveryFolder &&
      [FIRST_ACCOUNT, ...companyAccounts].includes(material.account);
    const additions = { ...(device && { device }), ...(isInFolder && { inRecoveryFolderSince: now() }) };
    const clusters = id
      ? [{ ...newCluster(id, now(), real.hostsForNewHsms(material.account)), ...additions }]
      : await real.clustersWithMaterial(material);
    return stores === undefined ? clusters : clusters?.map(stores === 'connected' ? connect : disconnect);
  },
});

/**
 * Returns an HSM source in which no quorum of administrators can be bypassed. Clusters without a quorum get
 * the smallest possible quorum, which is two.
 */
export const simulateQuorum = (hsms: HsmFacts): HsmFacts => ({
  ...hsms,
  clustersWithMaterial: async (material) =>
    (await hsms.clustersWithMaterial(material))?.map(({ quorum, ...cluster }) =>
      quorum
        ? {
            ...cluster,
            quorum: { ...quorum, size: Math.max(2, quorum.size), gaps: [], backups: [], serverBackups: [] },
          }
        : cluster,
    ),
});

/**
 * Returns a simulated cluster: unlocked, with one backup, behind a connected key store.
 *
 * The cluster is in the state in which the steps of encryption-option-text.ts leave a real one. `key-store
 * create` saves the cluster's secrets on the machine where it runs, which in the worst case is the server.
 * Only the steps for the owner's own HSMs move those secrets away. If the operator has `hsmHosts`, any other
 * cluster runs on those.
 */
function newCluster(id: NewCluster, now: number, hsmHosts: readonly string[]): HsmCluster {
  const isOwn = id === newClusters.own;
  const isRemote = !isOwn && hsmHosts.length > 0;
  const hosts = isRemote ? hsmHosts : [isOwn ? OWN_MACHINE : undefined];
  const idOn = (host: string | undefined) => (isRemote ? `${id} on ${host}` : id);
  const userOn = (host: string | undefined) => (isOwn ? 'of your HSMs' : host && hsmHostUser(host));
  return {
    id,
    mode: 'manual',
    isOnOwnMachine: isOwn,
    members: hosts.map((host) => ({ id: idOn(host), host, user: userOn(host), isUnlocked: true })),
    backups: hosts.map((host) => ({ id: idOn(host), until: undefined, host, sealOpens: false })),
    savedSecrets: isOwn
      ? []
      : [
          {
            host: undefined,
            from: now,
            to: undefined,
            removal: secretsTagCommand('CLUSTER_ID', 'elsewhere'),
          },
        ],
    open: isRemote ? { machines: hsmHosts.map((host) => [host]), from: now, to: undefined } : undefined,
    extractable: false,
    store: {
      id: NEW_STORE,
      isConnected: true,
      canConnect: true,
      passwordDiscarded: false,
      passwordSince: now,
    },
  };
}

const disconnect = (cluster: HsmCluster): HsmCluster => ({
  ...cluster,
  store: cluster.store && {
    ...cluster.store,
    isConnected: false,
    canConnect: false,
    passwordDiscarded: true,
  },
});

const connect = (cluster: HsmCluster): HsmCluster => ({
  ...cluster,
  members: cluster.members.map((member) => ({ ...member, isUnlocked: true })),
  store: cluster.store && { ...cluster.store, isConnected: true, canConnect: true, passwordDiscarded: false },
});

/** Whether the key was imported, and its owner has deleted the material and can import it again. */
export const awaitsImport = ({ record, materials }: KeyHistory): boolean =>
  record?.origin === 'EXTERNAL' && materials.some((each) => each.backend === 'engine' && !isPresent(each));

/** Whether the owner must connect, unlock or import a key before the data can be used. */
export const isWithdrawn = ({ keys }: FoundSubject, { holdings }: Collected): boolean =>
  keys.some(awaitsImport) ||
  holdings.some(
    ({ cluster: { store, members } }) =>
      store?.isConnected === false || members.some((each) => !each.isUnlocked),
  );

/** Returns the subject after its deleted key material has been imported again. */
export function simulateImported(found: FoundSubject, now: number): FoundSubject {
  const imported = (each: MaterialHistory): MaterialHistory =>
    isPresent(each) ? each : { ...each, storagePeriods: [...each.storagePeriods, { begin: at(now) }] };
  const keys = found.keys.map((key) =>
    awaitsImport(key) ? { ...key, isSupposed: true, materials: key.materials.map(imported) } : key,
  );
  return { ...found, keys };
}

export const tenantsIn = (facts: readonly Fact[]): readonly string[] =>
  factsOfKind(facts, 'party').flatMap(({ party, kind, owner }) =>
    kind === 'tenant' && owner === TENANT ? party : [],
  );

/**
 * Returns a function that adds facts (inputs of the custody rules) stating that the tenant has the only
 * external copy of these materials.
 */
export const heldByTenant = (materials: readonly string[]) => (facts: readonly Fact[]) => [
  ...facts,
  ...tenantsIn(facts).flatMap((party) =>
    materials.flatMap((material) => withBasis(assumed('the question'), { fact: 'sole', party, material })),
  ),
];

/** Returns key material that is generated now, in a new cluster or else in the engine. */
export function newMaterial(account: AccountId, now: number, clusterId?: NewCluster): MaterialHistory {
  const made = { event: 'made', time: now, eventId: '', holders: [], fingerprint: '' } as const;
  const common = { id: NEW_MATERIAL, lineage: [made], sourceHsms: [] };
  if (clusterId === undefined) return { ...common, backend: 'engine', storagePeriods: [{ begin: at(now) }] };
  const place = { account, region: HOME_REGION, clusterId, storeId: undefined };
  const inHsm = { ...place, lineage: undefined, made: now, erased: undefined };
  return { ...common, backend: 'hsm', storagePeriods: [], inHsm };
}

/** Returns key material that is generated now in a real key store, and so shares the history of its HSMs. */
export function newMaterialIn(
  { account, region, clusterId, id }: KeyStoreRecord,
  now: number,
): MaterialHistory {
  const inHsm = {
    account,
    region,
    clusterId,
    storeId: id,
    lineage: NEW_MATERIAL,
    made: now,
    erased: undefined,
  };
  return { ...newMaterial(account, now), backend: 'hsm', storagePeriods: [], inHsm };
}

/**
 * Returns the same material, generated in hardware if the account has a declared hardware HSM on the server.
 */
export const preferHardware = ({ inHsm, ...material }: MaterialHistory): MaterialHistory => ({
  ...material,
  ...(inHsm && { inHsm: { ...inHsm, prefersHardware: true } }),
});

const at = (time: number) => ({ time, entry: '' });

/** Returns the material after its import into KMS. The HSMs keep their copy. */
export function exportToKms({ inHsm, ...material }: MaterialHistory, now: number): MaterialHistory {
  if (inHsm === undefined) return material;
  return { ...material, backend: 'engine', storagePeriods: [{ begin: at(now) }], sourceHsms: [inHsm] };
}

/** Applies the changes that concern the subject's keys. */
export function simulateSubject(found: FoundSubject, whatIf: readonly WhatIf[], now: number): FoundSubject {
  const moved = {
    ...(whatIf.includes('own-hsms') ? inOwnHsms(found, now) : found),
    ...(whatIf.includes('disconnected') && { supposed: { ...found.supposed, isDisconnected: true } }),
  };
  if (!whatIf.includes('exported')) return moved;
  const keys = moved.keys.map((key) =>
    key.materials.some(({ inHsm }) => inHsm !== undefined)
      ? { ...key, isSupposed: true, materials: key.materials.map((each) => exportToKms(each, now)) }
      : key,
  );
  return { ...moved, keys };
}

/**
 * Returns the subject under a key in the owner's own HSMs. The material is new, because moving the old
 * material would not undo its past exposure. A KMS key keeps its policy and grants.
 */
function inOwnHsms(found: FoundSubject, now: number): FoundSubject {
  const materials = [newMaterial(found.account, now, newClusters.own)];
  const keys = found.keys.map(
    (key): KeyHistory => ({
      ...(key.record ? key : { nameInFacts: NEW_KEY, account: key.account }),
      materials,
      isSupposed: true,
    }),
  );
  return {
    ...found,
    subject: 'key' in found.subject ? { key: keys[0]?.nameInFacts ?? NEW_KEY } : found.subject,
    keys,
    materials: [NEW_MATERIAL],
    earlier: [],
    disk: found.disk && { ...found.disk, supposed: 'replaced' },
  };
}
