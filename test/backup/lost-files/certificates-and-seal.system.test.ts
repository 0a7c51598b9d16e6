/** Lost or older files of the local CA, and a lost seal. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { follow } from '../../support/printed-commands.ts';
import { damages, data, refusal, requireGoodBackup, site, starts, terminal, testRows } from './table.ts';

testRows('certificates-and-seal');

test('the operator can replace a CA whose key is gone, and the backup then has the new one', async () => {
  await site.reset();
  const before = readFileSync(join(data, 'tls/ca.key'), 'utf8');
  damages.deleted('tls');
  await follow(await refusal(), 'ca replace', terminal);
  await starts();
  assert.notEqual(readFileSync(join(data, 'tls/ca.key'), 'utf8'), before);
  site.trustPresentCa();
  await requireGoodBackup();
});

test('a rotation of the seal does not discard the last copy of the CA', async () => {
  await site.reset();
  await starts();
  damages.deleted('tls');
  await follow((await site.run('seal rotate --yes')).output, 'ca restore', terminal);
  const rotated = await site.run('seal rotate --yes');
  assert.equal(rotated.code, 0, rotated.output);
  await site.readAll();
});
