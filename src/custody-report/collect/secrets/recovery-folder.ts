/**
 * Produces the custody report's facts (the input of its rules) about those who keep the recovery folder, in
 * which `lockholm init` puts copies of the seal, the root access keys and the secret files of the settings.
 * `lockholm key-store create` adds the secrets of HSM clusters.
 *
 * The folder is usually in a safe, where the server cannot see it. So every holder of the seal counts as
 * keeping the folder, and the folder counts as up to date. credentials.ts covers a folder that is still on
 * the machine.
 *
 * A "keeper" of the folder can use its access keys to obtain sessions and other access keys, which stay valid
 * after the folder's keys are deleted. The audit log's summary shows which principal obtained a credential,
 * but not which access key signed the call. So every credential that the folder's principals have obtained
 * counts as held by the present and former keepers.
 */

import { FIRST_ACCOUNT, rootArn } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { partiesIn } from '@lockholm/custody-rules/defaults';
import { CLEAR, type Fact, type FactOf, factsOfKind } from '@lockholm/custody-rules/facts';
import {
  administratorName,
  credentialName,
  KEPT_RECOVERY_FOLDER,
  SEAL,
  SLOT_HOLDERS,
  unlockName,
} from '@lockholm/custody-rules/names';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { ADMINISTRATOR } from '@lockholm/platform/auth/administrator';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { FileSecret } from '@lockholm/settings/path-facts';
import { type Credentials, type Issued, type Machine, originOf, type Sources } from '../../sources/index.ts';
import { type AccessPeriod, exposures } from '../shared/exposures.ts';
import type { ClusterWithMaterial } from '../shared/holdings.ts';

/** Whether the folder has a copy of each secret file. Each setting states that as its `recoveryFiles`. */
const isCopied: Readonly<Record<FileSecret, boolean>> = {
  'bucket-credentials': true,
  'database-password': true,
  'volume-host-key': true,
  'key-host-key': false,
  'init-material': false,
};

/**
 * Whether the folder may have the access keys of this principal: the first account's root user, or the root
 * user or the first administrator of the company's account.
 */
const isInFolder = (
  { companyAccounts = [] }: Machine,
  { account, principal }: Pick<Credentials, 'account' | 'principal'>,
): boolean =>
  companyAccounts.includes(account)
    ? principal === rootArn(account) || principal === `arn:aws:iam::${account}:user/${ADMINISTRATOR}`
    : principal === rootArn(FIRST_ACCOUNT);

/** Returns the access keys that the folder may have, and those that may have been created with them. */
export const accessKeysOfKeepers = (
  machine: Machine,
  credentials: readonly Credentials[],
): readonly Credentials[] =>
  machine.hasRecoveryFolder
    ? credentials.filter((key) => key.isFromRecoveryFolder || isInFolder(machine, key))
    : [];

/**
 * Finds the credentials that may have been obtained with the folder's access keys. Returns `credentials` with
 * `isFromRecoveryFolder` set, and the accounts in which such a session may still be valid.
 */
export async function traceRecoveryKeys(
  { rows, now, sessionKeysSince }: Sources,
  machine: Machine,
  issued: Issued,
  credentials: readonly Credentials[],
): Promise<Pick<Context, 'credentials' | 'accountsWithKeeperSessions'>> {
  if (!machine.hasRecoveryFolder) return { credentials, accountsWithKeeperSessions: [] };
  const principals = new Set<string>();
  for await (const { value } of scanAll(rows, accessKeyTable, ''))
    if (isInFolder(machine, value)) principals.add(`${value.account}/${value.user ?? value.account}`);
  const accounts = [FIRST_ACCOUNT, ...(machine.companyAccounts ?? [])];
  const keyIds = new Set<string>();
  const withSessions = new Set<string>();
  for (const delivery of issued.all) {
    const { accessKeyId, of, last, sessionKeyCreated = Infinity } = delivery;
    // Skip sessions that have expired, or whose signing key has been retired.
    if (last <= now() || sessionKeyCreated < sessionKeysSince()) continue;
    await yieldIfDue();
    // The first holders cover a principal whose access keys from the folder have been deleted.
    const isFromFolder =
      !issued.holdersOf(delivery).isDisjointFrom(principals) ||
      issued.firstHoldersOf(delivery).some((holder) => accounts.includes(originOf(holder)));
    if (!isFromFolder) continue;
    if (accessKeyId === undefined) withSessions.add(originOf(of));
    else keyIds.add(accessKeyId);
  }
  // An access key from a time that the audit log does not cover may have come from the folder too.
  const isTraced = ({ accessKeyId, created }: Credentials) =>
    keyIds.has(accessKeyId) || created <= issued.unknownUntil;
  return {
    credentials: credentials.map((key) => (isTraced(key) ? { ...key, isFromRecoveryFolder: true } : key)),
    accountsWithKeeperSessions: [...withSessions],
  };
}

interface Context {
  readonly machine: Machine;
  /** The active access keys. */
  readonly credentials: readonly Credentials[];
  readonly accountsWithKeeperSessions: readonly string[];
  readonly accessPeriods: readonly AccessPeriod[];
  readonly holdings: readonly ClusterWithMaterial[];
  readonly formerHoldings: readonly ClusterWithMaterial[];
}

/** Returns the parties that have the seal's file. Those who can only open one of its slots do not. */
const keepersIn = (holders: readonly FactOf<'holder'>[]): readonly string[] =>
  partiesIn(holders.filter(({ party, secret }) => secret === SEAL && party !== SLOT_HOLDERS));

/** A secret that a keeper may have, with the `time` since which it may have had it. */
interface KeptSecret {
  readonly secret: string;
  readonly time: number;
}

function secretsOfClusters({ holdings, formerHoldings }: Context): readonly KeptSecret[] {
  const since = new Map(
    [...holdings, ...formerHoldings].map(({ cluster }) => [cluster.id, cluster.inRecoveryFolderSince]),
  );
  return [...since].flatMap(([id, time]) =>
    time === undefined ? [] : [unlockName(id), administratorName(id)].map((secret) => ({ secret, time })),
  );
}

function secretsOfServer(
  { machine, credentials, accountsWithKeeperSessions }: Context,
  facts: readonly Fact[],
): readonly KeptSecret[] {
  if (!machine.hasRecoveryFolder) return [];
  const inFolder = [
    ...accessKeysOfKeepers(machine, credentials).map(({ account, created, isFromRecoveryFolder }) => ({
      secret: credentialName(account),
      time: isFromRecoveryFolder ? 0 : created,
    })),
    ...accountsWithKeeperSessions.map((account) => ({ secret: credentialName(account), time: 0 })),
    // The age of a secret file is not known.
    ...Object.entries(isCopied).flatMap(([secret, isThere]) => (isThere ? { secret, time: 0 } : [])),
  ];
  // The other facts mention a secret only if it leads to the evaluated data.
  const relevant = new Set([
    ...factsOfKind(facts, 'stored').map(({ secret }) => secret),
    ...factsOfKind(facts, 'accepts').map(({ credential }) => credential),
  ]);
  return inFolder.filter(({ secret }) => relevant.has(secret));
}

/**
 * Returns the facts about the secrets in the folder, and about its present and former keepers. `facts` are
 * the other facts about the evaluated data, and MUST include those about the secret files.
 */
export function recoveryFolderFacts(context: Context, facts: readonly Fact[]): readonly Fact[] {
  const { accessPeriods } = context;
  const secrets = [...secretsOfServer(context, facts), ...secretsOfClusters(context)];
  if (secrets.length === 0) return [];
  const place = KEPT_RECOVERY_FOLDER;
  const keepersOf = ({ people, holdersAtWorst }: AccessPeriod) =>
    keepersIn([...people.each('holder'), ...holdersAtWorst]);
  return [
    ...withBasis(
      assumed('whoever keeps the seal keeps the recovery folder, with all its secrets'),
      ...keepersIn(factsOfKind(facts, 'holder')).map((party) => ({ fact: 'reader', party, place }) as const),
      ...secrets.map(({ secret }) => ({ fact: 'stored', secret, place, under: CLEAR }) as const),
    ),
    ...secrets.flatMap(({ secret, time }) =>
      exposures(secret, [{ begin: { time, entry: '' } }], accessPeriods, keepersOf),
    ),
  ];
}
