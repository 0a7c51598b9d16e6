/**
 * Finds the AWS Organizations policies (SCPs and RCPs) that restrict the source account of a migration. They
 * are not migrated, so the user must accept that principals may have more permissions at the destination.
 */
import type { Organizations } from '@aws-sdk/client-organizations';
import { errorName } from '../../sdk/error-name.ts';
import { throwIfFatal } from '../../sdk/errors.ts';
import { type Decision, newDecision } from '../decisions.ts';
import type { Source } from '../sides.ts';
import { allPages } from './inventory.ts';

const TYPES = ['SERVICE_CONTROL_POLICY', 'RESOURCE_CONTROL_POLICY'] as const;
/** The default policies, which restrict nothing. */
const LIMITS_NOTHING = ['p-FullAWSAccess', 'p-RCPFullAWSAccess'];
/** The maximum depth of an organization: the account, at most five organizational units, and the root. */
const MAX_LEVELS = 7;
const EFFECT = 'Principals can have more permissions here, unless you add the same limits as boundaries.';

/**
 * Returns a question for each such policy, which the user must accept before the run continues. Returns a
 * single question if the policies cannot be read.
 */
export async function findOrganizationStops(from: Source): Promise<readonly Decision[]> {
  if (from.isLockholm || from.identity === undefined) return [];
  const { account } = from.identity;
  try {
    await from.organizations().describeOrganization({});
    return await readPolicies(from.organizations(), account);
  } catch (error) {
    if (errorName(error) === 'AWSOrganizationsNotInUseException') return [];
    throwIfFatal(error, from.label);
    const text = `Its service control policies cannot be read, and do not come. ${EFFECT}`;
    return [newDecision(`account ${account}`, text, undefined)];
  }
}

async function readPolicies(organizations: Organizations, account: string): Promise<readonly Decision[]> {
  const ids = new Set<string>();
  let TargetId: string | undefined = account;
  for (let level = 0; TargetId !== undefined && level < MAX_LEVELS; level++) {
    for (const Filter of TYPES) {
      const pages = await allPages(
        (NextToken) => organizations.listPoliciesForTarget({ TargetId, Filter, NextToken }),
        (page) => page.NextToken,
      );
      for (const { Id = '' } of pages.flatMap((page) => page.Policies ?? [])) ids.add(Id);
    }
    const ChildId: string = TargetId;
    TargetId = ChildId.startsWith('r-')
      ? undefined
      : (await organizations.listParents({ ChildId })).Parents?.[0]?.Id;
  }
  const stops: Decision[] = [];
  for (const PolicyId of ids.difference(new Set(LIMITS_NOTHING))) {
    const { Policy } = await organizations.describePolicy({ PolicyId });
    const text = `The organization's policy ${Policy?.PolicySummary?.Name} does not come. ${EFFECT}`;
    stops.push(newDecision(Policy?.PolicySummary?.Arn ?? PolicyId, text, Policy?.Content));
  }
  return stops;
}
