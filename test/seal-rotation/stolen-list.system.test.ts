/** After a theft, the list also has the secrets that are no data keys: those of TLS, HSMs and key stores. */

import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { test } from 'node:test';
import { messageOf } from '../../src/base/errors.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import type { Report } from '../../src/custody-report/evaluate/model/report.ts';
import { startSite } from '../backup/site.ts';
import { keyInStore } from '../custody-report/key-in-store.ts';
import { HsmUser, ZONES } from '../support/cloudhsm.ts';
import { lockholm } from '../support/command-line.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { follow } from '../support/printed-commands.ts';
import { kmsClient } from '../system/clients/environment.ts';
import { awaitRotation } from './commands.ts';

await fileNeedsOneServer('restarts the server');

async function remainingIn(data: string) {
  const { stdout, stderr } = await lockholm(['custody', 'report', '--json', '--data', data]);
  const remaining = (JSON.parse(stdout) as Report).theft?.remaining ?? assert.fail(stderr);
  // The renewal ends in the background.
  return remaining.filter(({ name }) => name !== 'renewal');
}

test('an auto-unlock cluster with its key and password is listed, and the authority until it is replaced', async () => {
  await using site = await startSite();
  const data = site.path('data');
  const user = new HsmUser(site.server());
  const { id, hsm } = await user.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
  await user.hsmReaches(id, await user.createHsm(id, ZONES[1]), 'ACTIVE');
  const kms = kmsClient(site.server());
  const { arn, store } = await keyInStore({ kms }, user, id, hsm);
  user.close();
  kms.destroy();
  const withTls = { args: ['--tls', 'auto'] };
  await site.use('data', 'repo', withTls);
  await callOperator(data, 'RotateSeal', { Stolen: true });
  await awaitRotation(data, 2);

  const names = (await remainingIn(data)).map(({ name }) => name);
  for (const name of ['certificate authority', id, store, arn]) assert.ok(names.includes(name), name);

  await site.server().stop();
  await rm(site.path('data/tls'), { recursive: true });
  const refusal = await site.start('data', 'repo', withTls).then(() => assert.fail('it started'), messageOf);
  assert.doesNotMatch(refusal, /ca restore/);
  await follow(refusal.replace(/^\{.*\n/gm, ''), 'ca replace', { cwd: data });
  await site.use('data', 'repo', withTls);
  assert.deepEqual(
    (await remainingIn(data)).map(({ name }) => name),
    names.filter((name) => name !== 'certificate authority'),
  );
});
