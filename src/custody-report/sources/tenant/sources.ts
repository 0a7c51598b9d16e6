/**
 * Builds one tenant's view of the server: `Sources` from which everything about other accounts is removed.
 * The later stages run the same code for a tenant as for the operator, so this view is what keeps tenants
 * apart. See docs/internals/custody-model.md#a-tenants-report.
 *
 * Each source is treated in one of three ways:
 *
 * - State that all tenants share, such as the machine and its seal, is passed on unchanged.
 * - Records that belong to an account, such as rows and declarations, are filtered. Hiding a declaration
 *   cannot understate access, because the report assumes the worst about whatever is not declared.
 * - Records that the tenant needs but that name others, such as who received its data, are redacted.
 *
 * Each source is listed explicitly, so a new required source is a type error until it has been reviewed.
 */

import { isDeepStrictEqual } from 'node:util';
import { type AccountId, accountInArn } from '@lockholm/base/ids';
import { type ClusterRecord, clusterTable } from '@lockholm/cloudhsm';
import { HIDDEN_ACCOUNT, issuerOfParty, type Names } from '@lockholm/custody-rules/names';
import { lineageIds } from '@lockholm/kms';
import { type Delivery, ISSUED, UNKNOWN_HOLDER } from '@lockholm/platform/audit/views/deliveries';
import type { KeyOutputs } from '@lockholm/platform/audit/views/key-outputs';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { entityTable, idPrefixes } from '@lockholm/platform/auth/directory/entity';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { listActions } from '@lockholm/platform/service/custodians/actions';
import { getRules } from '@lockholm/platform/service/custodians/rules';
import { bucketsByAccount, s3RootTable } from '@lockholm/s3';
import type { ClusterParts } from '../hsms/cluster-parts.ts';
import { Clusters } from '../hsms/clusters.ts';
import { registerOf } from '../machines/register.ts';
import {
  type Declared,
  type DeclaredSince,
  missingDeclarations,
  type SuppliedIssuer,
} from '../records/declarations.ts';
import { originOf } from '../records/issued.ts';
import { principalLookups } from '../records/principals.ts';
import type { KnownBackup, Machine, Sources } from '../sources.ts';
import { declarationsFor, type Viewer } from './declarations.ts';
import { rowsOfAccount } from './rows.ts';

const DAMAGE_WARNING =
  'Some stored data of this server is damaged. Until it is repaired, this answer may ignore declarations, and assume the worst instead.';

/** Returns the sources as `account` may see them. `clusters` are the parts from which `all.hsm` was built. */
export async function restrictSources(
  all: Sources,
  clusters: ClusterParts,
  account: AccountId,
): Promise<Sources> {
  const rows = rowsOfAccount(all.rows, account);
  const ownClusters = await Array.fromAsync(scanAll(rows, clusterTable, ''), ({ value }) => value);
  const clusterIds = new Set(ownClusters.map(({ id }) => id));
  const hsm = restrictClusters({ ...clusters, rows }, ownClusters, all.hsm.hostsForNewHsms(account));
  const auditEntries = await all.declarationsEntries();
  const history = await all.declarations();
  const everDeclared = [all.declared, ...history.map(({ facts }) => facts)].flat();
  const viewer = await describeViewer(all, account, {
    hsmNames: await hsm.names(),
    resourceIds: await listResourceIds(rows, everDeclared),
    issuers: await listIssuers(all, rows, account),
  });
  const damageWarnings = viewer.isAffectedByDamage && everDeclared.length > 0 ? [DAMAGE_WARNING] : [];
  const visibleHistory = restrictHistory(viewer, account, history);
  return {
    viewer: account,

    // Shared by all tenants.
    principals: principalLookups(all),
    now: all.now,
    machine: all.machine,
    isNode: all.isNode,
    filesTogether: all.filesTogether,
    domainKeys: all.domainKeys,
    sessionKeysSince: all.sessionKeysSince,
    isDevFolder: all.isDevFolder,
    unusableReason: all.unusableReason,
    erasurePending: all.erasurePending,
    isBucketKeyOpen: all.isBucketKeyOpen,
    isMaterialWithheld: all.isMaterialWithheld,
    checksNoSignatures: all.checksNoSignatures,
    warnings: async () => [...(await all.warnings()), ...damageWarnings],

    // Filtered.
    rows,
    hsm,
    approvedActions: () => listActions(all.rows, account),
    keyWarnings: () => all.keyWarnings(account),
    declared: declarationsFor(viewer, all.declared),
    declarations: async () => visibleHistory,
    // The report uses these entries to detect gaps in the history, so the tenant needs only the gaps.
    declarationsEntries: () => missingDeclarations(auditEntries, history),

    // Redacted.
    suppliedIssuers: async () => redactIssuers(account, await all.suppliedIssuers()),
    backups: async () => (await all.backups()).map((backup) => redactBackup(backup, clusterIds)),
    keyOutputs: async (arn) => redactKeyOutputs(account, await all.keyOutputs(arn)),
    deliveries: async (topic) => redactDeliveries(account, await all.deliveries(topic)),
  };
}

/**
 * Returns the facts of the account's `own` HSM clusters. The settings also name the machines of other
 * accounts' HSMs, so only the `usable` hosts stay, which may get this account's new HSMs. The server's
 * default HSM host (`otherMachine`) also stays if the account has a remote cluster whose row does not record
 * its machines.
 */
function restrictClusters(
  clusters: ClusterParts,
  own: readonly ClusterRecord[],
  usable: readonly string[],
): Clusters {
  const usesUnrecordedMachine = own.some(({ elsewhere, machines }) => elsewhere && !machines);
  const otherMachine = usesUnrecordedMachine ? clusters.otherMachine : undefined;
  return new Clusters({ ...clusters, otherMachine, hsmHosts: usable.map((host) => ({ host })) });
}

/**
 * Returns the history of the declarations that the viewer may see. An entry that changes none of them is
 * dropped, because its time would reveal a change for another tenant.
 */
function restrictHistory(
  viewer: Viewer,
  account: AccountId,
  history: readonly DeclaredSince[],
): readonly DeclaredSince[] {
  const entries = history.map((entry) => ({
    ...entry,
    // `event` is the ID of an entry in the operator's audit log, which a tenant cannot read.
    event: '',
    facts: declarationsFor(viewer, entry.facts),
    issuers: redactIssuers(account, entry.issuers ?? []),
  }));
  // `from` is the entry's time, which always differs.
  return entries.filter((entry, i) => !isDeepStrictEqual(entry, { ...entries[i - 1], from: entry.from }));
}

/** The names by which a declaration can refer to an account's property. */
interface Property {
  /** The names of its HSMs' machines, users, processes, places and secrets. */
  readonly hsmNames: Names;
  /** The result of `listResourceIds`. */
  readonly resourceIds: ReadonlySet<string>;
  readonly issuers: readonly string[];
}

/**
 * Returns the tests by which declarations.ts decides whether a name in a declaration belongs to another
 * account.
 *
 * If a row of another account is damaged, that account's names are not known, so every name that may be one
 * of them counts as foreign. `isAffectedByDamage` is then set, because more is hidden than usual.
 */
async function describeViewer(
  all: Sources,
  account: AccountId,
  own: Property,
): Promise<Viewer & { readonly isAffectedByDamage: boolean }> {
  const accounts = await Array.fromAsync(scanAllPastDamage(all.rows, accountTable, ''));
  const otherAccounts = accounts.filter(({ id }) => id !== account);
  const otherIdsAndNames = new Set(otherAccounts.flatMap(({ id, value }) => [id, value?.name]));
  const hasDamagedAccount = otherIdsAndNames.has(undefined);
  const isOtherAccount = (name: string) =>
    otherIdsAndNames.has(name) || (hasDamagedAccount && name !== account);

  const allHsms = await all.hsm.names().catch(ignoreDamage);
  const hasDamagedCluster = allHsms === undefined;
  const allHsmNames = new Set(allHsms ? flatten(allHsms) : []);
  const visibleNames = new Set([...flatten(own.hsmNames), ...sharedNames(await all.machine())]);
  const isOfOtherHsm = (name: string) =>
    !visibleNames.has(name) && (hasDamagedCluster || allHsmNames.has(name));

  const isOtherResource = (name: string) =>
    RESOURCE_NAME.test(name) && !name.endsWith(`:${account}`) && !own.resourceIds.has(lastSegment(name));

  return {
    id: account,
    name: (await all.rows.get(accountTable, account))?.value.name ?? '',
    custodians: (await getRules(all.rows))?.rules.people.map(({ name }) => name) ?? [],
    issuers: own.issuers,
    others: { has: isOtherAccount },
    isForeign: (name) => isOfOtherHsm(name) || isOtherResource(name),
    isAffectedByDamage: hasDamagedAccount || hasDamagedCluster,
  };
}

const flatten = (names: Names): readonly string[] => Object.values(names).flat();
const lastSegment = (name: string): string => name.split(/[:/]/).at(-1) ?? '';

/** Returns the names of the machines that serve all tenants, and of their operating system users. */
const sharedNames = (machine: Machine): readonly string[] => [
  ...[machine, ...(machine.nodes?.ever ?? [])].flatMap(({ host, user }) => [host, user]),
  ...registerOf(machine).flatMap(({ names }) => names),
];

/**
 * Matches the name of something that belongs to one account: a key material's ID (64 hexadecimal digits), an
 * ARN, or a name such as `sse-c:BUCKET`. Its last segment is the ID of the resource or of the account.
 */
const RESOURCE_NAME = /^(?:[0-9a-f]{64}$|(?:hsm-keys?|customer-keys|credential|s3-root|sse-s3|sse-c|arn):)/;

/**
 * Returns the IDs of the keys, materials, clusters, buckets and SSE-S3 root keys in the account's `rows`, as
 * the segments of their row IDs. To save the scan, the set is empty if no declaration names a resource.
 */
async function listResourceIds(rows: Rows, declared: readonly Declared[]): Promise<ReadonlySet<string>> {
  const ids = new Set<string>();
  const namesResource = ({ about }: Declared) =>
    Object.values(about).some((name) => RESOURCE_NAME.test(name));
  if (!declared.some(namesResource)) return ids;
  const tables = [
    lineageIds,
    ...[clusterTable, bucketsByAccount, s3RootTable].map((each) => each.as<object>()),
  ];
  for (const table of tables)
    for await (const row of scanAll(rows, table, ''))
      for (const segment of row.id.split('/')) ids.add(segment);
  return ids;
}

/**
 * Returns the account's registered OIDC issuers, and those that it has had sessions from. Sessions, and what
 * they have read, outlast an issuer's registration.
 */
async function listIssuers(all: Sources, rows: Rows, account: AccountId): Promise<string[]> {
  const registered = scanAll(rows, entityTable('oidc-provider'), idPrefixes['oidc-provider']);
  const sessions = (await all.deliveries(ISSUED)).filter(({ of }) => originOf(of) === account);
  return [
    ...new Set([
      ...(await Array.fromAsync(registered, ({ value }) => value.name)),
      ...sessions.flatMap(({ holder }) => issuerOfParty(holder) ?? []),
    ]),
  ];
}

/**
 * Hides the accounts of other tenants' OIDC issuers, but keeps the issuers' names. The report must still see
 * that two accounts use the same name. Otherwise the jurisdiction that is declared for another account's
 * Kubernetes cluster would count for this account's cluster.
 */
const redactIssuers = (account: AccountId, issuers: readonly SuppliedIssuer[]): readonly SuppliedIssuer[] =>
  issuers.map((issuer) =>
    issuer.accounts.includes(account)
      ? { ...issuer, accounts: [account] }
      : { name: issuer.name, accounts: [] },
  );

/**
 * Removes a backup's path, and the images of other accounts' HSM clusters. The images of the `own` clusters
 * stay, because they prolong the time in which their keys could be copied.
 */
function redactBackup(backup: KnownBackup, own: ReadonlySet<string>): KnownBackup {
  const ofOwn = <T>(byCluster: Readonly<Record<string, T>> = {}) =>
    Object.fromEntries(Object.entries(byCluster).filter(([id]) => own.has(id)));
  return {
    ...backup,
    path: '',
    hsmImages: ofOwn(backup.hsmImages),
    keptImages: ofOwn(backup.keptImages),
    remoteImages: backup.remoteImages?.filter(({ clusterId }) => own.has(clusterId)) ?? [],
  };
}

/** Replaces the callers of each other account with that account, as the key owner's audit log does. */
function redactKeyOutputs(account: AccountId, outputs: KeyOutputs): KeyOutputs {
  const redactCallers = (countsByArn: ReadonlyMap<string, number>) => {
    const sums = new Map<string, number>();
    for (const [arn, count] of countsByArn) {
      const owner = accountInArn(arn);
      const caller = owner === '' || owner === account ? arn : `arn:aws:iam::${owner}:root`;
      sums.set(caller, (sums.get(caller) ?? 0) + count);
    }
    return sums;
  };
  return {
    ...outputs,
    dataKeys: redactCallers(outputs.dataKeys),
    plaintexts: redactCallers(outputs.plaintexts),
  };
}

/**
 * Redacts *deliveries*: the audit log's records that a `holder` received data, or the credentials `of` a user
 * or role.
 *
 * - A delivery of another account's credentials is dropped. If its holder is unknown, it stays without its
 *   `of`, which marks a gap in the audit log.
 * - A holder in another account is replaced with `HIDDEN_ACCOUNT`.
 */
function redactDeliveries(account: AccountId, deliveries: readonly Delivery[]): readonly Delivery[] {
  // `originOf` returns the account of a user or role, and any other name unchanged.
  const isInOtherAccount = (name: string) => originOf(name) !== name && originOf(name) !== account;
  return deliveries.flatMap((delivery) => {
    const { holder, of, first, last } = delivery;
    if (isInOtherAccount(of)) return holder === UNKNOWN_HOLDER ? { holder, of: '', first, last } : [];
    return isInOtherAccount(holder) ? { ...delivery, holder: HIDDEN_ACCOUNT } : delivery;
  });
}
