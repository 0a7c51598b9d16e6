import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { iamService } from '../../../src/iam/index.ts';
import { bindOperations } from '../../../src/platform/api/services.ts';
import { accessKeyTable } from '../../../src/platform/auth/access-keys.ts';
import { accessKeyDeletion } from '../../../src/platform/auth/directory/access-key-deletion.ts';
import { Directory } from '../../../src/platform/auth/directory/directory.ts';
import type { User } from '../../../src/platform/auth/directory/entity.ts';
import { checkingPolicy } from '../../../src/platform/auth/directory/errors.ts';
import {
  defaultDocument,
  loadPolicy,
  requireAttachablePolicy,
  requirePolicy,
} from '../../../src/platform/auth/directory/policy-reference.ts';
import {
  principalArn,
  principalId,
  toPrincipalArns,
  toPrincipalIds,
} from '../../../src/platform/auth/directory/principal-ids.ts';
import type { Rows } from '../../../src/platform/database/rows-contract.ts';
import { buildService } from '../../../src/platform/service/build.ts';
import { parsePolicy } from '../../../src/policy/document.ts';
import { newCall } from '../../support/calls.ts';
import { localEngine } from '../../support/local-engine.ts';
import { NO_SIGN_IN } from '../../support/no-sign-in.ts';
import { createEntity } from './entities.ts';
import { accessKeyId, account, openWorld } from './world.ts';

test('a user who is renamed during a lookup is not found under the old name', async (t) => {
  const { rows, close } = await openWorld({});
  t.after(close);
  const reader = new Directory(rows);
  const writer = new Directory(rows);
  await rows.commit((await writer.create('user', { account: FIRST_ACCOUNT, name: 'old' } as User)).change);
  const user = await writer.require(FIRST_ACCOUNT, 'user', 'old');
  reader.byId = async (kind, id) => {
    await rows.commit(await writer.change('user', user, { name: 'new' }));
    return writer.byId(kind, id);
  };
  assert.equal(await reader.find(FIRST_ACCOUNT, 'user', 'old'), undefined);
});

function iamOperation(rows: Rows, name: string) {
  const parts = {
    rows,
    directory: new Directory(rows),
    engine: localEngine(),
    clock: Date,
    live: { current: { ...NO_SIGN_IN, dev: false } },
    lastUse: async () => undefined,
  };
  const all = bindOperations(buildService(iamService, parts)).map(({ operation }) => operation);
  return all.find((each) => each.name === name) ?? assert.fail(name);
}

test('an IAM call does not act on a user who was created after it was authorized', async (t) => {
  const { rows, close } = await openWorld({});
  t.after(close);
  const directory = new Directory(rows);
  const operation = iamOperation(rows, 'TagUser');
  const call = newCall({ account, commit: (change) => rows.commit(change) });
  const input = { UserName: 'admin', Tags: [{ Key: 'a', Value: 'b' }] };
  const { resolved } = await operation.resolve(input, call);
  const user = { account, name: 'admin', path: '/protected/', tags: [] } as unknown as User;
  await rows.commit((await directory.create('user', user)).change);
  await assert.rejects(async () => operation.run(input, call, resolved), { code: /^NoSuchEntity/ });
});

test('the event of an IAM call names its own resource, not those of further permissions', async (t) => {
  const { rows, close } = await openWorld({});
  t.after(close);
  const call = newCall();
  const input = { InstanceProfileName: 'web', RoleName: 'reader' };
  const resolution = await iamOperation(rows, 'AddRoleToInstanceProfile').resolve(input, call);
  const [profile, role] = ['instance-profile/web', 'role/reader'].map(
    (name) => `arn:aws:iam::${FIRST_ACCOUNT}:${name}`,
  );
  assert.deepEqual(
    resolution.targets.map(({ resource }) => resource),
    [profile, role],
  );
  assert.deepEqual(call.record.resources, [profile]);
});

describe('names, ARNs and unique ids', async () => {
  const { rows, close } = await openWorld();
  after(close);
  const directory = new Directory(rows);
  const IAM = `arn:aws:iam::${account}`;
  const STS = `arn:aws:sts::${account}`;
  const ann = await createEntity(rows, 'user', 'ann', { path: '/team/' });
  const app = await createEntity(rows, 'role', 'app');
  const read = await createEntity(rows, 'policy', 'read', {
    defaultVersion: 'v1',
    versions: [{ id: 'v1', document: '{}', created: 0 }],
  });
  await createEntity(rows, 'oidc-provider', 'issuer.example');
  const naming = (AWS: unknown) => JSON.stringify({ Statement: [{ Principal: { AWS } }] });
  const deletedIds = ['AIDA', 'AROA'].map((prefix) => prefix.padEnd(21, 'X'));
  const entities = [
    [`${IAM}:user/team/ann`, ann.id],
    [`${IAM}:role/app`, app.id],
    [`${STS}:assumed-role/app/job`, `${app.id}:job`],
  ] as const;
  const unknownArns = [
    `${IAM}:user/bob`,
    `${IAM}:user/ann`,
    `${IAM}:role/APP`,
    `${STS}:role/app`,
    `${IAM}:assumed-role/app/job`,
    `${STS}:assumed-role/other/job`,
    `${STS}:assumed-role/app`,
    `${STS}:assumed-role/app/job/more`,
  ];

  test("a name is taken in any case, and the refusal has AWS's words for its kind", async () => {
    for (const [kind, name, wireMessage] of [
      ['user', 'ANN', 'User with name ANN already exists.'],
      ['policy', 'read', 'A policy called read already exists. Duplicate names are not allowed.'],
      ['oidc-provider', 'issuer.example', 'Provider with url https://issuer.example already exists.'],
    ] as const)
      await assert.rejects(createEntity(rows, kind, name), { code: 'EntityAlreadyExists', wireMessage });
  });

  test('the ARN of a principal converts to its id, and back', async () => {
    for (const [arn, id] of [
      ...entities,
      [`${IAM}:root`, account],
      [`${STS}:federated-user/fay`, `${account}:fay`],
    ] as const) {
      assert.equal(await principalId(directory, arn), id);
      assert.equal(await principalArn(directory, id), arn);
    }
  });

  test('an ARN that names no principal exactly has no id', async () => {
    for (const arn of [...unknownArns, 'ann', `${STS}:root`, `${STS}:federated-user/a/b`])
      assert.equal(await principalId(directory, arn), undefined, arn);
  });

  test('a policy stores ids, and shows ARNs', async () => {
    for (const [arn, id] of entities) {
      assert.equal(await toPrincipalIds(directory, naming(arn)), naming(id));
      assert.equal(await toPrincipalArns(directory, naming(id)), naming(arn));
    }
  });

  test('a policy without users or roles is stored as it was written', async () => {
    const written = ` ${naming([account, `${IAM}:root`])}\n`;
    assert.equal(await toPrincipalIds(directory, written), written);
  });

  test('a new policy must name principals that exist', async () => {
    for (const names of [...unknownArns, ...deletedIds, []])
      await assert.rejects(toPrincipalIds(directory, naming(names)), /Invalid principal in policy/);
  });

  test('a deleted user or role is shown by its id', async () => {
    assert.equal(await toPrincipalArns(directory, naming(deletedIds)), naming(deletedIds));
    for (const id of deletedIds) assert.equal(await principalArn(directory, id), id);
  });

  test("the account's and AWS's managed policies are found by ARN, and again by reference", async () => {
    for (const arn of [`${IAM}:policy/read`, 'arn:aws:iam::aws:policy/ReadOnlyAccess']) {
      const { reference } = await requirePolicy(directory, account, arn);
      assert.equal((await loadPolicy(directory, reference))?.arn, arn);
    }
  });

  for (const [name, arn, code] of [
    ['a bare name', 'read', 'ValidationError'],
    ['the ARN of a role', `${IAM}:role/read`, 'InvalidInput'],
    ['another path', `${IAM}:policy/team/read`, 'NoSuchEntity'],
    ['another account', `arn:aws:iam::${FIRST_ACCOUNT}:policy/read`, 'NoSuchEntity'],
    ['a name that AWS does not have', 'arn:aws:iam::aws:policy/read', 'NoSuchEntity'],
  ] as const)
    test(`no managed policy is found under ${name}`, async () => {
      for (const find of [requirePolicy, requireAttachablePolicy])
        await assert.rejects(find(directory, account, arn), { code });
    });

  test('no other version stands in for a missing default version', () =>
    assert.throws(() => defaultDocument({ ...read, defaultVersion: 'v2' }), /version v2 is missing/));

  test("a root user's access key can be deleted, although no user lists it", async () => {
    const stored = (await rows.get(accessKeyTable, accessKeyId)) ?? assert.fail();
    await rows.commit(await accessKeyDeletion([stored], directory));
    assert.equal(await rows.get(accessKeyTable, accessKeyId), undefined);
  });
});

test('only an error in a policy is reported as a malformed policy', () => {
  assert.throws(() => checkingPolicy(() => parsePolicy('{', 'trust')), { code: 'MalformedPolicyDocument' });
  assert.throws(() => checkingPolicy(() => assert.fail()), assert.AssertionError);
});
