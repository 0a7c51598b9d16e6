/** Finds the principals that could perform an action on a key, from its policy, identity policies and grants. */
import { type AccountId, parseAccountId, rootArn } from '../../core/ids.ts';
import { TimeSlice } from '../../core/time-slice.ts';
import type { Directory } from '../../platform/auth/directory/directory.ts';
import { entityArn, type Role, type User } from '../../platform/auth/directory/entity.ts';
import { loadPolicy } from '../../platform/auth/directory/policy-reference.ts';
import { type Caller, callerByArn } from '../../platform/auth/policy/caller.ts';
import { type PolicyDocument, PolicyError, parsePolicy } from '../../platform/auth/policy/document.ts';
import { type ApplyingDocuments, possibleAccess } from '../../platform/auth/policy/possible-access.ts';
import { principalName } from '../../platform/auth/policy/principal.ts';
import { policiesOf } from '../iam/index.ts';
import type { GrantRecord, Grants } from './grants.ts';
import { arnOf, type KeyRecord } from './key.ts';

export interface KeyAccess {
  /** An ARN, or `*` for any principal. */
  readonly Principal: string;
  /** Conditions on the request. It must fulfil one that begins with `if`, and none that begins with `unless`. */
  readonly Conditions: readonly string[];
}

interface Candidate {
  readonly arn: string;
  readonly caller: Caller;
  readonly own: Pick<ApplyingDocuments, 'identity' | 'boundary'>;
  /** The unique id by which grants refer to the principal. */
  readonly id: string;
}

/**
 * Returns the conditions under which the key's policy allows the action to the account's root, or undefined if it never
 * does.
 */
export function rootAccess(key: KeyRecord, action: string): KeyAccess | undefined {
  return accessOf(rootOf(key.account), key, action, []);
}

/** Returns each principal that could perform the action on the key, with the conditions that apply. */
export async function keyAccess(
  key: KeyRecord,
  action: string,
  { grants: all }: { readonly grants: Pick<Grants, 'list'> },
  directory: Directory,
): Promise<readonly KeyAccess[]> {
  const grants = await all.list(key, undefined, Number.MAX_SAFE_INTEGER, ({ operations }) =>
    operations.some((operation) => `kms:${operation}` === action),
  );
  const found: KeyAccess[] = [];
  const slice = new TimeSlice();
  for (const candidate of await candidatesOf(key, grants, directory)) {
    await slice.yieldIfDue();
    const access = accessOf(candidate, key, action, grants);
    if (access !== undefined) found.push(access);
  }
  return found;
}

/** Returns all principals of the key's account, and those of other accounts that its policy or a grant names. */
async function candidatesOf(
  { account, policy }: KeyRecord,
  grants: readonly GrantRecord[],
  directory: Directory,
): Promise<readonly Candidate[]> {
  const found = new Map<string, Candidate>();
  const add = (candidate: Candidate): unknown => found.set(candidate.id, candidate);
  add(rootOf(account));
  for (const kind of ['user', 'role'] as const)
    for await (const { value } of directory.list(account, kind)) add(await entityOf(kind, value, directory));
  const names = new Set([...grants.map(({ grantee }) => grantee.split(':')[0] ?? ''), ...namedIn(policy)]);
  for (const name of names) {
    if (name === '*') add({ arn: '*', id: '*', caller: EVERYBODY, own: { identity: [] } });
    const owner = parseAccountId(/^arn:aws:iam::([0-9]{12}):root$/.exec(name)?.[1] ?? name);
    if (owner !== undefined) add(rootOf(owner));
    const kind = name.startsWith('AIDA') ? 'user' : name.startsWith('AROA') ? 'role' : undefined;
    const entity = kind && !found.has(name) ? await directory.byId(kind, name) : undefined;
    if (kind !== undefined && entity !== undefined) add(await entityOf(kind, entity.value, directory));
  }
  return [...found.values()];
}

const EVERYBODY: Caller = {
  principal: { account: undefined, isRoot: false, names: [], source: [] },
  keys: {},
};

/** Returns the principals that a policy names. An Allow with NotPrincipal adds `*`. */
const namedIn = (policy: string): readonly string[] =>
  parseKeyPolicy(policy).statements.flatMap(({ effect, principal }) => [
    ...(effect === 'Allow' && principal?.not ? ['*'] : []),
    ...(principal?.values.map(({ name }) => name) ?? []),
  ]);

/** Parses a stored key policy. A malformed policy allows nothing. */
export function parseKeyPolicy(policy: string): PolicyDocument {
  try {
    return parsePolicy(policy, 'key');
  } catch (error) {
    if (error instanceof PolicyError) return { variables: false, statements: [] };
    throw error;
  }
}

function callerOf(arn: string, id: string): Caller {
  const caller = callerByArn(arn);
  if (caller === undefined) throw new TypeError(`${arn} is not a principal`);
  const { principal, keys } = caller;
  const name = principalName('AWS', id);
  const isRole = principal.names.length === 0;
  const names = isRole ? { source: [...principal.source, name] } : { names: [...principal.names, name] };
  return { keys, principal: { ...principal, ...names } };
}

const rootOf = (account: AccountId): Candidate => {
  const arn = rootArn(account);
  return { arn, id: account, caller: callerOf(arn, account), own: {} };
};

async function entityOf(
  kind: 'user' | 'role',
  entity: User | Role,
  directory: Directory,
): Promise<Candidate> {
  const arn = entityArn(kind, entity);
  const identity = await policiesOf(directory, entity);
  const boundary = entity.boundary === null ? undefined : await loadPolicy(directory, entity.boundary);
  const read = ({ document }: { readonly document: string }) => parsePolicy(document, 'identity');
  return {
    arn,
    id: entity.id,
    caller: callerOf(arn, entity.id),
    own: { identity: identity.map(read), ...(boundary !== undefined && { boundary: [read(boundary)] }) },
  };
}

function accessOf(
  { arn, caller, own, id }: Candidate,
  key: KeyRecord,
  action: string,
  grants: readonly GrantRecord[],
): KeyAccess | undefined {
  const question = {
    caller,
    action,
    resource: arnOf(key),
    subject: { resourceAccount: key.account, policyIsRequired: true },
  };
  const documents = { ...own, resource: parseKeyPolicy(key.policy) };
  const byPolicy = possibleAccess(question, documents);
  if (byPolicy?.conditions.length === 0) return { Principal: arn, Conditions: [] };
  const ownGrants = grants.filter(({ grantee }) => grantee.split(':')[0] === id);
  const byGrant =
    ownGrants.length === 0 ? undefined : possibleAccess(question, { ...documents, grant: 'caller' });
  if (byPolicy === undefined && byGrant === undefined) return undefined;
  const granted = byGrant === undefined ? [] : ownGrants.map(constraintsOf);
  if (byGrant?.conditions.length === 0 && granted.includes('')) return { Principal: arn, Conditions: [] };
  const conditions = [...((byPolicy ?? byGrant)?.conditions ?? []), ...granted.filter((text) => text !== '')];
  return { Principal: arn, Conditions: [...new Set(conditions)] };
}

const constraintsOf = ({ constraints = {} }: GrantRecord): string => {
  const texts = Object.entries(constraints).map(([name, value]) => `${name} ${JSON.stringify(value)}`);
  return texts.length === 0 ? '' : `if by a grant ${texts.join(' and ')}`;
};
