/** Encryption by default on the rows that 0.9.0 leaves, whose default was off. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Ec2 } from '../../src/ebs/dependencies.ts';
import { chooseKey, MANAGED_KEY } from '../../src/ebs/model/data-keys.ts';
import {
  defaultsTable,
  type EncryptionDefaults,
  type ImageRecord,
  snapshotTable,
  volumeTable,
} from '../../src/ebs/model/rows.ts';
import * as operations from '../../src/ebs/operations/index.ts';
import { rowId } from '../../src/ebs/resources.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { OperationDeclaration } from '../../src/platform/service/operation.ts';
import { setUp } from '../backup/fixture.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { newCall } from '../support/calls.ts';

const keyArn = 'arn:aws:kms:us-east-1:000000000000:key/chosen';

/** Returns a database in which the first account's defaults went through the states `history`. */
async function upgraded(t: TestContext, ...history: readonly EncryptionDefaults[]) {
  const rows = await openRows((await setUp(t)).store, new HmacAuthenticator());
  const call = newCall({ commit: (change) => rows.commit(change) });
  const id = rowId(call, '');
  for (const defaults of history)
    await rows.commit(defaultsTable.upsert(id, await rows.get(defaultsTable, id), defaults));
  return {
    keyOfNew: (scope: object = {}) => chooseKey({ rows } as never, { ...call, ...scope }, {}),
    run: (operation: OperationDeclaration<Ec2>, found?: object) =>
      operation.bind({ rows } as never, '').run({}, call, () => found),
    async add(id: string, members: object = {}) {
      const table = (id.startsWith('vol') ? volumeTable : snapshotTable).as<ImageRecord>();
      const image = { account: call.account, region: call.region, id, size: 1, sharedWith: [], ...members };
      await rows.commit(table.insert(rowId(call, id), image as never));
      return rows.get(table, rowId(call, id));
    },
  };
}

test('it is on for an account whose volumes are all encrypted', async (t) => {
  const { add, keyOfNew } = await upgraded(t);
  await add('vol-00000001', { dataKey: { keyArn } });
  assert.equal(await keyOfNew(), MANAGED_KEY);
});

for (const [id, deletion] of [
  ['vol-00000001', operations.deleteVolume],
  ['snap-00000001', operations.deleteSnapshot],
] as const)
  test(`it stays off in the Region of the unencrypted ${id}, even after that is deleted`, async (t) => {
    for (const history of [[], [{ isEnabled: false, keyArn }]]) {
      const { add, keyOfNew, run } = await upgraded(t, ...history);
      const found = await add(id);
      assert.equal(await keyOfNew(), undefined);
      assert.equal(await keyOfNew({ region: 'eu-west-1' }), MANAGED_KEY);
      assert.equal(await keyOfNew({ account: '111122223333' }), MANAGED_KEY);
      await run(deletion, found);
      assert.equal(await keyOfNew(), undefined);
      await run(operations.enableEbsEncryptionByDefault);
      assert.equal(await keyOfNew(), history.length === 0 ? MANAGED_KEY : keyArn);
    }
  });

test('it stays off for an account that turned it off, but not for one that only chose a key', async (t) => {
  const [off, withKey] = [{ isEnabled: false }, { isEnabled: false, keyArn }];
  assert.equal(await (await upgraded(t, off)).keyOfNew(), undefined);
  assert.equal(await (await upgraded(t, off, withKey)).keyOfNew(), undefined);
  const { keyOfNew, run } = await upgraded(t, withKey);
  assert.equal(await keyOfNew(), keyArn);
  await run(operations.disableEbsEncryptionByDefault);
  assert.equal(await keyOfNew(), undefined);
});
