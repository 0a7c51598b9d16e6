/**
 * Converts the principals in resource policies between ARNs and unique ids, so that a new user or role with
 * an old name does not inherit its permissions.
 *
 * Resource policies store users, roles and role sessions by unique id. An ARN is converted to the id when the
 * policy is saved, and is displayed as an ARN again as long as the user or role exists (IAM user guide,
 * "Principal").
 */

import { isUniqueId } from '@lockholm/base/aws/deleted-principals';
import { DetailedError } from '@lockholm/base/errors';
import { type AccountId, parseAccountId, rootArn } from '@lockholm/base/ids';
import { normalisePolicy } from '@lockholm/policy/normalise';
import type { Directory } from './directory.ts';
import { entityArn, type Role } from './entity.ts';
import { malformedPolicy } from './errors.ts';

type Replace = (name: string) => Promise<string>;

/**
 * Covers every ARN form that the policy engine accepts for a user or role, so that none is stored by name.
 */
const ENTITY_ARN = /^arn:[^:]*:(?:iam|sts)::([0-9]{12}):(user|role|assumed-role)\/(.+)$/;
/** The ARN of a caller. Its groups are the service, the account, the kind of principal and the path. */
const CALLER_ARN = /^arn:aws:(iam|sts)::([0-9]{12}):(root|user|role|assumed-role|federated-user)(?:\/(.+))?$/;

function invalidPrincipal(name: string): DetailedError {
  const principal = `"AWS":"${name}"`;
  return new DetailedError('MalformedPolicyDocument', `Invalid principal in policy: ${principal}`, principal);
}

const sessionArn = ({ account, name }: Role, session: string): string =>
  `arn:aws:sts::${account}:assumed-role/${name}/${session}`;

/**
 * Replaces user and role ARNs with unique ids, in a new policy whose syntax is valid. Throws
 * MalformedPolicyDocument if an ARN or id names a user or role that does not exist, or a list of principals
 * is empty.
 */
export async function toPrincipalIds(directory: Directory, document: string): Promise<string> {
  refuseEmptyPrincipals(document);
  return replacePrincipals(document, async (name) => {
    if (isUniqueId(name) && (await principalArn(directory, name)) === name) throw invalidPrincipal(name);
    const [, owner = '', kind, path = ''] = ENTITY_ARN.exec(name) ?? [];
    const account = parseAccountId(owner);
    if (account === undefined) return name;
    const last = path.slice(path.lastIndexOf('/') + 1);
    if (kind === 'assumed-role') {
      const role = await directory.find(account, 'role', path.slice(0, path.indexOf('/')));
      if (role !== undefined && sessionArn(role.value, last) === name) return `${role.value.id}:${last}`;
    } else {
      const entityKind = kind === 'role' ? 'role' : 'user';
      const found = await directory.find(account, entityKind, last);
      if (found !== undefined && entityArn(entityKind, found.value) === name) return found.value.id;
    }
    throw invalidPrincipal(name);
  });
}

function refuseEmptyPrincipals(document: string): void {
  for (const { Principal, NotPrincipal } of statementsOf(JSON.parse(document))) {
    const principal = Principal ?? NotPrincipal;
    if (principal === '*') continue;
    const lists = Object.values(principal as Record<string, string | string[]>);
    if (lists.length === 0 || lists.some(({ length }) => length === 0))
      throw malformedPolicy('Invalid principal in policy: the list of principals is empty.');
  }
}

/**
 * Reverses `toPrincipalIds`, and normalises the policy. As on AWS, the id of a deleted user or role stays in
 * place.
 */
export const toPrincipalArns = (directory: Directory, document: string): Promise<string> =>
  replacePrincipals(JSON.stringify(normalisePolicy(JSON.parse(document))), async (name) => {
    const [id = '', session] = name.split(':');
    // The unique ids of users begin with AIDA, and those of roles with AROA.
    if (id.startsWith('AIDA')) {
      const user = await directory.byId('user', id);
      return user === undefined ? name : entityArn('user', user.value);
    }
    const role = id.startsWith('AROA') ? await directory.byId('role', id) : undefined;
    if (role === undefined) return name;
    return session === undefined ? entityArn('role', role.value) : sessionArn(role.value, session);
  });

/**
 * Returns the `Caller.principalId` for the ARN of a root, user, role or session, or undefined if it is not
 * found.
 */
export async function principalId(directory: Directory, arn: string): Promise<string | undefined> {
  const [, service, owner = '', kind, path = ''] = CALLER_ARN.exec(arn) ?? [];
  const account = parseAccountId(owner);
  if (account === undefined) return undefined;
  if (kind === 'root') return arn === rootArn(account) ? account : undefined;
  if (service === 'sts' && kind === 'federated-user') return federatedUserId(account, path);
  if (service === 'sts' && kind === 'assumed-role') {
    const [roleName = '', session = '', ...more] = path.split('/');
    if (session === '' || more.length > 0) return undefined;
    const role = await directory.find(account, 'role', roleName);
    return role && sessionId(role.value, session, arn);
  }
  if (service !== 'iam' || (kind !== 'user' && kind !== 'role')) return undefined;
  const found = await directory.find(account, kind, path.slice(path.lastIndexOf('/') + 1));
  return found !== undefined && entityArn(kind, found.value) === arn ? found.value.id : undefined;
}

/** Returns the id of a federated user, or undefined if the name has a path. */
const federatedUserId = (account: AccountId, name: string): string | undefined =>
  name.includes('/') ? undefined : `${account}:${name}`;

/**
 * Returns the id of a role's session, or undefined unless `arn` is exactly that session's ARN. Role names are
 * looked up case-insensitively, but `kms:GranteePrincipal` must get the exact spelling that policies use.
 */
const sessionId = (role: Role, session: string, arn: string): string | undefined =>
  sessionArn(role, session) === arn ? `${role.id}:${session}` : undefined;

/** Returns the ARN for a unique id. As on AWS, a deleted user or role is shown by its id. */
export async function principalArn(directory: Directory, id: string): Promise<string> {
  const [source = '', session] = id.split(':');
  const account = parseAccountId(source);
  if (account !== undefined)
    return session === undefined ? rootArn(account) : `arn:aws:sts::${account}:federated-user/${session}`;
  const kind = source.startsWith('AROA') ? 'role' : source.startsWith('AIDA') ? 'user' : undefined;
  const found = kind && (await directory.byId(kind, source));
  if (kind === undefined || found === undefined) return id;
  const { value } = found;
  return session === undefined
    ? entityArn(kind, value)
    : `arn:aws:sts::${value.account}:assumed-role/${value.name}/${session}`;
}

interface Written {
  readonly Statement: unknown;
}

const statementsOf = ({ Statement }: Written) => [Statement].flat() as Record<string, unknown>[];

/**
 * Applies `replace` to each AWS principal of a policy. It parses the policy, because JSON escapes could hide
 * a name. If nothing is replaced, the original text is kept.
 */
async function replacePrincipals(document: string, replace: Replace): Promise<string> {
  const policy = JSON.parse(document) as Written;
  let isChanged = false;
  for (const statement of statementsOf(policy))
    for (const element of ['Principal', 'NotPrincipal']) {
      const principal = statement[element] as { AWS?: string | string[] } | string | undefined;
      if (typeof principal !== 'object' || principal.AWS === undefined) continue;
      const before = [principal.AWS].flat();
      const names = await Promise.all(before.map(replace));
      if (names.every((name, index) => name === before[index])) continue;
      isChanged = true;
      principal.AWS = Array.isArray(principal.AWS) ? names : (names[0] ?? '');
    }
  return isChanged ? JSON.stringify(policy) : document;
}
