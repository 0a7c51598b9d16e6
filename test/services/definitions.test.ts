/** The rules for definitions that need no server. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call } from '../../src/core/call.ts';
import type { RewrapCursor } from '../../src/operator/domain-keys/rewrap.ts';
import { rewrapPage } from '../../src/operator/domain-keys/rewrap.ts';
import { guardTokens } from '../../src/operator/domain-keys/token-guard.ts';
import { tokenTables } from '../../src/operator/domain-keys/token-rows.ts';
import { allTables } from '../../src/operator/tables.ts';
import { tablesWithoutBackup } from '../../src/platform/database/contract.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';
import type { Table } from '../../src/platform/database/table.ts';
import { buildService } from '../../src/platform/service/build.ts';
import type { OperationRow, ServiceCall } from '../../src/platform/service/operation.ts';
import { created, existing } from '../../src/platform/service/resolvers.ts';
import { services } from '../../src/services/index.ts';
import { kmsService } from '../../src/services/kms/index.ts';
import { keyResource } from '../../src/services/kms/resources.ts';
import { compatibility } from '../../tools/generate-compatibility.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION } from '../support/kms.ts';

const build = (row: Partial<OperationRow<null>>) => {
  const bind = () => ({ resolve: () => ({ resolved: null, targets: [] }), run: () => 'done' });
  const operations: OperationRow<null>[] = [
    { name: 'Encrypt', readOnly: true, accepts: 'all', audit: [], bind, ...row },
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

test('creating a resource with tags needs the permission to tag', async () => {
  const input = { Name: 'a', Tags: [{ Key: 'a', Value: 'b' }] };
  const { targets } = await created(keyResource, 'Name')(input, {} as ServiceCall, null, 'kms:CreateKey');
  assert.deepEqual(
    targets.map(({ action }) => action),
    ['kms:CreateKey', 'kms:TagResource'],
  );
});

test('a write to a table that no service lists is refused', () => {
  const store = guardTokens({ commit: () => undefined } as never, {} as never);
  assert.throws(
    () => store.commit({ put: [{ table: 'unlisted' } as never] }),
    /not in the tables of any service/,
  );
});

test('a rotation that an older version began visits every table, whatever their order was', async () => {
  const scanned: string[] = [];
  const rows = {
    scan: async ({ name }: Table<object>) => {
      scanned.push(name);
      return [];
    },
  };
  let cursor: RewrapCursor | undefined = { table: 'material', after: 'a', seen: 0, rewrapped: 0 };
  while (cursor !== undefined) cursor = await rewrapPage(cursor, { rows } as never);
  assert.deepEqual(scanned.sort(), tokenTables.toSorted());
});

test('tables have distinct names, and backups exclude those that say so', () => {
  assert.equal(new Set(allTables.map(({ name }) => name)).size, allTables.length);
  assert.deepEqual(
    allTables.filter(({ backup }) => backup === 'never').map(({ name }) => name),
    tablesWithoutBackup,
  );
});

for (const { name, model, tables, resources, content } of services)
  test(`${name}: the definition is consistent, and on the compatibility page`, () => {
    for (const { type, table } of resources) assert.ok(tables.includes(table), type);
    assert.equal(
      tables.some(({ files }) => files !== 'none'),
      content !== 'none',
    );
    assert.ok(compatibility().includes(`## ${model.metadata.serviceFullName} (`));
  });
