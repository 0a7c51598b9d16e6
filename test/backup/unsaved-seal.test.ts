/** The backup keeps the recovery points that the saved seal opens, until a rotated seal is saved too. */
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { pointName } from '../../src/backup/repository/repository.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { ignore, memoryServer, rowOf } from './in-memory.ts';

test('no recovery point expires while a rotation is not saved', async () => {
  const { parts, source, state, commits, repository, files } = memoryServer();
  source.data = tmpdir();
  commits.push(rowOf('account', {}));
  const session = await openSession(parts, repository, ignore);
  const write = (withSnapshot: boolean) =>
    session.writer.write(withSnapshot).then(() => session.writer.copied());
  await write(true);
  source.isRotationUnsaved = async () => true;
  for (let day = 0; day < 10; day++) {
    state.time += DAY_MS;
    await session.maintain(write, false);
  }
  assert.ok(files.has(pointName(1)));
  source.isRotationUnsaved = async () => false;
  await session.maintain(write, false);
  assert.ok(!files.has(pointName(1)));
});
