/**
 * Generates the cases of the comparison.
 *
 * Independent random policies would rarely match a request. So a statement is generated as a *draft*, whose
 * elements are functions of the request, such as "the caller's account" or "the action's first letters and a
 * wildcard". Unlike with `chain`, fast-check can then shrink the request and the policies independently.
 */
import * as fc from 'fast-check';
import type { Values } from '../../../src/policy/document.ts';
import {
  type Caller,
  type Case,
  type Policy,
  rootOf,
  type Statement,
  statementsOf,
  variable,
} from './case.ts';
import { condition, context, ENCRYPTION_CONTEXT, oneOf, TEAM } from './conditions.ts';

const OWNER = '111111111111';
const OTHER = '222222222222';
const SERVICE = 'logs.amazonaws.com';

type Request = Pick<Case, 'caller' | 'action' | 'resource'>;
type Draft<T> = (request: Request) => T;

const callersIn = (account: string): readonly Caller[] => {
  const [iam, sts] = [`arn:aws:iam::${account}`, `arn:aws:sts::${account}`];
  return [
    { kind: 'user', account, name: `${iam}:user/alice` },
    { kind: 'user', account, name: `${iam}:user/staff/alice` },
    { kind: 'role session', account, name: `${sts}:assumed-role/app/run`, source: `${iam}:role/app` },
    { kind: 'role session', account, name: `${sts}:assumed-role/job/run`, source: `${iam}:role/batch/job` },
    { kind: 'federated user', account, name: `${sts}:federated-user/alice`, source: `${iam}:user/alice` },
  ];
};

const caller = oneOf<Caller>(
  ...[OWNER, OWNER, OWNER, OTHER, OTHER].flatMap(callersIn),
  ...[OWNER, OTHER].map((account): Caller => ({ kind: 'root user', account, name: rootOf(account) })),
  { kind: 'service', name: SERVICE },
  { kind: 'anonymous', name: 'anonymous' },
);

const KEY = `arn:aws:kms:eu-central-1:${OWNER}:key/1234abcd-12ab-34cd-56ef-1234567890ab`;

const target = oneOf(
  { action: 's3:GetObject', resource: 'arn:aws:s3:::bucket/red/a.txt' },
  { action: 's3:GetObject', resource: 'arn:aws:s3:::bucket/alice/a:b' },
  { action: 's3:PutObject', resource: 'arn:aws:s3:::bucket/Red/a.txt' },
  { action: 's3:ListBucket', resource: 'arn:aws:s3:::bucket' },
  { action: 'kms:Decrypt', resource: KEY },
  { action: 'kms:Encrypt', resource: KEY },
  { action: 'kms:GenerateDataKey', resource: KEY },
  { action: 'kms:CreateKey', resource: '*' },
  { action: 'sts:AssumeRole', resource: `arn:aws:iam::${OWNER}:role/red` },
);

/** Leaves out the requests that a service refuses or answers without reading a policy. */
function isDecidedByPolicies({ caller: { kind, account }, action, resource }: Request): boolean {
  if (resource === '*') return account === OWNER;
  if (action === 'sts:AssumeRole') return ['user', 'role session', 'service'].includes(kind);
  return kind !== 'anonymous' || action.startsWith('s3:');
}

const request: fc.Arbitrary<Request> = fc
  .tuple(caller, target)
  .map(([caller, target]) => ({ caller, ...target }))
  .filter(isDecidedByPolicies);

const actions: readonly Draft<string>[] = [
  () => '*',
  ({ action }) => action,
  ({ action }) => action.toLowerCase(),
  ({ action }) => action.replace(/:.*/, ':*'),
  ({ action }) => `${action.slice(0, -4)}*`,
  ({ action }) => `${action}*`,
  ({ action }) => action.replace(/:./, ':?'),
  ({ action }) => action.replace(/:../, ':*'),
  ({ action }) => action.slice(0, -1),
  ({ action }) => `${action}?`,
  () => 'iam:*',
];

/** Drafts a resource pattern from the request's ARN, or from a key's if the request has no resource. */
const fromArn =
  (change: (arn: string) => string): Draft<string> =>
  ({ resource }) =>
    change(resource === '*' ? KEY : resource);

/** Drafts a pattern that replaces what follows the first slash, or the last colon if there is no slash. */
const withPath = (path: string) =>
  fromArn((arn) => arn.slice(0, (arn.includes('/') ? arn.indexOf('/') : arn.lastIndexOf(':')) + 1) + path);

const withParts = (count: number, end: string) => fromArn((arn) => arn.split(':', count).join(':') + end);

const resources: readonly Draft<string>[] = [
  ...Array.from({ length: 6 }, () => () => '*'),
  ...Array.from({ length: 3 }, () => fromArn((arn) => arn)),
  withPath('*'),
  withPath('*a*'),
  withPath('red*'),
  withPath(`${variable(TEAM)}*`),
  withPath(`${variable(`${TEAM}, 'red'`)}*`),
  withPath(`${variable('aws:username')}/*`),
  withPath(variable('*')),
  withParts(5, ':*'),
  withParts(3, ':*:*:*'),
  withParts(3, ':*'),
  withParts(3, ':us-*:*:*'),
  withParts(3, `:*:${OTHER}:*`),
  withParts(3, ':*:*:b'),
  fromArn((arn) => `${arn.slice(0, -1)}?`),
  fromArn((arn) => arn.slice(0, -1)),
  fromArn((arn) => `${arn}/*`),
];

const ownName: Draft<string> = ({ caller }) => (caller.kind === 'anonymous' ? '*' : caller.name);
const ownSource: Draft<string> = (request) => request.caller.source ?? ownName(request);
const ownAccount: Draft<string> = ({ caller }) => caller.account ?? OWNER;

const principals: readonly Draft<string>[] = [
  ownName,
  ownName,
  ownSource,
  ownSource,
  ownAccount,
  (request) => rootOf(ownAccount(request)),
  () => '*',
  () => rootOf(OWNER),
  () => OTHER,
  () => SERVICE,
  (request) => `arn:aws:iam::${ownAccount(request)}:user/bob`,
  (request) => `arn:aws:sts::${ownAccount(request)}:assumed-role/app/other`,
  (request) => `arn:aws:iam::${ownAccount(request) === OWNER ? OTHER : OWNER}:role/app`,
];

/** Drafts an element such as `Action`. One in six is its inverse, such as `NotAction`. */
const element = (drafts: readonly Draft<string>[], maxLength: number): fc.Arbitrary<Draft<Values>> =>
  fc
    .tuple(fc.nat(5), fc.array(oneOf(...drafts), { minLength: 1, maxLength }))
    .map(([form, chosen]) => (request) => ({
      not: form === 5,
      values: [...new Set(chosen.map((draft) => draft(request)))],
    }));

const statementParts = {
  effect: oneOf('Allow', 'Allow', 'Allow', 'Allow', 'Allow', 'Deny'),
  action: element(actions, 2),
  resource: element(resources, 2),
  // One JSON object holds a statement's conditions, so no two may have the same operator and key.
  conditions: fc.uniqueArray(condition, {
    maxLength: 2,
    selector: ({ operator, key }) => `${operator} ${key.toLowerCase()}`,
  }),
};

const identityStatement: fc.Arbitrary<Draft<Statement>> = fc
  .record(statementParts)
  .map((parts) => (request) => ({
    ...parts,
    action: parts.action(request),
    resource: parts.resource(request),
  }));

const resourceStatement: fc.Arbitrary<Draft<Statement>> = fc
  .tuple(identityStatement, element(principals, 3))
  .map(([draft, principal]) => (request) => {
    const statement = { ...draft(request), principal: principal(request) };
    if (request.action !== 'sts:AssumeRole') return statement;
    // A trust policy has neither Resource nor NotPrincipal.
    return { ...statement, resource: undefined, principal: { ...statement.principal, not: false } };
  });

const policy = (statement: fc.Arbitrary<Draft<Statement>>): fc.Arbitrary<Draft<Policy>> =>
  fc
    .tuple(fc.nat(15), fc.array(statement, { minLength: 1, maxLength: 3 }))
    .map(([age, drafts]) => (request) => ({
      version: age === 15 ? '2008-10-17' : '2012-10-17',
      statements: drafts.map((draft) => draft(request)),
    }));

const identityPolicy = policy(identityStatement);

/** Leaves out the condition keys that no policy reads, which only cost time and lengthen a report. */
function withoutUnusedKeys(each: Case): Case {
  const text = JSON.stringify(statementsOf(each)).toLowerCase();
  const used = Object.entries(each.context).filter(([key]) => text.includes(key.toLowerCase()));
  return { ...each, context: Object.fromEntries(used) };
}

export const cases: fc.Arbitrary<Case> = fc.noBias(
  fc
    .record({
      request,
      hasBucketPolicy: oneOf(false, true, true, true),
      hasBoundary: oneOf(false, false, false, true),
      hasSession: oneOf(false, false, true),
      identity: fc.array(identityPolicy, { maxLength: 2 }),
      resourcePolicy: policy(resourceStatement),
      boundary: identityPolicy,
      session: identityPolicy,
      context,
    })
    .map(({ request, hasBucketPolicy, hasBoundary, hasSession, context, ...drafts }): Case => {
      const { kind, source } = request.caller;
      const hasPolicies = kind === 'user' || source !== undefined;
      // Every key and every role has a policy.
      const hasResourcePolicy = request.action.startsWith('s3:') ? hasBucketPolicy : request.resource !== '*';
      // A federated user needs a session policy.
      const hasSessionPolicy = kind === 'federated user' || (kind === 'role session' && hasSession);
      const keys = Object.entries(context).filter(
        ([key]) => key !== ENCRYPTION_CONTEXT || request.resource === KEY,
      );
      return {
        ...request,
        resourceAccount: OWNER,
        context: { ...Object.fromEntries(keys), ...(kind === 'user' && { 'aws:username': 'alice' }) },
        identity: hasPolicies ? drafts.identity.map((draft) => draft(request)) : [],
        resourcePolicy: hasResourcePolicy ? drafts.resourcePolicy(request) : undefined,
        boundary: hasPolicies && hasBoundary ? drafts.boundary(request) : undefined,
        session: hasSessionPolicy ? drafts.session(request) : undefined,
      };
    })
    .map(withoutUnusedKeys),
);
