/**
 * Builds the message for a person who has signed in through SSO, but may not assume any role. `lockholm
 * login` and the console both show this text.
 */
import { printableJson } from '../text/printable.ts';

type Claims = Readonly<Record<string, unknown>>;

/** The maximum number of values that are shown for each claim. */
const MAX_VALUES = 50;

/**
 * Returns the lines of the message. `claims` is the payload of the ID token, and `name` is the person's name
 * as the server reports it.
 */
export function noRoleMessage(account: string, name: string, claims: Claims): readonly string[] {
  const memberships = membershipsIn(claims);
  const { email, email_verified: isVerified } = claims;
  // Entra ID sends `hasgroups` or `_claim_names` instead of the groups if the person is in too many groups.
  const hasOverage = claims.hasgroups !== undefined || 'groups' in Object(claims._claim_names);
  return [
    `No role of account ${account} trusts ${name}.`,
    ...(memberships.length === 0
      ? ['The ID token has no groups and no roles. The identity provider may need a setting to include them.']
      : ['The ID token has these groups and roles:', ...memberships]),
    ...(hasOverage
      ? ['The identity provider omitted your groups because there are too many. Use app roles instead.']
      : []),
    ...(email !== undefined && isVerified !== true && isVerified !== 'true'
      ? ['The token does not mark its claim email as verified, so trust policies cannot match that claim.']
      : []),
    'Ask an administrator to add you to a group that has a role, or to compare the token with the trust policies.',
  ];
}

/** Returns a line for each claim with groups or roles, under the name that it has in a trust policy. */
function membershipsIn(claims: Claims): readonly string[] {
  const named = Object.entries(claims)
    .filter(([claim]) => claim !== '_claim_names' && claim !== 'hasgroups')
    .flatMap(([claim, value]): (readonly [string, unknown])[] =>
      typeof value === 'object' && !Array.isArray(value)
        ? Object.entries(value ?? {}).map(([member, inner]) => [`${claim}/${member}`, inner])
        : [[claim, value]],
    );
  return named.flatMap(([claim, value]) => {
    const values = [value].flat().filter((each) => typeof each !== 'object');
    if (!/(?:groups|roles)$/i.test(claim) || values.length === 0) return [];
    const shown = values.slice(0, MAX_VALUES).map((each) => printableJson(each));
    const more = values.length > MAX_VALUES ? ` and ${values.length - MAX_VALUES} more` : '';
    return `  ${printableJson(claim).slice(1, -1)}: ${shown.join(', ')}${more}`;
  });
}
