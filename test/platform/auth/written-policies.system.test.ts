/**
 * How IAM and KMS accept, return and apply policies, in the cases that tools and AWS's own examples rely on.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { withoutDeletedPrincipals } from '../../../src/base/aws/deleted-principals.ts';
import { findFixedRule } from '../../../src/policy/fixed-rules.ts';
import { anyCaller, element, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { startServer } from '../../support/server.ts';

const server = await startServer();
after(() => server.stop());
const call = anyCaller(server);
const ok = async (name: string, input = {}) => succeeded(await call(name, input));
const ROOT = 'arn:aws:iam::000000000000:root';
const trusting = (AWS: unknown, Sid = 'A') => ({
  Sid,
  Effect: 'Allow',
  Action: 'sts:AssumeRole',
  Principal: { AWS },
});
const trustIn = (answer: string) => decodeURIComponent(element(answer, 'AssumeRolePolicyDocument'));
const createRole = (RoleName: string, ...statements: object[]) =>
  ok('iam:CreateRole', { RoleName, AssumeRolePolicyDocument: policyOf(...statements) });

test('CreateRole returns the trust policy as it was sent, and GetRole normalises it', async () => {
  const statement = trusting(['000000000000']);
  assert.equal(trustIn(await createRole('echoed', statement)), policyOf(statement));
  const { Statement } = JSON.parse(trustIn(await ok('iam:GetRole', { RoleName: 'echoed' })));
  assert.deepEqual(Statement, [trusting(ROOT)]);
});

test('the id of a deleted role is not a valid principal, but does not stop remove-statement', async () => {
  const id = element(await createRole('gone', trusting(ROOT)), 'RoleId');
  const arn = element(
    await createRole('kept', trusting(id), trusting([id, ROOT], 'B'), trusting(ROOT, 'C')),
    'Arn',
  );
  await ok('iam:DeleteRole', { RoleName: 'gone' });
  for (const principal of [id, `${id}:session`]) {
    const input = { RoleName: 'kept', PolicyDocument: policyOf(trusting(principal)) };
    assert.equal((await call('iam:UpdateAssumeRolePolicy', input)).code, 'MalformedPolicyDocument');
  }
  await lockholm(['policy', 'remove-statement', arn, 'C', '--data', server.data]);
  const { Statement } = JSON.parse(trustIn(await ok('iam:GetRole', { RoleName: 'kept' })));
  assert.deepEqual(Statement, [trusting(ROOT, 'B')]);
});

test('remove-statement refuses a number that is one statement’s Sid and another’s position', async () => {
  const statements = [trusting(ROOT, '1'), { ...trusting(ROOT), Sid: undefined }];
  const arn = element(await createRole('numbered', ...statements), 'Arn');
  const { code, stderr } = await lockholm(['policy', 'remove-statement', arn, '1', '--data', server.data]);
  assert.equal(code, 1);
  assert.match(stderr, /1 is the Sid of one statement, and the position of another/);
  assert.equal(JSON.parse(trustIn(await ok('iam:GetRole', { RoleName: 'numbered' }))).Statement.length, 2);
});

test('a Deny that exempts only deleted principals still applies to everyone without them', () => {
  const denied = withoutDeletedPrincipals([{ Effect: 'Deny', NotPrincipal: { AWS: 'AIDAGONE' } }]);
  assert.equal(JSON.stringify(denied), '[{"Effect":"Deny","Principal":"*"}]');
});

test('no policy allows a change to a role under /aws-reserved/', () => {
  const resource = 'arn:aws:iam::000000000000:role/aws-reserved/sso.amazonaws.com/Admin';
  const decide = (action: string) => findFixedRule({ action, resource }, ROOT)?.isAllowed;
  for (const action of ['createrole', 'putrolepolicy', 'updateassumerolepolicy', 'updaterole', 'tagrole'])
    assert.equal(decide(`iam:${action}`), false, action);
  assert.equal(decide('iam:getrole'), undefined);
});

test('Null finds a parameter of KMS absent if it was left out, and other operators see its default', async () => {
  const all = { Effect: 'Allow', Principal: { AWS: ROOT }, Action: 'kms:*', Resource: '*' };
  const token = { ImportToken: 'AAAA', EncryptedKeyMaterial: 'AAAA' };
  for (const [name, member, usual, input] of [
    ['PutKeyPolicy', 'BypassPolicyLockoutSafetyCheck', false, { Policy: policyOf(all) }],
    ['ImportKeyMaterial', 'ExpirationModel', 'KEY_MATERIAL_EXPIRES', token],
  ] as const) {
    const isDenied = async (operator: string, value: unknown, more = {}) => {
      const Condition = { [operator]: { [`kms:${member}`]: value } };
      const Policy = policyOf(all, { ...all, Effect: 'Deny', Action: `kms:${name}`, Condition });
      const created = await ok('kms:CreateKey', {
        Origin: 'EXTERNAL',
        Policy,
        BypassPolicyLockoutSafetyCheck: true,
      });
      const { KeyId } = JSON.parse(created).KeyMetadata;
      return (await call(`kms:${name}`, { KeyId, ...input, ...more })).text.includes('AccessDeniedException');
    };
    assert.equal(await isDenied('Null', true), true, member);
    assert.equal(await isDenied('Null', false), false, member);
    assert.equal(await isDenied('Null', true, { [member]: usual }), false, member);
    assert.equal(await isDenied('StringEquals', String(usual)), true, member);
  }
});
