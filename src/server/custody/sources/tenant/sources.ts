/**
 * Builds one tenant's view of the server for the custody report, with everything about other accounts
 * removed: see docs/internals/decisions/custody-reach.md#a-tenants-report. Each source is listed explicitly,
 * so a new data source is a type error until it has been reviewed.
 */

import { isDeepStrictEqual } from 'node:util';
import { type AccountId, accountInArn } from '../../../../base/ids.ts';
import { HIDDEN_ACCOUNT, issuerOfParty, type Names } from '../../../../custody/names.ts';
import { type Delivery, ISSUED, UNKNOWN_HOLDER } from '../../../platform/audit/views/deliveries.ts';
import { accountTable } from '../../../platform/auth/accounts.ts';
import { entityTable, idPrefixes } from '../../../platform/auth/directory/entity.ts';
import { ignoreDamage } from '../../../platform/database/damage.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanAll, scanAllPastDamage } from '../../../platform/database/scan-all.ts';
import { listActions } from '../../../platform/service/custodians/actions.ts';
import { getRules } from '../../../platform/service/custodians/rules.ts';
import { clusterTable } from '../../../services/cloudhsm/index.ts';
import { lineageIds } from '../../../services/kms/index.ts';
import { bucketsByAccount, s3RootTable } from '../../../services/s3/index.ts';
import type { ClusterParts } from '../hsms/cluster-parts.ts';
import { Clusters } from '../hsms/clusters.ts';
import { registerOf } from '../machines/register.ts';
import { type Declared, missingDeclarations, type SuppliedIssuer } from '../records/declarations.ts';
import { originOf } from '../records/issued.ts';
import type { Sources } from '../sources.ts';
import { declarationsFor, type Viewer } from './declarations.ts';
import { rowsOfAccount } from './rows.ts';

const HIDDEN =
  'Some stored data of this server is damaged. Until it is repaired, this answer may ignore declarations, and assume the worst instead.';

/** Returns the sources as `account` may see them. `clusters` are the parts from which `all.hsm` was built. */
export async function restrictSources(
  all: Sources,
  clusters: ClusterParts,
  account: AccountId,
): Promise<Sources> {
  const rows = rowsOfAccount(all.rows, account);
  const own = await Array.fromAsync(scanAll(rows, clusterTable, ''), ({ value }) => value);
  const otherMachine = own.some(({ elsewhere, machines }) => elsewhere && !machines)
    ? clusters.otherMachine
    : undefined;
  const hsm = new Clusters({ ...clusters, rows, otherMachine, moreMachines: [] });
  const entries = await all.declarationsEntries();
  const history = await all.declarations();
  const declared = [all.declared, ...history.map(({ facts }) => facts)].flat();
  const viewer = {
    ...(await viewerOf(all, account, await hsm.names(), await idParts(rows, declared))),
    issuers: await issuersOfAccount(all, rows, account),
  };
  const shown = history.map((entry) => ({
    ...entry,
    event: '',
    facts: declarationsFor(viewer, entry.facts),
    issuers: issuersFor(account, entry.issuers ?? []),
  }));
  return {
    rows,
    hsm,
    viewer: account,
    approvedActions: () => listActions(all.rows, account),
    now: all.now,
    machine: all.machine,
    isNode: all.isNode,
    filesTogether: all.filesTogether,
    domainKeys: all.domainKeys,
    sessionKeysSince: all.sessionKeysSince,
    isDevFolder: all.isDevFolder,
    suppliedIssuers: async () => issuersFor(account, await all.suppliedIssuers()),
    warnings: async () => [
      ...(await all.warnings()),
      ...(viewer.isUncertain && declared.length > 0 ? [HIDDEN] : []),
    ],
    keyWarnings: () => all.keyWarnings(account),
    erasurePending: all.erasurePending,
    isBucketKeyOpen: all.isBucketKeyOpen,
    isMaterialWithheld: all.isMaterialWithheld,
    backups: async () =>
      (await all.backups()).map(({ hsmImages: _, remoteImages: _remote, ...backup }) => ({
        ...backup,
        path: '',
      })),
    declared: declarationsFor(viewer, all.declared),
    declarations: async () =>
      shown.filter((entry, i) => !isDeepStrictEqual(entry, { ...shown[i - 1], from: entry.from })),
    declarationsEntries: () => missingDeclarations(entries, history),
    async keyOutputs(arn) {
      const { dataKeys, plaintexts, ...rest } = await all.keyOutputs(arn);
      return {
        ...rest,
        dataKeys: countsFor(account, dataKeys),
        plaintexts: countsFor(account, plaintexts),
      };
    },
    checksNoSignatures: all.checksNoSignatures,
    deliveries: async (topic) => deliveriesFor(account, await all.deliveries(topic)),
  };
}

/**
 * Hides the accounts of other tenants' OIDC issuers, but keeps the issuers' names. The report must still see
 * that two accounts use the same name. Otherwise the jurisdiction that is declared for another account's
 * Kubernetes cluster would count for this account's cluster.
 */
const issuersFor = (account: AccountId, all: readonly SuppliedIssuer[]): readonly SuppliedIssuer[] =>
  all.map((each) =>
    each.accounts.includes(account) ? { ...each, accounts: [account] } : { name: each.name, accounts: [] },
  );

/**
 * Returns the account's registered issuers, and those that it has had sessions from. Sessions, and what they
 * have read, outlast an issuer's registration.
 */
async function issuersOfAccount(all: Sources, rows: Rows, account: AccountId): Promise<string[]> {
  const registered = scanAll(rows, entityTable('oidc-provider'), idPrefixes['oidc-provider']);
  const sessions = (await all.deliveries(ISSUED)).filter(({ of }) => originOf(of) === account);
  return [
    ...new Set([
      ...(await Array.fromAsync(registered, ({ value }) => value.name)),
      ...sessions.flatMap(({ holder }) => issuerOfParty(holder) ?? []),
    ]),
  ];
}

/** Names another account's caller by its account only, as the owner's audit log does. */
function callerFor(account: AccountId, arn: string): string {
  const owner = accountInArn(arn);
  return owner === '' || owner === account ? arn : `arn:aws:iam::${owner}:root`;
}

function countsFor(account: AccountId, counts: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const [arn, count] of counts) {
    const caller = callerFor(account, arn);
    sums.set(caller, (sums.get(caller) ?? 0) + count);
  }
  return sums;
}

/**
 * Filters the audit log's records of who received data or credentials. It omits the credentials of other
 * accounts, and hides which other account received something.
 */
function deliveriesFor(account: AccountId, all: readonly Delivery[]): readonly Delivery[] {
  const isForeign = (name: string) => ![name, account].includes(originOf(name));
  return all.flatMap((delivery) => {
    const { holder, of, first, last } = delivery;
    if (isForeign(of)) return holder === UNKNOWN_HOLDER ? { holder, of: '', first, last } : [];
    return isForeign(holder) ? { ...delivery, holder: HIDDEN_ACCOUNT } : delivery;
  });
}

/** Matches the names that end in the ID of something that an account owns. */
const OWNED = /^(?:[0-9a-f]{64}$|(?:hsm-keys?|customer-keys|credential|s3-root|sse-s3|sse-c|arn):)/;

/**
 * Returns the ids of the account's keys, materials, clusters, buckets and SSE-S3 root keys. The set is empty
 * if no declaration of the operator names such an ID.
 */
async function idParts(rows: Rows, declared: readonly Declared[]): Promise<ReadonlySet<string>> {
  const parts = new Set<string>();
  if (!declared.some(({ about }) => Object.values(about).some((name) => OWNED.test(name)))) return parts;
  for (const table of [
    lineageIds,
    ...[clusterTable, bucketsByAccount, s3RootTable].map((each) => each.as<object>()),
  ])
    for await (const { id } of scanAll(rows, table, '')) for (const part of id.split('/')) parts.add(part);
  return parts;
}

/**
 * Returns what the account may see. If a row of another account is damaged, that account's names are not
 * known, so every name that may belong to that account counts as foreign. The declarations with such a name
 * are hidden, and the answer assumes the worst instead.
 */
async function viewerOf(
  all: Sources,
  id: AccountId,
  hsms: Names,
  ids: ReadonlySet<string>,
): Promise<Viewer & { readonly isUncertain: boolean }> {
  const accounts = await Array.fromAsync(scanAllPastDamage(all.rows, accountTable, ''));
  const others = new Set(accounts.flatMap((each) => (each.id === id ? [] : [each.id, each.value?.name])));
  const allHsms = await all.hsm.names().catch(ignoreDamage);
  const machine = await all.machine();
  const own = [machine, ...(machine.nodes?.ever ?? [])].flatMap(({ host, user }) => [host, user]);
  const shared = registerOf(machine).flatMap(({ names }) => names);
  const flat = (names: Names): readonly string[] => Object.values(names).flat();
  const known = new Set([...flat(hsms), ...own, ...shared]);
  const foreign = allHsms && new Set(flat(allHsms));
  const isOtherName = (name: string) => others.has(name) || (others.has(undefined) && name !== id);
  return {
    id,
    name: (await all.rows.get(accountTable, id))?.value.name ?? '',
    custodians: (await getRules(all.rows))?.rules.people.map(({ name }) => name) ?? [],
    others: { has: isOtherName },
    isUncertain: foreign === undefined || others.has(undefined),
    isForeign: (name) =>
      (!known.has(name) && (foreign?.has(name) ?? true)) ||
      (OWNED.test(name) && !name.endsWith(`:${id}`) && !ids.has(name.split(/[:/]/).at(-1) ?? '')),
  };
}
