/** Other users may be able to create files in the folder of a seal. */

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { requirePermit, writePermit } from '../../../src/keys/seal/permit.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';
import { replaceBuiltin } from '../../support/replace-builtin.ts';

const ROTATE = { change: 'rotate' } as const;
const REFUSED = { code: 'refused', message: /No command has permitted/ };

test('a link to the permit of another seal permits nothing', async (t) => {
  const folder = await temporaryFolder(t);
  const other = writePermit(join(folder, 'other'), ROTATE);
  const own = writePermit(join(folder, 'seal'), ROTATE);
  fs.rmSync(own);
  fs.symlinkSync(other, own);
  assert.throws(() => requirePermit(join(folder, 'seal'), ROTATE), REFUSED);
});

test('a permit counts if root owns it, but not if another user does', async (t) => {
  const seal = join(await temporaryFolder(t), 'seal');
  const permit = writePermit(seal, ROTATE);
  const stats = fs.lstatSync(permit);
  using _ = replaceBuiltin(fs, 'lstatSync', () => stats);
  stats.uid += 1;
  assert.throws(() => requirePermit(seal, ROTATE), REFUSED);
  stats.uid = 0;
  assert.equal(requirePermit(seal, ROTATE), permit);
});
