/**
 * The AssumeRole operation, and the role lookup, trust policy check and session creation that it shares with
 * AssumeRoleWithWebIdentity.
 */

import type {
  Caller,
  ConditionValues,
  SessionAttributes,
  SessionClaims,
  Target,
} from '@lockholm/base/aws/call';
import type { AssumeRoleRequest, Tag } from '@lockholm/base/aws/shapes/sts';
import { accountInArn, parseAccountId, parseIamArn } from '@lockholm/base/ids';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import { entityArn, type StoredEntity } from '@lockholm/platform/auth/directory/entity';
import { tagCondition } from '@lockholm/platform/auth/tag-conditions';
import { globalTagKey } from '../../index.ts';
import type { Sts, StsCall } from '../dependencies.ts';
import { operation } from '../dependencies.ts';
import { cannotCall, invalid, invalidParameter, refuseMfa } from '../errors.ts';
import { createSession, sessionLimits } from '../model/new-session.ts';

/** The default length of a session, in seconds. */
export const DEFAULT_DURATION = 3600;
/** The longest session that another role's session can obtain (role chaining), in seconds. */
const MAX_CHAINED = 3600;

/**
 * STS API reference, "AssumeRole". The role's trust policy is evaluated together with the caller's policies.
 */
export const assumeRole = operation('AssumeRole', {
  accepts: 'all',
  readOnly: true,
  audit: ['RoleArn', 'RoleSessionName', 'DurationSeconds', 'PolicyArns', 'SourceIdentity'],
  async on(input, { caller }, { directory }) {
    const role = await findRole(directory, input.RoleArn);
    const conditions = new Map([['sts:externalid', one(input.ExternalId)]]);
    return { resolved: () => role, targets: trustTargets('sts:AssumeRole', input, caller, role, conditions) };
  },
  async run(input, call, role, sts) {
    if (call.caller.type === 'FederatedUser')
      throw cannotCall('Cannot call AssumeRole with the credentials of a federated user.');
    if (call.caller.type === 'Root' && !sts.rootMayAssumeRoles)
      throw cannotCall('Roles may not be assumed by root accounts.');
    if (role === undefined) throw cannotCall(`Not authorized to perform sts:AssumeRole`);
    refuseMfa(input);
    if ((input.ProvidedContexts ?? []).length > 0) throw invalid('ProvidedContexts is not supported.');
    const { DurationSeconds: duration = DEFAULT_DURATION } = input;
    if (duration > role.value.maxSession)
      throw invalid('The requested DurationSeconds exceeds the MaxSessionDuration set for this role.');
    if (call.caller.session?.type === 'AssumedRole' && duration > MAX_CHAINED)
      throw invalid(
        'The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining.',
      );
    return createRoleSession(input, call, role, sts);
  },
});

/** A request for a role's session. With a web identity token, the token supplies the `SessionAttributes`. */
type RoleRequest = SessionAttributes &
  Pick<AssumeRoleRequest, 'RoleArn' | 'DurationSeconds'> & { readonly RoleSessionName?: string | undefined };

/**
 * Issues a session of the role, and returns the members that the responses of both operations have. The
 * session inherits the transitive tags and the source identity of the caller's session. `trustTargets` MUST
 * have been authorized for the same request.
 *
 * @param identity The web identity on which the session is based, if any.
 */
export async function createRoleSession(
  input: AssumeRoleRequest,
  call: Pick<StsCall, 'time' | 'caller'>,
  { value: { account, id, name } }: StoredEntity<'role'>,
  sts: Sts,
  identity: Pick<SessionClaims, 'provider' | 'audience' | 'subject' | 'amr'> = {},
) {
  const { RoleSessionName, DurationSeconds: duration = DEFAULT_DURATION } = input;
  const before = call.caller.session;
  const inherited = (before?.tags ?? []).filter(({ Key }) => before?.transitive?.includes(Key));
  refuseOverrides(input, inherited, before?.sourceIdentity);
  const limits = await sessionLimits(input, account, sts);
  const tags = [...inherited, ...(limits.tags ?? [])];
  const transitive = [...inherited, ...transitiveOf(input)].map(({ Key }) => Key);
  const sourceIdentity = input.SourceIdentity ?? before?.sourceIdentity;
  const claims = {
    type: 'AssumedRole',
    account,
    source: id,
    name: RoleSessionName,
    ...identity,
    ...limits,
    ...(tags.length > 0 && { tags }),
    ...(transitive.length > 0 && { transitive }),
    ...(sourceIdentity !== undefined && { sourceIdentity }),
  } as const;
  return {
    ...(await createSession(sts, claims, call, duration, input.MinimumSessionTokenSize)),
    AssumedRoleUser: {
      AssumedRoleId: `${id}:${RoleSessionName}`,
      Arn: `arn:aws:sts::${account}:assumed-role/${name}/${RoleSessionName}`,
    },
    SourceIdentity: sourceIdentity,
  };
}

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
 * Returns the targets to authorize for assuming a role: `action`, and the actions that set session tags and a
 * source identity. A nonexistent role is refused like one that does not trust the caller, which hides whether
 * it exists.
 *
 * @param ofAction The values of the condition keys that only `action` has, by lower-case key.
 */
export function trustTargets(
  action: string,
  input: RoleRequest,
  { session }: Caller,
  role: StoredEntity<'role'> | undefined,
  ofAction: ReadonlyMap<string, ConditionValues>,
): Target[] {
  const account = parseAccountId(accountInArn(input.RoleArn));
  if (account === undefined) throw invalid(`${input.RoleArn} is invalid`);
  const sourceIdentity = input.SourceIdentity ?? session?.sourceIdentity;
  // IAM user guide, "Available keys for AWS STS".
  const values = new Map<string, ConditionValues>([
    ...ofAction,
    ['sts:rolesessionname', one(input.RoleSessionName)],
    ['sts:sourceidentity', one(sourceIdentity)],
    ['sts:durationseconds', one(input.DurationSeconds ?? DEFAULT_DURATION)],
    ['sts:transitivetagkeys', input.TransitiveTagKeys],
  ]);
  const target: Target = {
    action,
    resource: input.RoleArn,
    account,
    policy: role?.value.trust ?? TRUSTS_NOBODY,
    policyIsRequired: true,
    conditions: (key) =>
      values.get(key) ??
      tagCondition(globalTagKey(key), { resource: role?.value.tags, added: input.Tags, removed: undefined }),
  };
  const targets = [target];
  // Inherited tags require sts:TagSession, just as new ones do (IAM user guide, "Pass session tags").
  if ((input.Tags ?? []).length + (session?.transitive ?? []).length > 0)
    targets.push({ ...target, action: 'sts:TagSession' });
  if (sourceIdentity !== undefined) targets.push({ ...target, action: 'sts:SetSourceIdentity' });
  return targets;
}

const one = (value: string | number | undefined): ConditionValues =>
  value === undefined ? undefined : [String(value)];
