/**
 * The AssumeRole operation, and the role lookup and trust policy check that it shares with
 * AssumeRoleWithWebIdentity.
 */

import type { ConditionValues, Target } from '../../../../base/aws/call.ts';
import type { AssumeRoleRequest, Tag } from '../../../../base/aws/shapes/sts.ts';
import { accountInArn, parseAccountId, parseIamArn } from '../../../../base/ids.ts';
import type { Directory } from '../../../platform/auth/directory/directory.ts';
import { entityArn, type StoredEntity } from '../../../platform/auth/directory/entity.ts';
import { tagCondition } from '../../../platform/auth/tag-conditions.ts';
import { globalTagKey } from '../../iam/index.ts';
import { cannotCall, invalid, invalidParameter, refuseMfa } from '../errors.ts';
import { createSession, sessionLimits } from '../new-session.ts';
import type { StsCall } from '../sts.ts';
import { operation } from '../sts.ts';

/** The default length of a session, in seconds. */
const DEFAULT_DURATION = 3600;
/** The longest session that another role's session can obtain (role chaining), in seconds. */
const MAX_CHAINED = 3600;

/**
 * STS API reference, "AssumeRole". The role's trust policy is evaluated together with the caller's policies.
 */
export const assumeRole = operation('AssumeRole', {
  accepts: 'all',
  readOnly: true,
  audit: ['RoleArn', 'RoleSessionName', 'DurationSeconds', 'PolicyArns', 'SourceIdentity'],
  async on(input, call, { directory }) {
    const role = await findRole(directory, input.RoleArn);
    const target = trustTarget('sts:AssumeRole', input.RoleArn, role, input.Tags, conditionsOf(input, call));
    const targets = [target];
    const { transitive = [], sourceIdentity } = call.caller.session ?? {};
    // Inherited tags require sts:TagSession, just as new ones do (IAM user guide, "Pass session tags").
    if ((input.Tags ?? []).length + transitive.length > 0)
      targets.push({ ...target, action: 'sts:TagSession' });
    if ((input.SourceIdentity ?? sourceIdentity) !== undefined)
      targets.push({ ...target, action: 'sts:SetSourceIdentity' });
    return { resolved: () => role, targets };
  },
  async run(input, call, role, sts) {
    if (call.caller.type === 'FederatedUser')
      throw cannotCall('Cannot call AssumeRole with the credentials of a federated user.');
    if (call.caller.type === 'Root' && !sts.rootMayAssumeRoles)
      throw cannotCall('Roles may not be assumed by root accounts.');
    if (role === undefined) throw cannotCall(`Not authorized to perform sts:AssumeRole`);
    refuseMfa(input);
    if ((input.ProvidedContexts ?? []).length > 0) throw invalid('ProvidedContexts is not supported.');
    const { account, id, name, maxSession } = role.value;
    const { RoleSessionName, DurationSeconds: duration = DEFAULT_DURATION } = input;
    const before = call.caller.session;
    if (duration > maxSession)
      throw invalid('The requested DurationSeconds exceeds the MaxSessionDuration set for this role.');
    if (before?.type === 'AssumedRole' && duration > MAX_CHAINED)
      throw invalid(
        'The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining.',
      );
    const inherited = (before?.tags ?? []).filter(({ Key }) => before?.transitive?.includes(Key));
    refuseOverrides(input, inherited, before?.sourceIdentity);
    const limits = await sessionLimits(input, account, sts);
    const tags = [...inherited, ...(limits.tags ?? [])];
    const transitive = [...inherited, ...transitiveOf(input)].map(({ Key }) => Key);
    const sourceIdentity = input.SourceIdentity ?? before?.sourceIdentity;
    const made = await createSession(
      sts,
      {
        type: 'AssumedRole',
        account,
        source: id,
        name: RoleSessionName,
        ...limits,
        ...(tags.length > 0 && { tags }),
        ...(transitive.length > 0 && { transitive }),
        ...(sourceIdentity !== undefined && { sourceIdentity }),
      },
      call,
      duration,
      input.MinimumSessionTokenSize,
    );
    return {
      ...made,
      AssumedRoleUser: {
        AssumedRoleId: `${id}:${RoleSessionName}`,
        Arn: `arn:aws:sts::${account}:assumed-role/${name}/${RoleSessionName}`,
      },
      SourceIdentity: sourceIdentity,
    };
  },
});

/** Returns the tags that TransitiveTagKeys selects, comparing keys case-insensitively. */
function transitiveOf({ Tags = [], TransitiveTagKeys = [] }: AssumeRoleRequest): readonly Tag[] {
  const keys = new Set(TransitiveTagKeys.map((key) => key.toLowerCase()));
  return Tags.filter(({ Key }) => keys.has(Key.toLowerCase()));
}

/**
 * A chained session cannot override the transitive tags or the source identity that it inherits (IAM user
 * guide, "Pass session tags in AWS STS").
 */
function refuseOverrides(
  { Tags = [], TransitiveTagKeys = [], SourceIdentity }: AssumeRoleRequest,
  inherited: readonly Tag[],
  sourceIdentity: string | undefined,
): void {
  const keysOf = (tags: readonly Tag[]) => new Set(tags.map(({ Key }) => Key.toLowerCase()));
  const given = keysOf(Tags);
  const fixed = keysOf(inherited);
  if (!given.isDisjointFrom(fixed))
    throw invalidParameter(
      "One of the specified transitive tag keys can't be set because it conflicts with a transitive tag key from the calling session.",
    );
  if (!TransitiveTagKeys.every((key) => given.has(key.toLowerCase())))
    throw invalidParameter('The specified transitive tag key must be included in the requested tags.');
  if (sourceIdentity !== undefined && SourceIdentity !== undefined && SourceIdentity !== sourceIdentity)
    throw cannotCall(`The source identity ${sourceIdentity} of the calling session cannot be changed.`);
}

/** Returns the role with exactly this ARN, or undefined. Throws ValidationError if it is not a role ARN. */
export async function findRole(directory: Directory, arn: string): Promise<StoredEntity<'role'> | undefined> {
  const { account, type, name = '' } = parseIamArn(arn) ?? {};
  if (account === undefined || type !== 'role') throw invalid(`${arn} is invalid`);
  const role = await directory.find(account, 'role', name);
  return role !== undefined && entityArn('role', role.value) === arn ? role : undefined;
}

/** This policy matches no caller, because unique ids are base32 and never contain a 0. */
const TRUSTS_NOBODY =
  '{"Statement":{"Effect":"Allow","Principal":{"AWS":"AROA000000000000"},"Action":"sts:*"}}';

/**
 * Returns the target to authorize for assuming a role. A nonexistent role is refused like one that does not
 * trust the caller, which hides whether it exists. `ofRequest` supplies the request's condition values,
 * except for tags.
 */
export function trustTarget(
  action: string,
  arn: string,
  role: StoredEntity<'role'> | undefined,
  sessionTags: readonly Tag[] | undefined,
  ofRequest: (key: string) => ConditionValues,
): Target {
  const account = parseAccountId(accountInArn(arn));
  if (account === undefined) throw invalid(`${arn} is invalid`);
  return {
    action,
    resource: arn,
    account,
    policy: role?.value.trust ?? TRUSTS_NOBODY,
    policyIsRequired: true,
    conditions: (key) =>
      ofRequest(key) ??
      tagCondition(globalTagKey(key), { resource: role?.value.tags, added: sessionTags, removed: undefined }),
  };
}

/** Returns a lookup for the request's condition keys (IAM user guide, "Available keys for AWS STS"). */
function conditionsOf(input: AssumeRoleRequest, { caller }: StsCall): (key: string) => ConditionValues {
  const values = new Map<string, ConditionValues>([
    ['sts:externalid', one(input.ExternalId)],
    ['sts:rolesessionname', one(input.RoleSessionName)],
    ['sts:sourceidentity', one(input.SourceIdentity ?? caller.session?.sourceIdentity)],
    ['sts:durationseconds', one(input.DurationSeconds ?? DEFAULT_DURATION)],
    ['sts:transitivetagkeys', input.TransitiveTagKeys],
  ]);
  return (key) => values.get(key);
}

const one = (value: string | number | undefined): ConditionValues =>
  value === undefined ? undefined : [String(value)];
