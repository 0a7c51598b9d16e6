/**
 * Migrates references to AWS managed policies. Lockholm has only some of these policies, in the versions that
 * were current at its release. The others are copied as customer managed policies.
 */

import type { Destination } from '../../copier/destination.ts';
import { type Decision, newDecision } from '../decisions.ts';
import type { PolicyJson } from '../items.ts';
import { isAwsManaged, readAwsPolicy } from '../read/iam.ts';
import { forEachConcurrently, type Inventory } from '../read/inventory.ts';
import type { Source } from '../sides.ts';
import { allowsNoMore, hasDeniesOf } from './compare.ts';
import { isOwnAction } from './conditions.ts';
import { holderOf, referencesOf } from './identities.ts';
import { statementsOf, stringsOf } from './translate.ts';

const COPY_PATH = '/from-aws/';

export interface AwsPolicies {
  /** The ARNs of the copies, by the ARN of the original. */
  readonly copies: ReadonlyMap<string, string>;
  /** The documents of the policies that are built into the destination, by their ARN there. */
  readonly builtIn: ReadonlyMap<string, PolicyJson>;
  /**
   * For each built-in policy that may allow more than the source's version, a question that the user must
   * accept before the run continues.
   */
  readonly stops: readonly Decision[];
}

/**
 * Reads the AWS managed policies that the chosen identities use, and adds each policy that must be copied to
 * the inventory `source`. A policy is copied if the destination lacks it, or if the destination's version
 * would lose a restriction: a Deny, or the limit of a permissions boundary.
 */
export async function addAwsPolicies(
  { from, to }: { from: Pick<Source, 'iam'>; to: Pick<Destination, 'iam' | 'identity'> },
  source: Inventory,
  chosen: ReadonlySet<string>,
): Promise<AwsPolicies> {
  const holders = [...chosen].flatMap((arn) => holderOf(source.items.get(arn)) ?? []);
  const copies = new Map<string, string>();
  const builtIn = new Map<string, PolicyJson>();
  const stops: Decision[] = [];
  await forEachConcurrently(new Set(holders.flatMap(referencesOf).filter(isAwsManaged)), (arn) =>
    source.attempt(arn, async () => {
      const arnHere = arn.replace(/^arn:[a-z-]+:/, 'arn:aws:');
      const ours = await readAwsPolicy(to.iam(), arnHere);
      const policy = await readAwsPolicy(from.iam(), arn);
      if (policy === undefined) throw new Error('the source does not have this policy');
      const document = withOwnServices(policy.document);
      const here = ours && withOwnServices(ours.document);
      const isBoundary = holders.some(({ boundary }) => boundary === arn);
      if (here !== undefined && (isBoundary ? allowsNoMore : hasDeniesOf)(here, document)) {
        builtIn.set(arnHere, here);
        const text = `This server has another version of it, which may allow more. If you accept, that applies: ${JSON.stringify(here)}`;
        if (!allowsNoMore(here, document)) stops.push(newDecision(arn, text, document));
        return;
      }
      const value = { ...policy, path: COPY_PATH, document };
      source.add({ kind: 'policy', arn, name: arn, value });
      copies.set(arn, `arn:aws:iam::${to.identity.account}:policy${COPY_PATH}${policy.name}`);
    }),
  );
  return { copies, builtIn, stops };
}

/**
 * Removes the actions of services that Lockholm lacks, because an AWS managed policy can exceed the size
 * limit of a customer managed policy.
 */
function withOwnServices(policy: PolicyJson): PolicyJson {
  const Statement = statementsOf(policy).flatMap((statement) => {
    if (statement.Action === undefined) return statement;
    const Action = stringsOf(statement.Action).filter(isOwnAction);
    return Action.length === 0 ? [] : { ...statement, Action };
  });
  return { ...policy, Statement };
}
