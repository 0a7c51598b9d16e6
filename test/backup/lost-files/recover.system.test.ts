/** The choices that `recover` and `init --restore` give the operator after a loss. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { waitFor } from '../../support/polling.ts';
import { follow } from '../../support/printed-commands.ts';
import {
  damages,
  data,
  refusal,
  requireGoodBackup,
  restoresBackup,
  site,
  starts,
  statusOfLostVolumes,
  terminal,
  testRows,
  volumes,
} from './table.ts';

testRows('recover');

test('the operator can accept older volumes, which are then backed up again', async () => {
  await site.reset();
  damages.older('volumes');
  const choices = await follow(await statusOfLostVolumes(), 'recover', terminal, 1);
  assert.equal((await site.run('recover --yes')).code, 1, '--yes alone accepts nothing');
  for (const [index, id] of Object.values(volumes).entries())
    await follow(choices, `--accept-volume ${id}`, terminal, index === 0 ? 3 : 0);
  assert.equal((await site.run('status')).code, 0);
  await requireGoodBackup('old.');
});

test('writes to an older volume do not end the problem, or reach the backup', async () => {
  await site.reset();
  damages.overwritten('volumes');
  await starts();
  await site.writeVolume(volumes.attached, 'late');
  await site.call('ec2:DetachVolume', { VolumeId: volumes.attached });
  assert.match(await statusOfLostVolumes(), new RegExp(`${volumes.attached} lacks writes`));
  await requireGoodBackup();
});

test('deleting a lost volume ends its problem', async () => {
  await site.reset();
  damages.deleted(`volumes/*/${volumes.detached}.map`);
  await statusOfLostVolumes();
  await site.call('ec2:DeleteVolume', { VolumeId: volumes.detached });
  await waitFor('status to succeed', async () => (await site.run('status')).code === 0);
});

test('init --restore keeps the data that it finds, and prints the command that replaces it', async () => {
  await site.reset();
  damages.deleted('volumes');
  await restoresBackup((await site.run('init --restore safe --folder server')).output);
  await site.readAll();
});

test('the operator can keep an older database, and a CA that was replaced since stays replaced', async () => {
  await site.reset();
  const key = readFileSync(join(data, 'tls/ca.key'), 'utf8');
  damages.older('lockholm.db*');
  await refusal();
  for (const line of ['recover --keep --yes', 'backup init after-keep']) {
    const { code, output } = await site.run(line);
    assert.equal(code, line.startsWith('recover') ? 3 : 0, output);
  }
  // The former repository does not keep the server from listing the rows that contradict its audit log.
  await starts();
  const listed = (await site.run('recover')).output;
  assert.match(listed, /recover --rows/);
  // Rows that came back would lack their jobs, such as the destruction of a deleted key.
  assert.doesNotMatch(listed, /\(in the backup\)/);
  const restart = async () => assert.equal(await site.start('lockholm serve --backup after-keep'), undefined);
  await restart();
  const advice = (await site.run('recover')).output;
  assert.doesNotMatch(advice, /backup restore \S*after-keep/, 'the new repository is empty');
  const accepted = await follow(advice, 'recover --rows', terminal, 3);
  assert.match(accepted, /Rows accepted: \d+\. Restart the server/);
  assert.match(await follow(accepted, 'recover', terminal, 1), /Restart the server/);
  await restart();
  assert.ok(readFileSync(join(data, 'tls/ca.key'), 'utf8') === key, 'the server has another CA');
  const recovered = await site.run('recover --yes');
  assert.match(recovered.output, /has the state of \S+ or earlier.*recover --resume/s);
  assert.match((await site.run('account resume 000000000000 --yes')).output, /as it was at \S+ or earlier/);
  assert.doesNotMatch((await site.run('status')).output, /VolumeDataLost|RowsRefused/);
});

async function keepOlderDatabase(): Promise<void> {
  await site.reset();
  damages.older('lockholm.db*');
  await refusal();
  assert.equal((await site.run('recover --keep --yes')).code, 3);
}

test('after --keep, recover prints a command that brings back the later changes', async () => {
  await keepOlderDatabase();
  assert.equal((await site.run('backup init after-keep')).code, 0);
  assert.equal(await site.start('lockholm serve --backup after-keep'), undefined);
  await restoresBackup((await site.run('recover')).output.replace('REPOSITORY', 'backup'));
  await site.readAll();
});

test('init --restore does not take a kept database for a restored one', async () => {
  await keepOlderDatabase();
  await restoresBackup((await site.run('init --restore safe --folder server')).output);
  await site.readAll();
});

/** Makes `objects` a mount point until the test ends. Returns false if this user cannot mount. */
function mountObjects(t: TestContext): boolean {
  const objects = join(data, 'objects');
  if (spawnSync('mount', ['--bind', objects, objects]).status !== 0) return false;
  t.after(() => execFileSync('umount', ['--lazy', objects]));
  return true;
}

test('with a mount point, recover changes nothing, and prints a command that works', async (t) => {
  await site.reset();
  damages.older('*');
  if (!mountObjects(t)) return t.skip('this user cannot mount');
  await refusal();
  const { code, output } = await site.run('recover --yes');
  assert.deepEqual([code, existsSync(join(data, 'replaced'))], [1, false], output);
  await restoresBackup(output);
  await site.readAll();
});

test('if a mount point has stopped the exchange of the data, the start prints a command that works', async (t) => {
  await site.reset();
  if (!mountObjects(t)) return t.skip('this user cannot mount');
  mkdirSync(join(data, 'recovering/ready'), { recursive: true });
  await restoresBackup(await refusal());
  await site.readAll();
});
