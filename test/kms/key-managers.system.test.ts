/** Which principals manage a key and its grants, on a server with users and roles. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { ARN, callsOf, roleNamed } from '../iam/calls.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { startServer } from '../support/server.ts';

const server = await startServer();
after(() => server.stop());
const send = anyCaller(server);
const iam = callsOf(send, 'iam');
const kms = async (operation: string, input = {}) =>
  JSON.parse(succeeded(await send(`kms:${operation}`, input)));
const reset = (Key: string) => callUnchecked(server.data, 'ResetKeyPolicy', { Key });

await iam.call('CreateUser', { UserName: 'admin' });
for (const name of ['admin', 'other']) await iam.call('CreateRole', roleNamed(name));

test('an operator cannot reset a policy that a user, a role or the root can always change', async () => {
  const inAccount = { StringEquals: { 'aws:ResourceAccount': '000000000000' } };
  for (const [name, Condition] of [['user/admin'], ['role/admin'], ['root', inAccount]] as const) {
    const AWS = `${ARN}:${name}`;
    const Policy = policyOf({
      Effect: 'Allow',
      Principal: { AWS },
      Action: 'kms:*',
      Resource: '*',
      Condition,
    });
    const { Arn } = (await kms('CreateKey', { Policy, BypassPolicyLockoutSafetyCheck: true })).KeyMetadata;
    await assert.rejects(reset(Arn), {
      message: `${AWS} can change the policy of ${Arn}, so an operator may not reset it.`,
    });
  }
});

test('an operator cannot reset the policy of an AWS managed key', async () => {
  const { Arn } = (await kms('DescribeKey', { KeyId: 'alias/aws/s3' })).KeyMetadata;
  await assert.rejects(reset(Arn), /is an AWS managed key/);
});

test('a session of the retiring role can retire a grant, and that of another role cannot', async () => {
  await iam.call('AttachUserPolicy', {
    UserName: 'admin',
    PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess',
  });
  const credentials = credentialsIn(await iam.call('CreateAccessKey', { UserName: 'admin' }));
  const sts = callsOf(send, 'sts', { credentials });
  const { GrantToken } = await kms('CreateGrant', {
    KeyId: (await kms('CreateKey')).KeyMetadata.Arn,
    GranteePrincipal: `${ARN}:role/other`,
    RetiringPrincipal: `${ARN}:role/admin`,
    Operations: ['Decrypt'],
  });
  const retireAs = async (role: string) => {
    const session = await sts.call('AssumeRole', { RoleArn: `${ARN}:role/${role}`, RoleSessionName: 'run' });
    return send('kms:RetireGrant', { GrantToken }, { credentials: credentialsIn(session) });
  };
  assert.match((await retireAs('other')).text, /AccessDeniedException/);
  assert.equal((await retireAs('admin')).status, 200);
});
