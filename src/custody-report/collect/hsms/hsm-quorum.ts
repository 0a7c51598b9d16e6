/**
 * Produces the facts (inputs of the custody report's rules) about an HSM cluster whose quorum of
 * administrators cannot be bypassed (see ../../sources/hsms/quorum-gaps.ts). Such HSMs export a key only with
 * enough approvals. The approvals are modelled as a secret, of which each administrator has one share.
 */

import { assumed, enforced, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact, FactWithoutBasis, PartyKind } from '@lockholm/custody-rules/facts';
import { administratorName, approvalName, unlockName } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { HsmCluster } from '../../sources/index.ts';
import type { AccessPeriod } from '../shared/exposures.ts';

/**
 * Returns the size of the cluster's quorum. Returns undefined if the report does not count the quorum,
 * because one approval is enough, or because a gap or a backup can bypass it.
 */
export const countedQuorum = ({ quorum }: HsmCluster): number | undefined =>
  quorum && quorum.size > 1 && quorum.gaps.length + quorum.backups.length + quorum.serverBackups.length === 0
    ? quorum.size
    : undefined;

/**
 * The roles that must not hold the unlock code, because they also have an HSM password, the HSMs' files, or
 * an access key that can restore a backup.
 */
const ROLES_WITH_OTHER_ACCESS: readonly PartyKind[] = [
  'tenant',
  'hsm-administrator',
  'crypto-user',
  'root-credential',
  'staff',
  'service-account',
  'root',
];

/**
 * Marks the quorum as open to bypass (a "gap") if the operator has declared a holder of the unlock code who
 * has any further access. That declaration overrides the cluster's tag, which claims that the holder has no
 * other access.
 */
export function withDeclaredHolders(clusters: readonly HsmCluster[], people: People): readonly HsmCluster[] {
  const holders = people.each('holder');
  const hasOtherAccess = (party: string, code: string) =>
    ROLES_WITH_OTHER_ACCESS.some((kind) => people.of(kind).includes(party)) ||
    holders.some((fact) => fact.party === party && fact.secret !== code) ||
    (['root', 'provider', 'account', 'reader'] as const).some((name) =>
      people.each(name).some((fact) => fact.party === party),
    );
  const gaps = clusters
    .filter(({ id }) =>
      holders.some(({ party, secret }) => secret === unlockName(id) && hasOtherAccess(party, secret)),
    )
    .map(({ id }) => ({ kind: 'declared holder', cluster: id, region: '' }) as const);
  return clusters.map(({ quorum, ...cluster }) =>
    quorum ? { ...cluster, quorum: { ...quorum, gaps: [...quorum.gaps, ...gaps] } } : cluster,
  );
}

/**
 * Returns the facts about who can export a material from an HSM. Without a quorum, every user of an
 * extractable key can export it.
 */
export const exportFacts = (
  cluster: HsmCluster,
  process: string,
  material: string,
): readonly FactWithoutBasis[] =>
  countedQuorum(cluster) === undefined
    ? [{ fact: 'extractable', process, material, answer: cluster.extractable ? 'yes' : 'no' }]
    : [
        { fact: 'extractable', process, material, answer: 'no' },
        { fact: 'accepts', process, credential: approvalName(cluster.id), key: material, for: 'wrap' },
      ];

interface Context {
  readonly people: People;
  readonly tenant: string;
  readonly accessPeriods: readonly AccessPeriod[];
}

/** Returns who can approve an export, if the cluster's quorum counts. */
export function approvalFacts(
  { people, tenant, accessPeriods }: Context,
  cluster: HsmCluster,
): readonly Fact[] {
  const k = countedQuorum(cluster);
  if (k === undefined) return [];
  const secret = approvalName(cluster.id);
  const administrators = people.of('hsm-administrator');
  const passwordHolders = [people, ...accessPeriods.map((period) => period.people)]
    .flatMap((each) => each.each('holder'))
    .flatMap((fact) => (fact.secret === administratorName(cluster.id) ? fact.party : []));
  const mayApproveAlone = [
    ...administrators.filter((party) => mayBeSeveral(party, people, tenant, k)),
    ...passwordHolders,
  ];
  return [
    ...withBasis(
      enforced('the HSMs, which count the approvals', cluster.id),
      { fact: 'quorum', secret, k },
      { fact: 'holder', party: tenant, secret },
      ...administrators.map((party): FactWithoutBasis => ({ fact: 'share', party, secret })),
    ),
    ...withBasis(
      assumed('it may stand for several administrators, unless each of them is declared'),
      ...mayApproveAlone.map((party): FactWithoutBasis => ({ fact: 'holder', party, secret })),
    ),
  ];
}

/**
 * Whether a party (a named person, company or role) may stand for several administrators. A cluster has more
 * administrators than its quorum size, so if fewer are declared, a name may be a company that employs
 * several. If none is declared, the placeholder for them counts as one person, unless it has a jurisdiction
 * that the tenant lacks. That jurisdiction then applies to all administrators, and its government can compel
 * them together.
 */
function mayBeSeveral(party: string, people: People, tenant: string, size: number): boolean {
  if (people.isDeclared('hsm-administrator'))
    return people.isUnnamed(party) || people.of('hsm-administrator').length <= size;
  const jurisdictionsOf = (name: string) =>
    people.each('jurisdiction').flatMap((fact) => (fact.party === name ? fact.jurisdiction : []));
  return jurisdictionsOf(party).some((jurisdiction) => !jurisdictionsOf(tenant).includes(jurisdiction));
}
