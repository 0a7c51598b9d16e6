/** The rules for definitions that need no server. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Call } from '../../src/base/aws/call.ts';
import type { Shape, StructureShape } from '../../src/base/aws/shape.ts';
import { kmsService } from '../../src/kms/index.ts';
import { keyResource } from '../../src/kms/resources.ts';
import { allTables, tables } from '../../src/operator/subsystems.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';
import { OLDEST_SCHEMA } from '../../src/platform/database/schema-version.ts';
import { newestSchema } from '../../src/platform/database/sqlite/migrate.ts';
import { buildService } from '../../src/platform/service/build.ts';
import type { OperationDeclaration, ServiceCall } from '../../src/platform/service/operation.ts';
import { created, existing } from '../../src/platform/service/resolvers.ts';
import type { RewrapCursor } from '../../src/seal-rotation/domain-keys/rewrap.ts';
import { rewrapPage } from '../../src/seal-rotation/domain-keys/rewrap.ts';
import { guardTokens } from '../../src/seal-rotation/domain-keys/token-guard.ts';
import { tokenTables } from '../../src/seal-rotation/domain-keys/token-rows.ts';
import { services } from '../../src/service-registry/index.ts';
import { compatibility } from '../../tools/generate/compatibility.ts';
import { temporaryRows, temporaryStore } from '../platform/database/temporary.ts';
import { withFaults } from '../support/faults.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION } from '../support/kms.ts';
import { localEngine } from '../support/local-engine.ts';

const build = (declaration: Partial<OperationDeclaration<null>>) => {
  const bind = () => ({ resolve: () => ({ resolved: null, targets: [] }), run: () => 'done' });
  const operations: OperationDeclaration<null>[] = [
    { name: 'Encrypt', readOnly: true, accepts: 'all', audit: [], bind, ...declaration },
  ];
  return buildService({ ...kmsService, operations }, null).operations.get('Encrypt');
};

test('an operation cannot journal a sensitive or unknown member', () => {
  for (const member of ['Plaintext', 'GrantTokens'])
    assert.throws(() => build({ audit: [member] }), /sensitive member/);
  assert.throws(() => build({ audit: ['Other'] }), /its input lacks/);
  assert.throws(() => build({ name: 'Other' }), /not in the model/);
});

test('a member that an operation does not accept is refused', () => {
  const run = (input: object) => build({ accepts: ['KeyId'] })?.run(input, {} as Call, null);
  assert.equal(run({ KeyId: 'a' }), 'done');
  assert.throws(() => run({ KeyId: 'a', DryRun: false }), { code: 'UnsupportedOperationException' });
});

test('a resource of another account is found only if its type has policies, which then apply', async () => {
  const rows = { get: async () => ({ value: { policy: 'text', tags: [] } }) } as unknown as Rows;
  const call = { account: ACCOUNT, region: REGION } as ServiceCall;
  const Id = `arn:aws:kms:${REGION}:${OTHER_ACCOUNT}:key/a`;
  const resolve = (type: typeof keyResource) => existing(type, 'Id')({ Id }, call, { rows }, 'kms:Sign');
  assert.partialDeepStrictEqual((await resolve(keyResource)).targets, [
    { account: OTHER_ACCOUNT, policy: 'text' },
  ]);
  assert.throws((await resolve({ ...keyResource, policy: 'none' })).resolved, { code: 'NotFoundException' });
});

const create = (Tags: readonly object[], present?: object) => {
  const rows = { get: async () => present && { value: present } } as unknown as Rows;
  const input = { Name: 'a', Tags };
  return created(keyResource, 'Name')(
    input,
    { account: ACCOUNT, region: REGION } as ServiceCall,
    { rows },
    'kms:CreateKey',
  );
};

test('creating a resource whose name is taken is authorized with the stored tags and policy', async () => {
  const present = { policy: 'text', tags: [{ Key: 'env', Value: 'prod' }] };
  const [target] = (await create([{ Key: 'env', Value: 'test' }], present)).targets;
  assert.deepEqual(target?.conditions?.('aws:resourcetag/env'), ['prod']);
  assert.equal(target?.policy, 'text');
});

test('policies see a missing key or value of a tag as empty', async () => {
  const [target] = (await create([{ Key: 'env' }, {}])).targets;
  assert.deepEqual(target?.conditions?.('aws:requesttag/env'), ['']);
  assert.deepEqual(target?.conditions?.('aws:tagkeys'), ['env', '']);
});

test('an operation cannot accept tags in a member that policies do not see', () => {
  const having = (name: string, shape: Shape = { type: 'string' }): StructureShape => ({
    type: 'structure',
    members: { [name]: shape },
    required: [],
  });
  for (const input of [
    having('tags'),
    having('AddTags'),
    having('Items', { type: 'list', member: having('Tags') }),
  ]) {
    const model = { ...kmsService.model, operations: { Put: { name: 'Put', input, output: null } } };
    const declaration: OperationDeclaration<null> = {
      name: 'Put',
      readOnly: false,
      accepts: 'all',
      audit: [],
      bind: () => assert.fail(),
    };
    assert.throws(
      () => buildService({ ...kmsService, model, operations: [declaration] }, null),
      /would not see the tags/,
    );
  }
});

test('creating a resource with tags needs the permission to tag', async () => {
  const { targets } = await create([{ Key: 'a', Value: 'b' }]);
  assert.deepEqual(
    targets.map(({ action }) => action),
    ['kms:CreateKey', 'kms:TagResource'],
  );
});

test('a write to a table that no subsystem lists is refused', async (t) => {
  const opened = await temporaryStore();
  t.after(opened.destroy);
  const store = guardTokens(opened.store, { settled: assert.fail, refresh: assert.fail }, tables);
  assert.throws(
    () => store.commit({ put: [{ table: 'unlisted' } as never] }),
    /not in the tables of any subsystem/,
  );
});

test('a rotation that an older version began visits every table, whatever their order was', async (t) => {
  const scanned: string[] = [];
  const rows = withFaults(await temporaryRows(t), {
    scanPastDamage: async ({ name }) => {
      scanned.push(name);
      return [];
    },
  });
  const parts = { rows, tables, engine: localEngine(), target: 1 };
  let cursor: RewrapCursor | undefined = { table: 'material', after: 'a', seen: 0, rewrapped: 0 };
  while (cursor !== undefined) cursor = await rewrapPage(cursor, parts);
  assert.deepEqual(
    scanned.sort(),
    tokenTables(tables)
      .map(({ name }) => name)
      .sort(),
  );
});

test('tables have distinct names, and backups exclude those that say so', () => {
  assert.equal(new Set(allTables.map(({ name }) => name)).size, allTables.length);
  assert.deepEqual(
    allTables.filter(({ backup }) => backup === 'never').map(({ name }) => name),
    [
      ...['shared-settings', 'node', 'leader', 'ledger-count', 'console-key', 'ended-seal'],
      ...['backup-progress', 'unsaved-key', 'scrub'],
      ...['import-key', 'unused-content', 'content-claim', 'lifecycle-run', 'snapshot-block'],
    ],
  );
});

test('no service takes the requests of another', () => {
  const prefixes = services.flatMap(({ model }) => model.metadata.targetPrefix ?? []);
  for (const names of [prefixes, services.map(({ name }) => name)])
    assert.deepEqual([...new Set(names)], names);
});

test('a new table has a migration that names it, so that an older Lockholm refuses the database', () => {
  const folder = join(import.meta.dirname, '../../src/platform/database/sqlite/migrations');
  const migrations = readdirSync(folder)
    .sort()
    .map((file) => readFileSync(join(folder, file), 'utf8'));
  for (const { name, sinceSchema } of services.flatMap(({ tables }) => tables))
    assert.ok(
      migrations[sinceSchema - OLDEST_SCHEMA]?.split(/[\s,.]+/).includes(name),
      `give ${name} sinceSchema ${newestSchema() + 1}, and run npm run generate`,
    );
});

for (const { name, actionPrefix, model, tables, resources, operations, content } of services)
  test(`${name}: the definition is consistent, and on the compatibility page`, () => {
    for (const { type, table, tags, encryptedUnder } of resources) {
      assert.ok(
        tables.some((each) => each.name === table.name),
        `the table of ${type} is not listed`,
      );
      assert.ok(
        tags === 'none' || tags.action.startsWith(`${actionPrefix}:`),
        `${type} is tagged with another service's action`,
      );
      assert.ok(
        encryptedUnder === 'none' || table.onReset === 'clear',
        `a reset would keep a ${type}, but delete its key`,
      );
    }
    if (operations.some((declaration) => declaration.name === 'PutResourcePolicy'))
      assert.ok(
        resources.some(({ policy }) => policy !== 'none'),
        'policies are stored, but never applied',
      );
    assert.equal(
      tables.some(({ files }) => files !== 'none'),
      content !== 'none',
    );
    assert.ok(compatibility().includes(`## ${model.metadata.serviceFullName} (`));
  });
