/** Formats the sections of `lockholm status` about HSM clusters and custom key stores. */

import { onTenantHosts, restoreCommand } from '@lockholm/base/text/hsm-commands';
import type { HsmStatus, ShownCluster, ShownKeyStore } from '@lockholm/cloudhsm/operator/hsm-status';
import { namedKeys } from '../../hsm-client/backup-report.ts';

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
    ...[...revertedText(cluster), ...lackingText(cluster), ...backupText(cluster)].map((line) => `  ${line}`),
  ]);

const restoreLine = ({ ClusterId, Region, TenantHosts }: ShownCluster): string =>
  `  ${onTenantHosts(restoreCommand(ClusterId, Region), TenantHosts)}`;

const revertedText = (cluster: ShownCluster): readonly string[] =>
  cluster.RevertedHsms === undefined
    ? []
    : [`REVERTED to an earlier state: ${cluster.RevertedHsms.join(', ')}`, restoreLine(cluster)];

function lackingText(cluster: ShownCluster): readonly string[] {
  const { Hsms, KeysMissingFromHsms: keys, IsRecoverable } = cluster;
  if (keys.length === 0) return [];
  const lacking = Hsms.length === 0 ? 'NO HSM has its KMS keys' : 'its HSMs LACK KMS keys';
  return [
    `${lacking} (${keys.length}): ${namedKeys(keys)}`,
    IsRecoverable ? restoreLine(cluster) : '  No backup has those keys.',
  ];
}

function backupText(cluster: ShownCluster): readonly string[] {
  const { ClusterId, Changed, IsDifferent, Problem, HsmBackupCreated: created } = cluster;
  const where = cluster.NotSent === undefined ? '' : ', which may be only on its machine';
  const isActivated = cluster.State === 'ACTIVE' || cluster.State === 'DEGRADED';
  if (!isActivated) return [];
  const isComplete = !Changed && cluster.MissingKeys === 0;
  if (isComplete)
    return [`${cluster.Device === undefined ? 'all' : 'all else'} in its backup of ${created}${where}`];
  const canBackUp = IsDifferent && Problem === undefined && !cluster.IsRecoverable && !cluster.RevertedHsms;
  return [
    ...(created === undefined
      ? ['IN NO BACKUP']
      : [
          `${kmsKeysText(cluster)} its backup of ${created}${where}`,
          IsDifferent
            ? 'the HSMs have CHANGED since that backup'
            : 'its other keys and users are not checked',
        ]),
    ...(canBackUp ? [`  lockholm hsm backup --cluster-id ${ClusterId}`] : []),
  ];
}

/** Returns the start of a line about a backup, which says whether that backup has the KMS keys. */
function kmsKeysText({ KmsKeys, IsChecked, MissingKeys, FirstMissingKeys }: ShownCluster): string {
  if (!IsChecked) return `its KMS keys (${KmsKeys}) are not checked in`;
  if (MissingKeys === 0) return `its KMS keys (${KmsKeys}) are in`;
  return `${MissingKeys} of its KMS keys (${namedKeys(FirstMissingKeys)}) are NOT IN`;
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
