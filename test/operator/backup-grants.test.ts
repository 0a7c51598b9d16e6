import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rootArn } from '../../src/core/ids.ts';
import { restoreBackup } from '../../src/operator/backup/restore.ts';
import { accessKeyTable } from '../../src/platform/auth/access-keys.ts';
import {
  ACCOUNT,
  backUp,
  call,
  callIam,
  callOperator,
  journalled,
  startLoneNode,
  startNode,
} from './node.ts';

test('a restore replays revocations of grants and access keys made since the backup', async () => {
  const here = await startLoneNode();
  try {
    const { KeyMetadata } = (await call(here.node, 'CreateKey', {})) as { KeyMetadata: { KeyId: string } };
    const { KeyId } = KeyMetadata;
    const grant = (Name: string) =>
      call(here.node, 'CreateGrant', {
        KeyId,
        GranteePrincipal: rootArn(ACCOUNT),
        Operations: ['Decrypt'],
        Name,
      }) as Promise<{ GrantId: string }>;
    const [revoked, renewed] = [await grant('revoked'), await grant('renewed')];
    const iam = (name: string, request = {}) =>
      callIam(here.node, here.engines, name, { UserName: 'alice', ...request });
    const accessKey = async () =>
      ((await iam('CreateAccessKey')) as { AccessKey: { AccessKeyId: string } }).AccessKey.AccessKeyId;
    const { User } = (await iam('CreateUser')) as { User: { Arn: string; UserId: string } };
    const [inactive, deleted] = [await accessKey(), await accessKey()];
    await backUp(here.node, here.path('backup'));
    await iam('UpdateAccessKey', { AccessKeyId: inactive, Status: 'Inactive' });
    await callOperator(here.node, 'UpdateAccessKey', { AccessKeyId: inactive, Name: 'leaked' });
    await iam('DeleteAccessKey', { AccessKeyId: deleted });
    for (const { GrantId } of [revoked, renewed]) await call(here.node, 'RevokeGrant', { KeyId, GrantId });
    await grant('renewed');
    const Statement = {
      Effect: 'Allow',
      Principal: { AWS: [rootArn(ACCOUNT), User.Arn] },
      Action: 'kms:*',
      Resource: '*',
    };
    await call(here.node, 'PutKeyPolicy', { KeyId, Policy: JSON.stringify({ Statement }) });
    await here.node.stop();
    await Promise.all([here.engines.killLane('fast'), here.engines.killLane('slow')]);
    await restoreBackup({
      backup: here.path('backup'),
      data: here.path('restored'),
      journal: here.path('data/journal'),
      clock: { now: () => Date.now() },
    });
    here.node = await startNode(here.path('restored'), here.engines);
    const { Grants } = (await call(here.node, 'ListGrants', { KeyId })) as { Grants: { GrantId: string }[] };
    assert.deepEqual(
      Grants.map(({ GrantId }) => GrantId),
      [renewed.GrantId],
    );
    const status = async (id: string) => (await here.node.rows.get(accessKeyTable, id))?.value.status;
    assert.deepEqual([await status(inactive), await status(deleted)], ['Inactive', undefined]);
    const [done] = await journalled(here.node, 'RestoreCompleted');
    assert.equal(done?.grantsRevoked, 1);
    assert.deepEqual(done?.eventsUnreadable, { count: 0, first: [] });
    // A user can be deleted only if it lists no access key.
    await iam('DeleteAccessKey', { AccessKeyId: inactive });
    await iam('DeleteUser');
    // The replayed key policy refers to the deleted user by id, so a new user of that name gets nothing.
    const { Policy } = (await call(here.node, 'GetKeyPolicy', { KeyId })) as { Policy: string };
    assert.ok(Policy.includes(User.UserId), Policy);
  } finally {
    await here.stop();
  }
});
