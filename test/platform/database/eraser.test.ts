import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { StoreError } from '../../../src/platform/database/contract.ts';
import { createEraser } from '../../../src/platform/database/eraser.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('a failed erasure stays a problem across restarts, until one succeeds', async (t) => {
  const folder = await temporaryFolder();
  t.after(folder.remove);
  const path = join(folder.path, 'store.db');
  const failing = createEraser(
    { erase: () => Promise.reject(new StoreError('full', 'no space')) },
    path,
    () => undefined,
  );
  await assert.rejects(failing.erase(), { code: 'full' });
  assert.equal(failing.problem(), 'no space');
  const restart = () => createEraser({ erase: async () => 'erased' }, path, () => undefined);
  assert.match(restart().problem() ?? '', /before the last restart/);
  await restart().erase();
  assert.equal(restart().problem(), undefined);
});
