/**
 * Adjusts the facts (the input of the custody report's rules) for a server with custodians, the people who
 * must approve sensitive operations. Staff who are restricted to the `lockholm` command ("confined") can then
 * no longer act alone. An approval is modelled as a share of the secret that the operation yields. See
 * docs/reference/declared-facts.md, "Multi-party approval".
 */

import {
  approvingRoles,
  type CoveredAction,
  type Quorum,
  type Rules,
} from '@lockholm/audit-verifier/approvals/rules';
import { enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import {
  type Fact,
  type FactOf,
  type FactWithoutBasis,
  factsOfKind,
  OPERATOR,
} from '@lockholm/custody-rules/facts';
import {
  ANY_ACCOUNT,
  COMMAND,
  credentialName,
  isApprovable,
  XKS_PROVIDER,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { MAX_SESSION_MS, UNKNOWN_HOLDER } from '@lockholm/platform/audit/views/deliveries';
import { idPrefixes } from '@lockholm/platform/auth/directory/entity';
import type { RulesRecord } from '@lockholm/platform/service/custodians/rules';
import type { Credentials, Machine, Sources } from '../../sources/index.ts';
import { type Issued, originOf } from '../../sources/index.ts';

/**
 * The approvable actions that can only destroy data. Every other action counts as a way to read, so a newly
 * added action cannot be forgotten.
 */
const ONLY_DESTROY: readonly string[] = ['clock', 'erase-backups'] satisfies readonly CoveredAction[];

const sizeOf = (quorum: Quorum): number => approvingRoles.reduce((sum, role) => sum + (quorum[role] ?? 0), 0);

/**
 * Returns the smallest quorum for any action that could lead to content. `persons` also counts the requester.
 */
export function weakestQuorum({ actions }: Rules): { readonly quorum: Quorum; readonly persons: number } {
  const [quorum = {}] = Object.entries(actions)
    .flatMap(([action, each]) => (ONLY_DESTROY.includes(action) ? [] : each))
    .sort((a, b) => sizeOf(a) - sizeOf(b));
  return { quorum, persons: sizeOf(quorum) + 1 };
}

export interface CustodianContext {
  readonly custodians: RulesRecord | undefined;
  readonly people: People;
  readonly machine: Machine;
  readonly credentials: readonly Credentials[];
  readonly proxies?: { readonly credentials: readonly Credentials[] };
}

/**
 * Returns the accounts in which staff may still have a session that no custodian approved.
 *
 * Staff may have used an old access key after the approval rules took effect, and a session outlives the key
 * that obtained it. So every live session counts, until all sessions have been ended once. After that, a
 * session still counts if a role obtained it through a chain of sessions that began before the approval rules
 * took effect (`established`). Such a chain survives the routine replacement of the key that signs sessions.
 */
function accountsWithOlderSessions(
  issued: Issued,
  established: number,
  { now, sessionKeysSince }: Pick<Sources, 'now' | 'sessionKeysSince'>,
): readonly string[] {
  const wereEnded = sessionKeysSince() > established;
  return issued.all.flatMap((delivery) => {
    const { holder, of, last, accessKeyId, sessionKeyCreated = Infinity } = delivery;
    // An empty `of` stands for lost log entries, which may have issued sessions of the longest duration.
    const end = of === '' ? last + MAX_SESSION_MS : last;
    if (accessKeyId !== undefined || end <= now() || sessionKeyCreated < sessionKeysSince()) return [];
    const isChained = holder.includes(`/${idPrefixes.role}`) && issued.beginningOf(delivery) <= established;
    return !wereEnded || isChained ? originOf(holder) : [];
  });
}

/**
 * Replaces each fact that gives confined staff a secret with a quorum for that secret. Each member of staff
 * gets a share. Each custodian gets a share too, because any custodian can be the requester.
 */
export function withCustodians(
  facts: readonly Fact[],
  context: CustodianContext & { readonly callers: { readonly reach: { readonly issued: Issued } } },
  sources: Pick<Sources, 'viewer' | 'now' | 'sessionKeysSince'>,
): readonly Fact[] {
  const { custodians, people, machine, credentials } = context;
  if (custodians === undefined) return facts;
  const staff = people.of('staff');
  // Staff could have kept an access key from before the rules. A tenant cannot see the access keys of other
  // accounts, so its report does not rely on the quorum for those accounts.
  const olderAccessKeys = credentials.filter(({ created }) => created <= custodians.established);
  const accountsWithSessions = accountsWithOlderSessions(
    context.callers.reach.issued,
    custodians.established,
    sources,
  );
  const accounts = [...olderAccessKeys.map(({ account }) => account), ...accountsWithSessions];
  const keptCredentials = new Set(accounts.flatMap((account) => [account, ANY_ACCOUNT].map(credentialName)));
  const ofProxies = credentialName(XKS_PROVIDER);
  if (context.proxies?.credentials.some(({ created }) => created <= custodians.established))
    keptCredentials.add(ofProxies);
  const isVisible = (secret: string) =>
    secret === ofProxies || secret.startsWith(credentialName(sources.viewer ?? ''));
  const needsQuorum = (secret: string) =>
    secret === COMMAND ||
    (isVisible(secret) && !keptCredentials.has(secret) && !accountsWithSessions.includes(UNKNOWN_HOLDER));
  // The secrets that the server gives to staff on request: the command, and the access keys of accounts.
  const isStaffPrivilege = (fact: Fact): fact is FactOf<'holder'> =>
    fact.fact === 'holder' &&
    fact.basis.basis === 'enforced' &&
    staff.includes(fact.party) &&
    isApprovable(fact.secret);
  // Staff who can act as the server's user are not confined, and can bypass the approvals.
  const isReplacedByQuorum = (fact: Fact) =>
    isStaffPrivilege(fact) && !people.serversUser.includes(fact.party) && needsQuorum(fact.secret);
  const secrets = new Set(facts.filter(isStaffPrivilege).map(({ secret }) => secret));
  const names = custodians.rules.people.map(({ name }) => name);
  const k = weakestQuorum(custodians.rules).persons;
  const shares = [...secrets].flatMap((secret): readonly FactWithoutBasis[] => [
    { fact: 'quorum', secret, k },
    ...[...new Set([...staff, ...names])].map((party) => ({ fact: 'share', party, secret }) as const),
  ]);
  const known = new Set(factsOfKind(facts, 'party').map(({ party }) => party));
  const parties = names
    .filter((party) => !known.has(party))
    .map((party) => ({ fact: 'party', party, kind: 'approver', owner: OPERATOR }) as const);
  return [
    ...facts.filter((fact) => !isReplacedByQuorum(fact)),
    ...withBasis(enforced('the API process, which requires signed approvals', machine.host), ...shares),
    ...withBasis(recorded('store'), ...parties),
  ];
}
