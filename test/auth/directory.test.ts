import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call } from '../../src/core/call.ts';
import { FIRST_ACCOUNT } from '../../src/core/ids.ts';
import { Directory } from '../../src/platform/auth/directory/directory.ts';
import type { User } from '../../src/platform/auth/directory/entity.ts';
import { buildService } from '../../src/platform/service/build.ts';
import type { Iam } from '../../src/services/iam/iam.ts';
import { iamService } from '../../src/services/iam/index.ts';
import { openWorld } from './world.ts';

test('a user who is renamed during a lookup is not found under the old name', async (t) => {
  const { rows, close } = await openWorld({});
  t.after(close);
  const [reader, writer] = [new Directory(rows), new Directory(rows)];
  await rows.commit((await writer.create('user', { account: FIRST_ACCOUNT, name: 'old' } as User)).change);
  const user = await writer.require(FIRST_ACCOUNT, 'user', 'old');
  reader.byId = async (kind, id) => {
    await rows.commit(await writer.change('user', user, { name: 'new' }));
    return writer.byId(kind, id);
  };
  assert.equal(await reader.find(FIRST_ACCOUNT, 'user', 'old'), undefined);
});

test('an IAM call does not act on a user who was created after it was authorised', async (t) => {
  const { rows, close } = await openWorld({});
  t.after(close);
  const directory = new Directory(rows);
  const operation =
    buildService(iamService, { rows, directory } as unknown as Iam).operations.get('TagUser') ??
    assert.fail();
  const account = FIRST_ACCOUNT;
  const call = {
    account,
    caller: {},
    record: { resources: [] },
    commit: rows.commit.bind(rows),
  } as unknown as Call;
  const input = { UserName: 'admin', Tags: [{ Key: 'a', Value: 'b' }] };
  const { resolved } = await operation.resolve(input, call);
  const user = { account, name: 'admin', path: '/protected/', tags: [] } as unknown as User;
  await rows.commit((await directory.create('user', user)).change);
  await assert.rejects(async () => operation.run(input, call, resolved), { code: /^NoSuchEntity/ });
});

test('the event of an IAM call names its own resource, not those of further permissions', async (t) => {
  const { rows, close } = await openWorld({});
  t.after(close);
  const { operations } = buildService(iamService, { rows } as unknown as Iam);
  const call = { account: FIRST_ACCOUNT, caller: {}, record: { resources: [] } } as unknown as Call;
  const input = { InstanceProfileName: 'web', RoleName: 'reader' };
  const resolution = await operations.get('AddRoleToInstanceProfile')?.resolve(input, call);
  const [profile, role] = ['instance-profile/web', 'role/reader'].map(
    (name) => `arn:aws:iam::${FIRST_ACCOUNT}:${name}`,
  );
  assert.deepEqual(
    resolution?.targets.map(({ resource }) => resource),
    [profile, role],
  );
  assert.deepEqual(call.record.resources, [profile]);
});
