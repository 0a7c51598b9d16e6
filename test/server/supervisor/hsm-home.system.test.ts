/** A server whose HSMs have their files outside its data folder. The tests run in order. */
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { landlockAbi } from '../../../src/base/processes/landlock.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import type { Status } from '../../../src/operator/operations/get-status.ts';
import { cloudHsmClient, HsmUser } from '../../support/cloudhsm.ts';
import { lockholm } from '../../support/command-line.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor } from '../../support/polling.ts';
import { startServer } from '../../support/server.ts';

await fileNeedsOneServer('a node has no HSMs of its own');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-'));
const path = (name: string): string => join(folder, name);
const start = (...more: readonly string[]) =>
  startServer({
    data: path('data'),
    args: ['--backup', path('backup'), '--seal', path('seal/seal'), ...more],
  });
const status = (): Promise<Status> => callOperator(path('data'), 'GetStatus', {});

async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm([...args, '--data', path('data')]);
  assert.equal(code, 0, stderr);
  return stdout;
}

mkdirSync(path('seal'), 0o700);
await lockholm(['backup', 'init', path('backup')]);
// The files start in the data folder.
let server = await start('--hsm-files', path('data'));
const user = new HsmUser(server);
after(async () => {
  user.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});
const { id: cluster, hsm } = await user.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });

/** Starts the server again, and returns the id of the cluster's HSM once that is active. */
async function resume(prepare?: () => Promise<unknown>): Promise<string> {
  server = await start();
  await prepare?.();
  user.client.destroy();
  user.client = cloudHsmClient(server);
  await waitFor('the HSM', async () => (await status()).HsmClusters[0]?.Hsms[0]?.State === 'active');
  return (await user.cluster(cluster))?.Hsms?.[0]?.HsmId ?? '';
}

test('an HSM signs digests with OpenSSL if the system has Landlock', async () => {
  const { DigestFallback } = (await status()).HsmClusters[0]?.Hsms[0] ?? assert.fail();
  assert.equal(DigestFallback === undefined, landlockAbi() > 0);
});

test('the status reports HSMs that the API process can reach, and a start moves them away', async () => {
  assert.deepEqual((await status()).Sandbox?.ExposedHsms, landlockAbi() > 0 ? [path('data/hsm')] : []);
  await server.stop();
  assert.equal(await resume(), hsm);
  assert.ok(!existsSync(path('data/hsm')) && !existsSync(path('data/hsm-marks')));
  assert.deepEqual(readdirSync(path('data-hsm-files/hsm')), [hsm]);
  const { ExposedHsms, Readable, Writable, Refused } = (await status()).Sandbox ?? assert.fail();
  assert.deepEqual([ExposedHsms, Readable, Writable, Refused].flat(), []);
});

test('a restore takes the HSM from the backup, and the custody report names the files that it leaves', async () => {
  const later = { user: 'later', password: 'later-password' };
  await (await user.login(cluster, hsm)).call('createUser', { ...later, role: 1 });
  assert.doesNotMatch(await run('custody', 'report'), /a restore replaced/);
  assert.equal(await server.stop(), 0);
  renameSync(path('data'), path('lost'));
  await run('backup', 'restore', path('backup'), '--seal', path('seal/seal'));
  copyFileSync(path('lost/credentials'), path('data/credentials'));
  const restored = await resume(() => run('backup', 'promote', '--up-to-date'));
  assert.notEqual(restored, hsm);
  await user.login(cluster, restored, later);
  assert.match(await run('custody', 'report'), new RegExp(`a restore replaced[^:]+:\\s+${hsm}`));
});
