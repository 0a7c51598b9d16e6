/** With a real HSM: the quorum counts from the day that the report's advice names. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { QUORUM_TAG } from '../../src/base/aws/quorum-tag.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { Clusters } from '../../src/custody-report/sources/hsms/clusters.ts';
import type { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { requestIdOf } from '../../src/keys/hsm/client/quorum.ts';
import { publicKeyOfCode } from '../../src/keys/hsm/client/unlock.ts';
import { ADMIN } from '../support/cloudhsm.ts';
import { activeCluster, startCloudHsm } from '../support/cloudhsm-parts.ts';
import { makeCustomerCa } from '../support/customer-ca.ts';
import type { TestKms } from '../support/kms.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { machine, reporterOf } from './collected.ts';

await fileNeedsOneServer('runs the service and its HSM host in this process');
const service = await startCloudHsm();
const connections: HsmConnection[] = [];
after(async () => {
  for (const connection of connections) connection.close();
  await service.stop();
});

const { parts, clock, call } = service;
const hsm = new Clusters({
  rows: parts.rows,
  now: clock.now,
  otherMachine: undefined,
  isOtherHere: () => false,
  stateOf: (id) => parts.host.state(id),
  isAutoUnlock: () => false,
  recordExports: async () => true,
  machine: async () => machine,
  serverBackups: async () => [],
  copied: async () => new Set(),
});

/** Advances the clock by less than a day at a time, so that it is believed. */
async function waitUntil(time: number): Promise<void> {
  while (clock.now() < time) {
    clock.ahead += Math.min(DAY_MS / 2, time - clock.now());
    for (let round = 0; round < 3; round += 1) await service.runJobs();
  }
}

test('the quorum counts from the day that the steps name, and ending the quorum ends it', async () => {
  const BackupRetentionPolicy = { Type: 'DAYS', Value: '7' };
  const { id, connect } = await activeCluster(service, makeCustomerCa(), { BackupRetentionPolicy });
  await service.runJobs();
  const ask = () =>
    reporterOf({ rows: parts.rows, clock } as unknown as TestKms, { hsm }).ask('HSM user', id);
  const shownQuorum = async () => {
    const { TagList } = await call('ListTags', { ResourceId: id });
    return TagList.find(({ Key }: { Key: string }) => Key === QUORUM_TAG)?.Value;
  };
  const login = async (who: typeof ADMIN) => {
    const connection = await connect();
    connections.push(connection);
    await connection.call('login', { ...who, alone: false });
    return connection;
  };
  const advised = await ask();
  assert.deepEqual([advised.level, advised.after?.level], ['permanently', undefined]);
  const promised = Date.parse(/^Wait until (\S+)/.exec(advised.steps.at(-1) ?? '')?.[1] ?? '');

  const admin = await login(ADMIN);
  for (const user of ['bob', 'cem']) {
    await admin.call('createUser', { user, password: 'a-first-password', role: 0 });
    const own = await login({ user, password: 'a-first-password' });
    await own.call('changePassword', { user, password: `${user}-password` });
  }
  const bob = await login({ user: 'bob', password: 'bob-password' });
  const withApproval = async <T>(request: () => Promise<T>): Promise<T> => {
    const id = await request().then(() => undefined, requestIdOf);
    await bob.call('approveRequest', { id: id ?? assert.fail('it needed no approval') });
    return request();
  };
  await admin.call('setQuorum', { size: 2 });
  assert.equal(await waitFor('the quorum', shownQuorum), '2');
  assert.match(
    (await ask()).caveats.join(),
    /does not count, because an administrator may have the unlock code/,
  );

  const { unlockCode } = await withApproval(() => admin.call('replaceUnlockCode', {}));
  await admin.call('confirmUnlockCode', { unlockKey: publicKeyOfCode(unlockCode) });
  const [, Key, Value] = /Key=(.*),Value=(.*)/.exec(advised.steps.join('\n')) ?? [];
  await call('TagResource', { ResourceId: id, TagList: [{ Key, Value }] });
  await waitUntil(clock.now() + 6 * DAY_MS);
  const waiting = await ask();
  assert.equal(waiting.level, 'permanently');
  assert.match(waiting.next, /^Wait until \d{4}-\d\d-\d\d, when the backups without the quorum have expired/);

  await waitUntil(promised);
  assert.equal((await ask()).level, 'until-revoked');

  await withApproval(() => admin.call('setQuorum', { size: 1 }));
  await waitFor('the end of the quorum', async () => (await shownQuorum()) === undefined);
  assert.equal((await ask()).level, 'permanently');
});
