import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
  CreateKeyCommand,
  DecryptCommand,
  DescribeKeyCommand,
  DisableKeyCommand,
  EncryptCommand,
  PutKeyPolicyCommand,
} from '@aws-sdk/client-kms';
import { parseBody, parseEnvelope } from '../../src/audit-verifier/log/entry.ts';
import type { ListAccessResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { readJournal } from '../../src/cli/commands/audit/journal.ts';
import { lockholm } from '../support/command-line.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { type Credentials, kmsClient } from '../system/clients/environment.ts';
import { runPythonSuite } from '../system/clients/python-suite.ts';

await requirePrograms('python-clients');

const ACCOUNT = '000000000000';
let server: TestServer;
before(async () => {
  server = await startServer();
});
after(() => server.stop());

test('boto3 manages users, roles and sessions, which may do what policies allow', () =>
  runPythonSuite('boto3_iam', server, 38));

test('boto3 manages grants, which users and roles of two accounts use', async () => {
  const { AccessKey } = await callUnchecked<{
    AccessKey: { AccessKeyId: string; SecretAccessKey: string };
  }>(server.data, 'CreateAccount', {});
  await runPythonSuite('boto3_grants', server, 5, {
    GUEST_ACCESS_KEY_ID: AccessKey.AccessKeyId,
    GUEST_SECRET_ACCESS_KEY: AccessKey.SecretAccessKey,
  });
});

test('the journal links each event of a session to its role and to the call that created it', async () => {
  const events = await Array.fromAsync(readJournal(server.data), parseBody);
  const made = events.flatMap((body) => {
    const { credentials, assumedRoleUser } = (body?.responseElements ?? {}) as {
      credentials?: { accessKeyId: string };
      assumedRoleUser?: { arn: string };
    };
    return assumedRoleUser ? [[credentials?.accessKeyId, assumedRoleUser.arn]] : [];
  });
  const users = events.flatMap((body) => (body === undefined ? [] : [body.userIdentity]));
  const used = users.filter(({ type }) => type === 'AssumedRole');
  assert.ok(used.length > 0);
  for (const { accessKeyId, arn, sessionContext } of used) {
    assert.ok(made.some((each) => each[0] === accessKeyId && each[1] === arn));
    const { sessionIssuer } = sessionContext as { sessionIssuer: { arn: string } };
    assert.equal(String(arn).split('/')[1], sessionIssuer.arn.split('/').at(-1));
  }
  assert.match(JSON.stringify(used), /:role\/team\/r-/);
  assert.doesNotMatch(JSON.stringify(events), /"sessionToken"|LKS1\./);
});

test('an operator lists who can use a key, and resets a policy that locks everyone out', async () => {
  const kms = kmsClient(server);
  const root = 'arn:aws:iam::000000000000:root';
  const statement = (arn: string, Action: string, Condition?: object) => ({
    Effect: 'Allow',
    Principal: { AWS: arn },
    Action,
    Resource: '*',
    Condition,
  });
  const sealed = JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      statement(root, 'kms:Decrypt', { StringEquals: { 'kms:EncryptionContext:tenant': 'one' } }),
      statement(root, 'kms:DescribeKey'),
    ],
  });
  const made = await kms.send(new CreateKeyCommand({ Policy: sealed, BypassPolicyLockoutSafetyCheck: true }));
  const KeyId = made.KeyMetadata?.Arn ?? '';
  const can = async (Action: string, Key = KeyId) =>
    (
      await callUnchecked<ListAccessResponse>(server.data, 'ListAccess', { Action, Subject: Key })
    ).Access.find(({ Principal }) => Principal === root)?.Conditions;
  assert.deepEqual(await can('kms:DescribeKey'), []);
  assert.deepEqual(await can('kms:Decrypt'), ['if kms:EncryptionContext:tenant StringEquals one']);
  assert.equal(await can('kms:PutKeyPolicy'), undefined);

  const put = new PutKeyPolicyCommand({ KeyId, Policy: sealed, BypassPolicyLockoutSafetyCheck: true });
  await assert.rejects(kms.send(put), { name: 'AccessDeniedException' });
  const reset = () => callUnchecked(server.data, 'ResetKeyPolicy', { Key: KeyId });
  await reset();
  await kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('x') }));
  await assert.rejects(reset(), /can change the policy/);
  const events = await Array.fromAsync(readJournal(server.data), parseEnvelope);
  const event = events.find(({ name, account }) => name === 'ResetKeyPolicy' && account === '000000000000');
  assert.deepEqual(event?.resources, [KeyId]);
});

test('cross-account use is limited by the key policy, and reveals nothing about other keys', async () => {
  const made = await callUnchecked<{
    AccountId: string;
    AccessKey: { AccessKeyId: string; SecretAccessKey: string };
  }>(server.data, 'CreateAccount', {});
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = made.AccessKey;
  const guest = kmsClient(server, { accessKeyId, secretAccessKey } satisfies Credentials);
  const owner = kmsClient(server);
  const { KeyMetadata } = await owner.send(new CreateKeyCommand({}));
  const KeyId = KeyMetadata?.Arn ?? '';
  const encrypt = new EncryptCommand({ KeyId, Plaintext: Buffer.from('shared') });
  const isRefused = {
    name: 'AccessDeniedException',
    message: /because the resource does not exist in this Region/,
  };
  await assert.rejects(guest.send(encrypt), isRefused);

  const statement = (account: string, Action: string | string[]) => ({
    Effect: 'Allow',
    Principal: { AWS: `arn:aws:iam::${account}:root` },
    Action,
    Resource: '*',
  });
  const Policy = JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      statement('000000000000', 'kms:*'),
      statement(made.AccountId, ['kms:Encrypt', 'kms:Decrypt', 'kms:DescribeKey']),
    ],
  });
  await owner.send(new PutKeyPolicyCommand({ KeyId, Policy }));
  const { CiphertextBlob } = await guest.send(encrypt);
  assert.ok(CiphertextBlob);
  const { Plaintext } = await owner.send(new DecryptCommand({ CiphertextBlob }));
  assert.equal(Buffer.from(Plaintext ?? []).toString(), 'shared');
  await guest.send(new DecryptCommand({ CiphertextBlob }));
  assert.equal((await guest.send(new DescribeKeyCommand({ KeyId }))).KeyMetadata?.Arn, KeyId);
  await assert.rejects(guest.send(new DisableKeyCommand({ KeyId })), isRefused);
  const explained = await lockholm(['policy', 'explain', '--data', server.data]);
  assert.match(explained.stdout, /No resource-based policy allows kms:DisableKey on arn:aws:kms:/);
  const copies = await lockholm([
    'audit',
    'tail',
    '--data',
    server.data,
    '--key',
    KeyId,
    '--account',
    ACCOUNT,
  ]);
  assert.match(copies.stdout, new RegExp(`Encrypt .* ${made.AccountId}:${made.AccountId} `));
  const absent = KeyId.replace(/.{4}$/, '0000');
  await assert.rejects(guest.send(new DescribeKeyCommand({ KeyId: absent })), isRefused);
});
