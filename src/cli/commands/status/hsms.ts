/** Formats the sections of `lockholm status` about HSM clusters and custom key stores. */
import type { HsmStatus, ShownCluster, ShownKeyStore } from '@lockholm/cloudhsm/operator/hsm-status';
import { missingKeys } from '../backup/clusters.ts';

/** Returns the status lines of each cluster, its HSMs and its backup. */
export const clustersText = ({ HsmClusters: clusters }: HsmStatus): readonly string[] =>
  clusters.flatMap((cluster) => [
    `${cluster.ClusterId} of ${cluster.AccountId}, ${cluster.Region}: ${cluster.State}, ${cluster.Start}`,
    ...cluster.Hsms.flatMap(({ HsmId, Address, State, Problem, Command }) => [
      `  ${HsmId} at ${Address}: ${Command === undefined && Problem !== undefined ? `${State}. ${Problem}` : State}`,
      ...(Command === undefined ? [] : [`    ${Command}`]),
    ]),
    ...(cluster.CertificateExpires === undefined
      ? []
      : [`  certificate until ${cluster.CertificateExpires}`]),
    ...cluster.UnerasedHsms.map((id) =>
      cluster.LostHsms.includes(id)
        ? `  ${id}: marked as lost. Its machine may still have the keys.`
        : `  ${id}: deleted, but NOT ERASED. Its machine has the keys until it connects again.`,
    ),
    ...(cluster.Device === undefined
      ? []
      : [`  keys in the hardware HSM ${cluster.Device}, and in no backup of Lockholm`]),
    ...(cluster.NotSent === undefined ? [] : [`  NOT BACKED UP off its machine. ${cluster.NotSent}`]),
    ...backupText(cluster).map((line) => `  ${line}`),
  ]);

function backupText(cluster: ShownCluster): readonly string[] {
  const { ClusterId, Changed, MissingKeys, Problem, HsmBackupCreated: created } = cluster;
  const where = cluster.NotSent === undefined ? '' : ', which may be only on its machine';
  if (!Changed && MissingKeys === 0)
    return created === undefined
      ? []
      : [`${cluster.Device === undefined ? 'all' : 'all else'} in its backup of ${created}${where}`];
  const isCertain = MissingKeys > 0 || cluster.Hsms.every(({ State }) => State !== 'unknown');
  return [
    created === undefined
      ? 'IN NO BACKUP'
      : `${isCertain ? 'CHANGED' : 'MAY HAVE CHANGED'} since its newest backup, of ${created}`,
    ...missingKeys(cluster),
    Problem === undefined
      ? `  lockholm hsm backup --cluster-id ${ClusterId}`
      : 'unlock it, then: lockholm hsm backup',
  ];
}

/** Returns a status line for each key store, followed by the command that fixes its problem, if any. */
export const keyStoresText = ({ KeyStores: stores }: HsmStatus): readonly string[] =>
  stores.flatMap((store) => [
    storeText(store),
    ...(store.Command === undefined ? [] : [`  ${store.Command}`]),
  ]);

const NO_NEW_KEYS = 'It CANNOT TAKE NEW KEYS, which needs two active HSMs in different zones.';

const storeText = (store: ShownKeyStore): string =>
  `${store.CustomKeyStoreId} (${store.CustomKeyStoreName}) of ${store.AccountId}, ${store.Region}: ` +
  [
    store.ConnectionState,
    ...(store.Problem === undefined ? [] : [store.Problem]),
    ...(store.Usable && store.RefusesNewKeys ? [NO_NEW_KEYS] : []),
  ].join('. ');
