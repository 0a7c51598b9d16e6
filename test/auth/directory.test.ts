import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/platform/auth/accounts.ts';
import { Directory } from '../../src/platform/auth/directory/directory.ts';
import type { User } from '../../src/platform/auth/directory/entity.ts';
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
