/** The authorizer when rows are not cached, change during a call, or are expensive. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller, SessionClaims, Target } from '../../../src/base/aws/call.ts';
import { BudgetExceeded } from '../../../src/base/scheduling/step-budget.ts';
import { CallerPermissions } from '../../../src/platform/auth/permissions.ts';
import { PolicyAuthorizer } from '../../../src/platform/auth/policy-authorizer.ts';
import type { Rows } from '../../../src/platform/database/rows-contract.ts';
import { newCall } from '../../support/calls.ts';
import { ACCOUNT } from '../../support/kms.ts';

const account = ACCOUNT;
const target = { action: 's3:DeleteObject', resource: 'arn:aws:s3:::b/a', account } as Target;
const text = (Effect: string, more = {}) =>
  JSON.stringify({ Statement: { Effect, Action: '*', Resource: '*', ...more } });
const policy = (Effect: string) => ({
  account,
  path: '/',
  name: Effect,
  defaultVersion: 'v1',
  versions: [{ id: 'v1', document: text(Effect) }],
});
const user = (...attached: string[]) => ({
  name: 'u',
  inline: {},
  attached,
  groups: [],
  boundary: null,
  tags: [],
});

/** The row `DENY` never enters the cache, as if a commit overlapped with each read. */
function setUp(
  attached: string[],
  claims?: Partial<SessionClaims>,
  onRead = (_id: string): void => undefined,
) {
  const values: Record<string, object> = {
    USER: user(...attached),
    ALLOW: policy('Allow'),
    DENY: policy('Deny'),
  };
  const cached = new Set<string>();
  const find = (id: string) => values[id] && { id, value: values[id] };
  const rows = {
    peek: (_: unknown, id: string) => (cached.has(id) ? find(id) : undefined),
    async get(_: unknown, id: string) {
      onRead(id);
      if (id !== 'DENY') cached.add(id);
      return find(id);
    },
  } as unknown as Rows;
  const session: SessionClaims = {
    type: 'IAMUser',
    account,
    accessKeyId: 'A',
    key: 1,
    source: 'USER',
    issued: 0,
    expires: 1,
    ...claims,
  };
  const arn = `arn:aws:iam::${account}:user/u`;
  const call = newCall({
    account,
    caller: { type: 'IAMUser', account, arn, principalId: 'USER', ...(claims && { session }) },
  });
  const authorizer = new PolicyAuthorizer(rows);
  return { rows, values, call, authorize: async (asked = target) => authorizer.authorize(call, asked) };
}

test('the Deny of a session policy applies although its row is not cached', async () => {
  for (const source of ['USER', ''])
    await assert.rejects(
      setUp(['ALLOW'], { accessKeyId: 'A', source, managed: ['ALLOW', 'DENY'] }).authorize(),
      /explicit deny/,
    );
});

test('a deleted session policy allows nothing, and the others still apply', async () => {
  const authorize = (...managed: string[]) =>
    setUp(['ALLOW'], { accessKeyId: 'A', source: 'USER', managed }).authorize();
  await authorize('ALLOW', 'DELETED');
  await assert.rejects(authorize('DELETED'), { code: 'AccessDeniedException' });
});

test('a policy that is attached while the others load applies', async () => {
  const { values, authorize } = setUp(['ALLOW'], undefined, (id) => {
    if (id === 'ALLOW') values.USER = user('ALLOW', 'DENY');
  });
  await assert.rejects(authorize(), /explicit deny/);
});

test('compiling the policies of a caller yields to the event loop', async (t) => {
  let now = 0;
  let hasYielded = false;
  const began = performance.now();
  t.mock.method(performance, 'now', () => began + 10 * now++);
  setImmediate(() => {
    hasYielded = true;
  });
  await setUp(['ALLOW']).authorize();
  assert.ok(hasYielded);
});

test("a user with AWS's largest policies can delete 1,000 objects, with three decisions for each", async () => {
  const { call, authorize } = setUp([
    ...['ReadOnlyAccess', 'SecurityAudit'].map((name) => `arn:aws:iam::aws:policy/${name}`),
    'ALLOW',
  ]);
  for (let i = 0; i < 3000; i++) {
    await call.budget.nextItem();
    await authorize();
  }
});

test("a spent budget does not reveal that another account's key exists", async () => {
  const key = {
    action: 'kms:Encrypt',
    resource: 'arn:aws:kms:us-east-1:444455556666:key/k',
    account: '444455556666',
    policyIsRequired: true,
  } as Target;
  const expensive = {
    policy: text('Deny', {
      Principal: '*',
      Condition: { StringEquals: { 'kms:EncryptionContext:a': Array(200).fill('x') } },
    }),
    conditions: () => ['y'.repeat(60_000)],
  };
  const refusal = (more: Partial<Target>) =>
    setUp(['ALLOW'])
      .authorize({ ...key, ...more })
      .catch((error: unknown) => error);
  assert.ok((await refusal(expensive)) instanceof BudgetExceeded);
  assert.deepEqual(
    await refusal({ ...expensive, unnamed: 'this resource' }),
    await refusal({ unnamed: 'this resource' }),
  );
});

test('a user who was deleted after signing is allowed nothing', async () => {
  const { values, authorize } = setUp(['ALLOW']);
  delete values.USER;
  await assert.rejects(authorize(), /no identity-based policy allows/);
});

for (const [name, change] of Object.entries({
  'an attached policy': { attached: ['ALLOW', 'DENY'] },
  "a group's policy": { groups: ['GROUP'] },
  'a boundary': { boundary: 'DENY' },
}))
  test(`the Deny of ${name} applies although only the other rows are cached`, async () => {
    const { values, authorize } = setUp([]);
    values.GROUP = { name: 'g', members: 1, inline: {}, attached: ['DENY'] };
    values.USER = { ...user('ALLOW'), ...change };
    await assert.rejects(authorize(), /explicit deny/);
    await assert.rejects(authorize(), /explicit deny/);
  });

test('a policy is compiled once, however often it is needed', async () => {
  const { rows, call } = setUp(['ALLOW']);
  const permissions = new CallerPermissions(rows);
  const compiled = async () => (await permissions.get(call.caller)).identity?.[0] ?? assert.fail();
  assert.equal(await compiled(), await compiled());
});

test('a statement that allows many objects of a call is recorded once', async () => {
  const { call, authorize } = setUp(['ALLOW']);
  await authorize();
  await authorize({ ...target, resource: 'arn:aws:s3:::b/other' });
  assert.equal(call.record.allowedBy.length, 1);
});

test('not even a Deny stops an action that needs no permission', () =>
  setUp(['DENY']).authorize({ ...target, needsNoPermission: true }));

/** The caller has the id of a user who is denied everything. */
function authorizeAs(caller: Partial<Caller>, more: Partial<Target> = {}, session?: Partial<SessionClaims>) {
  const { call, authorize } = setUp(['DENY'], session);
  Object.assign(call.caller, caller);
  return authorize({ ...target, ...more });
}

test('a caller outside IAM never gets the policies of a user with the same id', async () => {
  for (const type of ['WebIdentityUser', 'XksProxy', 'Anonymous'] as const)
    await authorizeAs({ type }, { policy: text('Allow', { Principal: '*' }) });
});

test('the session of a root user needs no policy', () => authorizeAs({ type: 'Root' }, {}, { source: '' }));

test('an anonymous caller gets no reason for a refusal', () =>
  assert.rejects(authorizeAs({ type: 'Anonymous' }), { wireMessage: 'Access Denied' }));

test("the server's own calls need no policy, but stay within their account", async () => {
  const foreign = { account: '444455556666' } as Target;
  await authorizeAs({ type: 'AWSService' });
  await assert.rejects(authorizeAs({ type: 'AWSService' }, foreign), /on resource: arn:aws:s3:::b\/a/);
  await assert.rejects(
    authorizeAs({ type: 'AWSService' }, { ...foreign, unnamed: 'this key' }),
    /on this key because the resource does not exist/,
  );
});
