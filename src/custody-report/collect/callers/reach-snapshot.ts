/**
 * Reads the accounts, users, roles and OIDC issuers, and the credentials that they hold. From this data,
 * reach.ts builds the custody report's graph of who can act as whom.
 */
import type { AccountId } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import { federatedHolder, ISSUED } from '@lockholm/platform/audit/views/deliveries';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { listAccounts } from '@lockholm/platform/auth/accounts';
import {
  entityTable,
  idPrefixes,
  type OidcProvider,
  type Role,
  type User,
} from '@lockholm/platform/auth/directory/entity';
import { CallerPermissions } from '@lockholm/platform/auth/permissions';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Principals, Sources } from '../../sources/index.ts';
import { Issued, originOf, principalLookups } from '../../sources/index.ts';
import { type Permit, UNKNOWN_ACCESS_KEY } from './access-path.ts';
import { type IssuerSources, Issuers } from './issuers.ts';
import { PolicyLoader, type SearchLimits, trustLimiter } from './search-budget.ts';

export type GraphSources = IssuerSources &
  Pick<Sources, 'rows' | 'now' | 'deliveries' | 'viewer' | 'principals' | 'sessionKeysSince'>;

/** The database rows and audit log entries from which the graph is built. */
export interface Snapshot {
  readonly openedAt: number;
  /** The account of the tenant who asks, or undefined for the operator. */
  readonly viewer: AccountId | undefined;
  readonly accounts: readonly AccountId[];
  /** The users and roles by unique ID, without their inline policies and tags, which can be large. */
  readonly entities: ReadonlyMap<string, User | Role>;
  /** Looks up a unique ID that `entities` lacks. Each ID is read once. */
  readonly ownerOf: Principals['ownerOf'];
  readonly providers: readonly OidcProvider[];
  readonly issuers: Issuers;
  /** The audit log's record of who received which credentials. */
  readonly issued: Issued;
  /**
   * The credentials that are still valid. The outer key is the ID of the principal that they authenticate as,
   * and the inner key is the ID of a principal that holds them.
   */
  readonly held: ReadonlyMap<string, ReadonlyMap<string, readonly Permit[]>>;
  readonly policies: PolicyLoader;
}

export async function readSnapshot(sources: GraphSources, limits: SearchLimits): Promise<Snapshot> {
  const { rows, now, deliveries, viewer, sessionKeysSince } = sources;
  const openedAt = now();
  const scan = <Kind extends 'user' | 'role' | 'oidc-provider'>(kind: Kind) =>
    scanAll(rows, entityTable(kind), idPrefixes[kind]);
  const trustOf = trustLimiter(limits);
  const withoutPolicies = ({ value }: { readonly value: User | Role }) => ({
    ...value,
    ...('trust' in value && { trust: trustOf(value) }),
    inline: {},
    tags: [],
  });
  const [accounts, users, roles, providers] = await Promise.all([
    listAccounts(rows),
    Array.fromAsync(scan('user'), withoutPolicies),
    Array.fromAsync(scan('role'), withoutPolicies),
    Array.fromAsync(scan('oidc-provider'), ({ value }) => value),
  ]);
  const issuers = await Issuers.open(sources);
  // Read the audit log after the roles. If a trust policy changes in between, the sessions that it allowed
  // are then still found.
  const issued = new Issued((await deliveries(ISSUED)).flatMap((each) => issuers.withOrigins(each)));
  const oldestSessionKey = sessionKeysSince();
  const held = new Map<string, Map<string, Permit[]>>();
  // The audit log names a principal as `ACCOUNT/ID`, and the graph by its ID alone.
  const idOf = (holder: string): string => holder.replace(/^[0-9]{12}\//, '');
  for (const delivery of issued.all) {
    const { accessKeyId, last, sessionKeyCreated = Infinity } = delivery;
    // A session is invalid once the key that signed it has been retired.
    if (sessionKeyCreated < oldestSessionKey) continue;
    const key = accessKeyId === undefined ? undefined : await rows.get(accessKeyTable, accessKeyId);
    // Skip expired sessions, and access keys that are deleted or inactive. A principal that may activate an
    // access key has a path of its own, because `iam:UpdateAccessKey` counts as a takeover of the account.
    if (last <= now() || (accessKeyId !== undefined && key?.value.status !== 'Active')) continue;
    // A federated user's session counts as a session of the user that created it.
    const isFederated = delivery.of === federatedHolder(originOf(delivery.of));
    const of = key?.value.user ?? (isFederated ? delivery.holder : delivery.of);
    await yieldIfDue();
    // An access key never expires.
    const permit: Permit =
      last >= Number.MAX_SAFE_INTEGER
        ? { kind: 'access key', on: of, id: accessKeyId ?? UNKNOWN_ACCESS_KEY }
        : { kind: 'session', on: of, id: `valid until ${toIsoTime(last)}` };
    // Credentials count for each caller in the chain that obtained them, and for that caller's account.
    for (const holder of issued.holdersOf(delivery))
      for (const id of [idOf(holder), originOf(holder)])
        held.getOrInsert(idOf(of), new Map()).getOrInsert(id, []).push(permit);
  }
  const owners = new Map<string, Promise<AccountId | undefined>>();
  return {
    openedAt,
    viewer,
    accounts: accounts.map(({ id }) => id),
    entities: new Map([...users, ...roles].map((entity) => [entity.id, entity])),
    ownerOf: (id) => owners.getOrInsertComputed(id, principalLookups(sources).ownerOf),
    providers,
    issuers,
    issued,
    held,
    policies: new PolicyLoader(new CallerPermissions(rows), limits),
  };
}
