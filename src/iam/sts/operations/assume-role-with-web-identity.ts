/**
 * The AssumeRoleWithWebIdentity operation, which exchanges an OpenID Connect token for a role's temporary
 * credentials. The token is verified earlier, during authentication (requests/web-identity.ts).
 */

import type { Caller, ConditionValues, Target } from '@lockholm/base/aws/call';
import type { StoredEntity } from '@lockholm/platform/auth/directory/entity';
import { isOpenTrust } from '@lockholm/policy/open-trust';
import { operation } from '../dependencies.ts';
import { cannotCall, invalid, invalidToken } from '../errors.ts';
import { openRoleRefusal, sessionNameOf } from '../model/people.ts';
import { createRoleSession, DEFAULT_DURATION, findRole, trustTargets } from './assume-role.ts';

interface Request {
  readonly RoleArn: string;
  readonly RoleSessionName?: string | undefined;
  readonly DurationSeconds?: number | undefined;
}

const ACTION = 'sts:AssumeRoleWithWebIdentity';

/**
 * STS API reference, "AssumeRoleWithWebIdentity". The caller has no identity policies, so of all policies
 * only the role's trust policy decides.
 */
export const assumeRoleWithWebIdentity = operation('AssumeRoleWithWebIdentity', {
  accepts: 'all',
  readOnly: true,
  audit: ['RoleArn', 'RoleSessionName', 'DurationSeconds', 'PolicyArns'],
  async on(input, { caller }, { directory }) {
    if (isExcludedByIssuer(input.RoleArn, caller))
      throw invalidToken('The target role ARN is not present in the roles claim of the identity token');
    const role = await findRole(directory, input.RoleArn);
    return { resolved: () => role, targets: webIdentityTargets(input, caller, role) };
  },
  async run(input, { caller, time, record }, role, sts) {
    const { webIdentity, person } = caller;
    if (role === undefined || webIdentity === undefined)
      throw cannotCall(`Not authorized to perform ${ACTION}`);
    // `person` is set for an SSO user, who must not assume a role that trusts all users of the provider.
    const refusal = person && openRoleRefusal(role.value.trust, person, sts.live.current.signInClaim);
    if (refusal !== undefined) throw refusal;
    const session = sessionName(input, caller);
    const { ProviderId, DurationSeconds: duration = DEFAULT_DURATION } = input;
    if (session === undefined) throw invalid('RoleSessionName is required.');
    if (ProviderId !== undefined)
      throw invalid(
        'ProviderId is for OAuth 2.0 access tokens, which are not supported: use an OpenID Connect ID token.',
      );
    // SSO users are exempt, because their sessions are shortened to an hour, which every role allows.
    if (duration > role.value.maxSession && person === undefined)
      throw invalid('The requested DurationSeconds exceeds the MaxSessionDuration set for this role.');
    // Note in the audit event if the trust policy accepts tokens without checking who their bearer is. The
    // custody report assumes that anyone may hold such a session, even after the trust policy is narrowed.
    if (isOpenTrust(role.value.trust)) record.additionalEventData = { openTrust: true };
    const { issuer, provider, audience, subject } = webIdentity;
    const amr = webIdentity.claims.get('amr');
    const identity = { provider, audience, subject, ...(amr && { amr }) };
    const request = { ...input, ...webIdentity.attributes, RoleSessionName: session };
    return {
      ...(await createRoleSession(request, { time, caller }, role, sts, identity)),
      Audience: audience,
      Provider: issuer,
      SubjectFromWebIdentityToken: subject,
    };
  },
});

/**
 * Returns the session name. For an SSO user the server chooses it, so that one person cannot act under
 * another's name.
 */
const sessionName = ({ RoleSessionName }: Request, { person }: Caller): string | undefined =>
  person === undefined ? RoleSessionName : sessionNameOf(person);

/** Whether the caller's token lists the roles that it may assume, and this role is not among them. */
export const isExcludedByIssuer = (arn: string, { webIdentity }: Caller): boolean =>
  webIdentity?.roles?.includes(arn) === false;

/** Returns the targets to authorize before the caller's token is exchanged for a role. */
export function webIdentityTargets(
  input: Request,
  caller: Caller,
  role: StoredEntity<'role'> | undefined,
): Target[] {
  const {
    provider = '',
    audience = '',
    subject = '',
    claims = [],
    attributes,
    roles,
  } = caller.webIdentity ?? {};
  const issuer = provider.toLowerCase();
  // AWS exposes claims only for some issuers. Expose them for all, so that a Deny on a claim always takes
  // effect.
  const values = new Map<string, ConditionValues>([
    ...Array.from(claims, ([claim, value]) => [`${issuer}:${claim}`, value] as const),
    [`${issuer}:aud`, [audience]],
    [`${issuer}:sub`, [subject]],
    ['sts:roleauthorizedbyidp', [String(roles?.includes(input.RoleArn) === true)]],
  ]);
  const request = { ...input, ...attributes, RoleSessionName: sessionName(input, caller) };
  return trustTargets(ACTION, request, caller, role, values);
}
