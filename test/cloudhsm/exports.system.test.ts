/** Exports from HSMs are recorded without a request. */
import assert from 'node:assert/strict';
import { createHash, generateKeyPairSync } from 'node:crypto';
import { after, before, test } from 'node:test';
import { assertDefined } from '../../src/base/ids.ts';
import { recordExports } from '../../src/cloudhsm/lifecycle/exports.ts';
import { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { HsmError } from '../../src/keys/hsm/protocol/errors.ts';
import {
  keyUsages,
  userRoles,
  type WrapMechanism,
  wrapMechanisms,
} from '../../src/keys/hsm/protocol/values.ts';
import { exportedKeysOf, exportsOf } from '../../src/kms/model/export-receipts.ts';
import { ADMIN, HSM_PORT } from '../support/cloudhsm.ts';
import { activeCluster, PLACE, startCloudHsm, type TestCloudHsm } from '../support/cloudhsm-parts.ts';
import { type CustomerCa, makeCustomerCa } from '../support/customer-ca.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';

await fileNeedsOneServer('runs the service and its HSM host in this process');
const ALICE = { user: 'alice', password: 'alice-password' };
const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const spki = publicKey.export({ type: 'spki', format: 'der' });
const sha256 = (content: Uint8Array): string => createHash('sha256').update(content).digest('hex');

let hsm: TestCloudHsm;
let ca: CustomerCa;
let id = '';
let alice: HsmConnection;
before(async () => {
  hsm = await startCloudHsm();
  ca = makeCustomerCa();
  await begin();
});
/** A cluster with ADMIN and ALICE. */
async function begin(): Promise<void> {
  const cluster = await activeCluster(hsm, ca);
  ({ id } = cluster);
  // Its first backup.
  await hsm.runJobs();
  const admin = await cluster.connect();
  await admin.call('login', { ...ADMIN, alone: false });
  await admin.call('createUser', { ...ALICE, role: userRoles.indexOf('crypto-user') });
  admin.close();
  alice = await cluster.connect();
  await alice.call('login', { ...ALICE, alone: false });
}
after(async () => {
  alice.close();
  await hsm.stop();
});

const stored = async () => (await hsm.parts.clusters.get(PLACE, id))?.value ?? assert.fail('no cluster');
const left = (lineage: string) => exportsOf(hsm.parts.rows, PLACE.account, lineage);
const make = async (usage: (typeof keyUsages)[number]) => {
  const asked = { label: usage, usage: keyUsages.indexOf(usage), extractable: true };
  return (await alice.call('generateKey', asked)).key;
};
/** Retries after a conflict. */
const removed = () =>
  waitFor('the removal', async () => {
    await hsm.runJobs();
    hsm.clock.ahead += 10_000;
    return (await stored()).hsms.length === 0 || undefined;
  });
const wrap = async (handle: string, wrappingHandle: string, by: WrapMechanism) => {
  const mechanism = wrapMechanisms.indexOf(by);
  const { wrapped } = await alice.call('wrapKey', { handle, wrappingHandle, mechanism });
  return sha256(wrapped);
};

test('each export of a key is recorded once, whatever its wrapping key', async () => {
  const key = await make('data');
  const rsa = (await alice.call('importPublicKey', { label: 'rsa', publicKey: spki })).key;
  const aes = await make('wrap');
  const one = await wrap(key.handle, rsa.handle, 'RSAES_OAEP_SHA_256');
  const two = await wrap(key.handle, aes.handle, 'AES_KW');
  assert.equal(await recordExports(await stored(), hsm.parts), true);
  const found = await left(key.lineage);
  assert.deepEqual(
    found.map(({ clusterId, wrappedHash, publicKeyHash }) => [clusterId, wrappedHash, publicKeyHash]),
    [
      [id, one, sha256(spki)],
      [id, two, undefined],
    ],
  );
  assert.equal(await recordExports(await stored(), hsm.parts), true);
  assert.deepEqual(await left(key.lineage), found);
  assert.deepEqual(await left(aes.lineage), []);
  assert.equal((await hsm.events()).filter((name) => name === 'RecordExports').length, 1);
});

test('an unwrapped key is recorded once, without a request', async () => {
  const key = await make('data');
  const aes = await make('wrap');
  const by = { wrappingHandle: aes.handle, mechanism: wrapMechanisms.indexOf('AES_KW') };
  const { wrapped } = await alice.call('wrapKey', { handle: key.handle, ...by });
  await hsm.parts.host.call('describe', { hsmId: (await stored()).hsms[0]?.id ?? '' });
  await waitFor('the export', async () => ((await left(key.lineage)).length === 1 ? true : undefined));
  const asked = { wrapped, label: 'in', usage: key.usage, extractable: false };
  const brought = (await alice.call('unwrapKey', { ...by, ...asked })).key;
  await hsm.parts.host.call('describe', { hsmId: (await stored()).hsms[0]?.id ?? '' });
  const found = async () =>
    (await exportedKeysOf(hsm.parts.rows, PLACE.account)).filter(({ handle }) => handle === brought.handle);
  const [first] = await waitFor('the record', async () => ((await found()).length > 0 ? found() : undefined));
  assert.deepEqual([first?.lineage, first?.origin, first?.clusterId], [brought.lineage, 'unwrapped', id]);
  assert.equal(await recordExports(await stored(), hsm.parts), true);
  assert.equal((await found()).length, 1);
});

test('the HSM is told which receipts it may free, but only after they are recorded', async (t) => {
  const key = await make('data');
  const aes = await make('wrap');
  const { host } = hsm.parts;
  const call = host.call.bind(host) as (name: string, request: object) => Promise<unknown>;
  const recordedAtTheTime = new Set<number>();
  t.mock.method(host, 'call', async (name: string, request: { ids?: readonly string[] }) => {
    if (!request.ids?.some((each) => each.startsWith(key.handle))) return call(name, request);
    const { length } = await left(key.lineage);
    const reply = await call(name, request);
    recordedAtTheTime.add(length);
    return reply;
  });
  await wrap(key.handle, aes.handle, 'AES_KW');
  await host.call('describe', { hsmId: (await stored()).hsms[0]?.id ?? '' });
  await waitFor('the acknowledgement', async () => recordedAtTheTime.size > 0 || undefined);
  assert.deepEqual([...recordedAtTheTime], [1]);
});

test('exports are recorded without a request, and before the HSM is removed', async () => {
  const key = await make('data');
  const aes = await make('wrap');
  const hsmId = (await stored()).hsms[0]?.id ?? '';
  const first = await wrap(key.handle, aes.handle, 'AES_KW');
  await hsm.parts.host.call('describe', { hsmId });
  await waitFor('the record', async () => ((await left(key.lineage)).length === 1 ? true : undefined));
  const second = await wrap(key.handle, aes.handle, 'AES_KWP');
  await hsm.call('DeleteHsm', { ClusterId: id, HsmId: hsmId });
  await removed();
  assert.deepEqual(
    (await left(key.lineage)).map(({ wrappedHash }) => wrappedHash),
    [first, second],
  );
  assert.equal(await recordExports(await stored(), hsm.parts), false);
});

test('exports are recorded even if the HSM is erased at once', async () => {
  alice.close();
  await begin();
  const key = await make('data');
  const aes = await make('wrap');
  const { address, id: hsmId } = assertDefined((await stored()).hsms[0], 'HSM');
  const trust = { anchor: ca.certificate, clusterId: id, allowLocked: false };
  const admin = await HsmConnection.connect({ address: { host: address, port: HSM_PORT }, trust });
  await admin.call('login', { ...ADMIN, alone: false });
  const wrapped = await wrap(key.handle, aes.handle, 'AES_KW');
  await admin.call('zeroize', { hsmId });
  await waitFor('the record', async () => (await left(key.lineage)).length === 1 || undefined);
  admin.close();
  assert.equal(hsm.parts.host.state(hsmId), 'zeroized');
  assert.equal(await recordExports(await stored(), hsm.parts), true);
  assert.deepEqual(
    (await left(key.lineage)).map(({ wrappedHash }) => wrappedHash),
    [wrapped],
  );
});

test('exports are complete if the host ends while the last HSM is removed', async (t) => {
  const { host } = hsm.parts;
  const call = host.call.bind(host);
  const state = host.state.bind(host);
  const status = host.status.bind(host);
  for (const last of ['backupWithKeys', 'remove'] as const) {
    alice.close();
    await begin();
    let isLost = false;
    const lost = () => new HsmError('unavailable', 'the host is lost');
    t.mock.method(host, 'call', (async (name, request) => {
      if (isLost) throw lost();
      const answer = await call(name, request);
      isLost ||= name === last;
      if (name === 'remove') throw lost();
      return answer;
    }) as typeof call);
    t.mock.method(host, 'state', (hsmId: string) => (isLost ? undefined : state(hsmId)));
    t.mock.method(host, 'status', (hsmId: string) => (isLost ? undefined : status(hsmId)));
    await hsm.call('DeleteHsm', { ClusterId: id, HsmId: assertDefined((await stored()).hsms[0], 'HSM').id });
    await hsm.runJobs();
    assert.ok(isLost);
    t.mock.restoreAll();
    await removed();
    assert.equal((await stored()).unheard, undefined, `after ${last}`);
  }
});

test('a removed receipt of which the server has no record makes the exports unknown', async (t) => {
  alice.close();
  // The earlier tests have used up the quota of clusters.
  await hsm.call('DeleteCluster', { ClusterId: id });
  await hsm.runJobs();
  await begin();
  const key = await make('data');
  const aes = await make('wrap');
  const cluster = await stored();
  let hash = await wrap(key.handle, aes.handle, 'AES_KW');
  await waitForSuccess('the record', () => recordExports(cluster, hsm.parts));
  const { host } = hsm.parts;
  const call = host.call.bind(host) as (name: string, request: object) => Promise<unknown>;
  t.mock.method(host, 'call', async (name: string, request: { after?: string }) =>
    name === 'exports' && request.after === ''
      ? { exports: [{ id: `${key.handle}/${hash}`, receipt: new Uint8Array() }] }
      : call(name, request),
  );
  await recordExports(cluster, hsm.parts);
  assert.equal((await stored()).unheard, undefined);
  hash = 'f'.repeat(64);
  await waitForSuccess('the record', () => recordExports(cluster, hsm.parts));
  assert.equal((await stored()).unheard, true);
});
