/** The state of HSM clusters and custom key stores for `lockholm status`, with advice on each problem. */

import { flag, listOf, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import { IN_RECOVERY_FOLDER } from '@lockholm/base/aws/secrets-tag';
import { addressText } from '@lockholm/base/net/address';
import { RENEW_COMMAND } from '@lockholm/base/text/hsm-commands';
import { digestFallbackTexts } from '@lockholm/base/wire/digest-fallback';
import type { ExternalStoreRecord, KeyStoreRecord, KeyStores } from '@lockholm/kms';
import type { CloudHsm } from '../dependencies.ts';
import { expiryOfCluster, hasExpired } from '../lifecycle/certificates.ts';
import { awaitsUnlockCode, clusterState, isServing } from '../lifecycle/describe.ts';
import { hsmCommand } from '../lifecycle/hsm-command.ts';
import { hsmProblem, isDead } from '../lifecycle/hsm-problem.ts';
import { addressOf } from '../machines/addresses.ts';
import { machineProblem } from '../machines/placement.ts';
import type { ClusterRecord, HsmRecord } from '../model/cluster.ts';
import { onHostsOf, restoreCommandOf, tenantHostsOf, unlockCommandOf } from '../model/tenant-hosts.ts';
import type { ClusterBackups } from './cluster-backups.ts';
import { savedClusterMembers, shownSavedCluster } from './saved-clusters.ts';

const advice = {
  /** The problem. Absent if there is none. */
  Problem: text,
  /** The command that fixes the problem, if there is one. */
  Command: text,
} as const;
const adviceShape = structure(advice, ['Problem', 'Command']);
const hsm = structure(
  {
    HsmId: text,
    Address: text,
    /** The state that the HSM reports, or `unknown` while it does not run. */
    State: text,
    /** The reason why the HSM signs digests in JavaScript, if it does. */
    DigestFallback: text,
    ...advice,
  },
  ['DigestFallback', 'Problem', 'Command'],
);
const cluster = structure(
  {
    ...savedClusterMembers,
    /** The state that DescribeClusters shows. */
    State: text,
    /** How the HSMs are unlocked: manually or automatically. */
    Start: text,
    /**
     * When the certificate of the cluster or of its CA expires (ISO 8601). Absent until the cluster is
     * initialized.
     */
    CertificateExpires: text,
    Hsms: listOf(hsm),
    /** The addresses of the owner's machines that run the HSMs. The secrets belong there, and not here. */
    TenantHosts: listOf(text),
    /**
     * The ids of HSMs that were deleted while their machine could not be reached, and still have their keys.
     */
    UnerasedHsms: listOf(text),
    /** The unerased HSMs that were marked as lost. They are not erased even if their machine returns. */
    LostHsms: listOf(text),
    /** Set if its secrets were saved in the recovery folder, and no other copy was declared since. */
    HasSecretsInRecoveryFolder: flag,
  },
  [
    'CertificateExpires',
    'HasSecretsInRecoveryFolder',
    'Device',
    'NotSent',
    'HsmBackupId',
    'HsmBackupCreated',
    'Problem',
    'RevertedHsms',
  ],
);
const keyStore = structure(
  {
    CustomKeyStoreId: text,
    CustomKeyStoreName: text,
    AccountId: text,
    Region: text,
    ClusterId: text,
    ConnectionState: text,
    /** Whether its KMS keys can be used now. */
    Usable: flag,
    /** Whether it is connected, but refuses new keys for lack of two active HSMs in different zones. */
    RefusesNewKeys: flag,
    ...advice,
  },
  ['ClusterId', 'RefusesNewKeys', 'Problem', 'Command'],
);
export const hsmStatusMembers = { HsmClusters: listOf(cluster), KeyStores: listOf(keyStore) } as const;
const hsmStatusShape = structure(hsmStatusMembers);

export type HsmStatus = ValueOf<typeof hsmStatusShape>;
export type ShownCluster = ValueOf<typeof cluster>;
export type ShownKeyStore = ValueOf<typeof keyStore>;
type ShownHsm = ValueOf<typeof hsm>;
type Advice = ValueOf<typeof adviceShape>;

export interface HsmStatusParts {
  readonly cloudHsm: CloudHsm;
  readonly keyStores: KeyStores;
  readonly clusterBackups: ClusterBackups;
}

/** Returns the state of the clusters and custom key stores of all accounts. Deleted clusters are omitted. */
export async function hsmStatus({ cloudHsm, keyStores, clusterBackups }: HsmStatusParts): Promise<HsmStatus> {
  const rows = await Array.fromAsync(cloudHsm.clusters.intact(), ({ value }) => value);
  const clusters = new Map(rows.map((value) => [value.id, value]));
  const stores = await Array.fromAsync(keyStores.everywhere(), ({ value }) => value);
  return {
    HsmClusters: (await clusterBackups.describe()).flatMap((saved) => {
      const found = clusters.get(saved.id);
      return found === undefined ? [] : [{ ...shownSavedCluster(saved), ...shownCluster(found, cloudHsm) }];
    }),
    KeyStores: [
      ...stores.map((store) => shownKeyStore(store, clusters.get(store.clusterId), cloudHsm)),
      ...(await keyStores.allExternal()).map(shownExternalStore),
    ],
  };
}

const shownCluster = (of: ClusterRecord, parts: CloudHsm) => ({
  State: clusterState(of, parts.host).State,
  Start: of.start,
  ...(of.initialization && { CertificateExpires: new Date(expiryOfCluster(of)).toISOString() }),
  Hsms: of.hsms.map((each) => shownHsm(of, each, parts)),
  TenantHosts: tenantHostsOf(of),
  UnerasedHsms: of.lost?.map(({ id }) => id) ?? [],
  LostHsms: of.lost?.flatMap(({ id, markedLost }) => (markedLost === undefined ? [] : id)) ?? [],
  ...((of.secretsOn?.[IN_RECOVERY_FOLDER] ?? 0) > (of.secretsOn?.elsewhere ?? 0) && {
    HasSecretsInRecoveryFolder: true,
  }),
});

function shownHsm(of: ClusterRecord, each: HsmRecord, parts: CloudHsm): ShownHsm {
  const problem = hsmProblem(of, each, parts.host);
  const command = hsmCommand(of, each, parts);
  const fallback = parts.host.status(each.id)?.digestFallback;
  return {
    HsmId: each.id,
    Address: addressText(addressOf(of, each, parts)),
    State: parts.host.state(each.id) ?? 'unknown',
    ...(fallback && { DigestFallback: digestFallbackTexts[fallback] }),
    ...(problem !== undefined && { Problem: problem.message }),
    ...(command !== undefined && { Command: onHostsOf(of, command) }),
  };
}

function shownKeyStore(store: KeyStoreRecord, of: ClusterRecord | undefined, parts: CloudHsm): ShownKeyStore {
  const serving = of?.hsms.filter((each) => isServing(of, each, parts.host)) ?? [];
  const isServed = serving.some(({ id }) => !parts.host.status(id)?.deviceProblem);
  return {
    CustomKeyStoreId: store.id,
    CustomKeyStoreName: store.name,
    AccountId: store.account,
    Region: store.region,
    ClusterId: store.clusterId,
    ConnectionState:
      store.state === 'CONNECTED' && of !== undefined && hasExpired(of) ? 'FAILED' : store.state,
    Usable: store.state === 'CONNECTED' && isServed,
    RefusesNewKeys: store.state === 'CONNECTED' && new Set(serving.map(({ zone }) => zone)).size < 2,
    ...storeAdvice(store, of, isServed, parts),
  };
}

const shownExternalStore = ({
  id,
  name,
  account,
  region,
  state,
  error,
}: ExternalStoreRecord): ShownKeyStore => ({
  CustomKeyStoreId: id,
  CustomKeyStoreName: name,
  AccountId: account,
  Region: region,
  ConnectionState: state,
  Usable: state === 'CONNECTED',
  ...(state === 'FAILED' && {
    Problem: `Its keys cannot be used: ${error}. Follow docs/reference/hsm.md#connection-errors-of-external-key-stores for that error code.`,
  }),
});

/**
 * Returns a key store's problem and the command that fixes it. A store that a user has disconnected has no
 * problem.
 */
function storeAdvice(
  { id, region, state, error }: KeyStoreRecord,
  of: ClusterRecord | undefined,
  isServed: boolean,
  parts: CloudHsm,
): Advice {
  if (state !== 'DISCONNECTED' && of !== undefined && hasExpired(of))
    return {
      Problem:
        'The certificate of its cluster has expired, so its keys cannot be used until that is renewed.',
      Command: onHostsOf(of, `${RENEW_COMMAND} --cluster-id ${of.id}`),
    };
  if (state === 'FAILED')
    return {
      Problem: `Its keys cannot be used: ${error}. Disconnect it, follow docs/reference/hsm.md#connection-errors-of-custom-key-stores for that error code, and connect it.`,
      Command: `aws kms disconnect-custom-key-store --custom-key-store-id ${id} --region ${region}`,
    };
  if (isServed || state === 'DISCONNECTED') return {};
  const command = of && reviveCommand(of, parts);
  return {
    Problem: `No HSM of its cluster is available, so ${state === 'CONNECTED' ? 'its keys cannot be used' : `it stays ${state}`}.`,
    ...(command !== undefined && { Command: command }),
  };
}

/** Returns the command that gives a cluster an HSM that serves. */
function reviveCommand(of: ClusterRecord, parts: CloudHsm): string | undefined {
  const { hsms } = of;
  if (hsms.some((each) => awaitsUnlockCode(of, each, parts.host))) return unlockCommandOf(of);
  const isGone = (each: HsmRecord) =>
    isDead(of, each, parts.host) || machineProblem(of, each, parts.host) !== undefined;
  if (hsms.length === 0 || hsms.some(isGone)) return restoreCommandOf(of);
  const command = hsms.map((each) => hsmCommand(of, each, parts)).find((each) => each !== undefined);
  return command && onHostsOf(of, command);
}
