/**
 * Finds the users and roles that gain access because an AWS managed policy, which no principal can edit, is
 * migrated as a customer managed policy. The check is syntactic: if in doubt, a principal may edit the copy.
 */
import { type Decision, newDecision } from '../decisions.ts';
import { lastPartOf } from '../items.ts';
import { alwaysApplies, mayAllow, mayApplyTo } from './compare.ts';
import { type BothSides, statementsFor } from './existing.ts';
import { isAllow } from './translate.ts';

const EDITS = ['iam:CreatePolicyVersion', 'iam:SetDefaultPolicyVersion'];

/**
 * Returns a decision for each migrated user or role that may edit one of the policies with the ARNs `copies`.
 * A principal with unrestricted access to IAM needs none, because it can already grant any permission.
 */
export function findCopyEditors(
  copies: readonly string[],
  { wanted, builtIn }: BothSides,
): readonly Decision[] {
  return [...wanted.values()].flatMap((item) => {
    if (item.kind !== 'user' && item.kind !== 'role') return [];
    // Both the principal's policies and its permissions boundary must allow a request.
    const boundary = item.value?.boundary;
    const own = statementsFor(item.arn, wanted, builtIn);
    const layers = boundary === undefined ? [own] : [own, statementsFor(boundary, wanted, builtIn)];
    const denies = layers.flat().filter((each) => !isAllow(each));
    const isUnrestricted = boundary === undefined && denies.length === 0;
    if (isUnrestricted && own.some((each) => alwaysApplies(each, 'iam:*', '*'))) return [];

    const mayCall = (action: string, arn: string) =>
      layers.every((layer) => layer.some((each) => mayAllow(each, action) && mayApplyTo(each, arn))) &&
      !denies.some((each) => alwaysApplies(each, action, arn));
    const editable = copies.filter((arn) => EDITS.some((action) => mayCall(action, arn)));
    if (editable.length === 0) return [];
    const text =
      `It may be able to edit the copies of these AWS managed policies: ${editable.map(lastPartOf).sort().join(', ')}. ` +
      'If you accept, it can widen the access of every identity that uses them. To prevent that, deny it ' +
      'iam:*PolicyVersion for arn:*:iam::*:policy/from-aws/* at the source.';
    return newDecision(item.arn, text, undefined);
  });
}
