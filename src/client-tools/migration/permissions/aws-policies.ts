/**
 * Migrates references to AWS managed policies. Lockholm has only some of these policies, in the versions that
 * were current at its release. So the source's versions are copied as customer managed policies.
 */

import { operations as ec2Operations } from '../../../base/aws/shapes/ec2.ts';
import { ADMINISTRATOR_POLICY } from '../../../base/aws/sign-in-trust.ts';
import type { Destination } from '../../copier/destination.ts';
import { lastPartOf, ofKind, type PolicyJson } from '../items.ts';
import { isAwsManaged, readAwsPolicy } from '../read/iam.ts';
import { forEachConcurrently, type Inventory } from '../read/inventory.ts';
import type { Source } from '../sides.ts';
import { allowsNoMore } from './compare.ts';
import { isOwnAction, mayOverlap } from './conditions.ts';
import { holderOf, referencesOf } from './identities.ts';
import { isAllow, statementsOf, stringsOf } from './translate.ts';

const COPY_PATH = '/from-aws/';

export const isAwsPolicyCopy = (arn: string): boolean => arn.includes(`:policy${COPY_PATH}`);

export interface AwsPolicies {
  /** The ARNs of the copies, by the ARN of the original. */
  readonly copies: ReadonlyMap<string, string>;
  /** The destination's own versions, by their ARN there. Identities that already exist may use them. */
  readonly builtIn: ReadonlyMap<string, PolicyJson>;
  /** The part of `builtIn` that the migrated identities use too. */
  readonly uncopied: ReadonlyMap<string, PolicyJson>;
}

/**
 * Reads the AWS managed policies that the chosen identities use, and adds them to the inventory `source`, so
 * that they are copied. AdministratorAccess keeps its ARN, by which the server recognizes administrators,
 * unless the source's version allows less.
 */
export async function addAwsPolicies(
  { from, to }: { from: Pick<Source, 'iam'>; to: Pick<Destination, 'iam' | 'identity'> },
  source: Inventory,
  chosen: ReadonlySet<string>,
): Promise<AwsPolicies> {
  const holders = [...chosen].flatMap((arn) => holderOf(source.items.get(arn)) ?? []);
  const copies = new Map<string, string>();
  const builtIn = new Map<string, PolicyJson>();
  const uncopied = new Map<string, PolicyJson>();
  // The names of customer managed policies are unique in an account, regardless of their case and path.
  const takenNames = new Set(
    ofKind(source.items.values(), 'policy').map(({ arn }) => lastPartOf(arn).toLowerCase()),
  );
  await forEachConcurrently(new Set(holders.flatMap(referencesOf).filter(isAwsManaged)), (arn) =>
    source.attempt(arn, async () => {
      const arnHere = arn.replace(/^arn:[a-z-]+:/, 'arn:aws:');
      const ours = await readAwsPolicy(to.iam(), arnHere);
      const policy = await readAwsPolicy(from.iam(), arn);
      if (policy === undefined) throw new Error('the source does not have this policy');
      const document = withOwnServices(policy.document);
      const here = ours && withOwnServices(ours.document);
      if (here !== undefined) builtIn.set(arnHere, here);
      if (arnHere === ADMINISTRATOR_POLICY && here !== undefined && allowsNoMore(here, document)) {
        uncopied.set(arnHere, here);
        return;
      }
      const name = takenNames.has(policy.name.toLowerCase()) ? `${policy.name}-from-aws` : policy.name;
      const value = { ...policy, name, path: COPY_PATH, document };
      source.add({ kind: 'policy', arn, name: arn, value });
      copies.set(arn, `arn:aws:iam::${to.identity.account}:policy${COPY_PATH}${name}`);
    }),
  );
  return { copies, builtIn, uncopied };
}

/**
 * Removes the actions of services that Lockholm lacks, because an AWS managed policy can exceed the size
 * limit of a customer managed policy. An Allow also loses the EC2 actions that Lockholm lacks, which exceed
 * that limit by themselves in ViewOnlyAccess.
 */
function withOwnServices(policy: PolicyJson): PolicyJson {
  const Statement = statementsOf(policy).flatMap((statement) => {
    if (statement.Action === undefined) return statement;
    const Action = stringsOf(statement.Action).filter(
      (action) => isOwnAction(action) && !(isAllow(statement) && isAbsentEc2Action(action)),
    );
    return Action.length === 0 ? [] : { ...statement, Action };
  });
  return { ...policy, Statement };
}

const isAbsentEc2Action = (action: string): boolean =>
  action.startsWith('ec2:') && !Object.keys(ec2Operations).some((name) => mayOverlap(`ec2:${name}`, action));
