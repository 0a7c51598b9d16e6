/** The domain keys and their rotations, when the store, an engine or another node interferes. */
import assert from 'node:assert/strict';
import { after, mock, test } from 'node:test';
import { JsonLog } from '../../src/base/log.ts';
import type { Json } from '../../src/base/text/json.ts';
import { encodeBinding } from '../../src/keys/engine/protocol/binding.ts';
import { type Engine, EngineError } from '../../src/keys/engine/protocol/messages.ts';
import { domainKeyOf } from '../../src/keys/engine/protocol/token-header.ts';
import { LEASE_MS } from '../../src/platform/database/nodes.ts';
import { settingTable } from '../../src/platform/database/table.ts';
import type { OperatorCall } from '../../src/platform/service/operator/operation.ts';
import { Domain } from '../../src/seal-rotation/domain-keys/domain.ts';
import { reloadingEngine } from '../../src/seal-rotation/domain-keys/reloading-engine.ts';
import { firstCursor, rewrapPage } from '../../src/seal-rotation/domain-keys/rewrap.ts';
import { ROTATION_JOB, rotationJob } from '../../src/seal-rotation/domain-keys/rotation.ts';
import {
  encodeState,
  requireStateOfJournal,
  type SealedState,
} from '../../src/seal-rotation/domain-keys/state-row.ts';
import { tokenOf } from '../../src/seal-rotation/domain-keys/token-rows.ts';
import { fenceSeal } from '../../src/seal-rotation/fence.ts';
import { rotateDomainKey } from '../../src/seal-rotation/operations/rotate-domain-key.ts';
import { recordOpening, rotateSeal, rotationAmongNodes } from '../../src/seal-rotation/rotate-at-start.ts';
import { getRotationRecord, provesRotation } from '../../src/seal-rotation/rotation-record.ts';
import { accessKeyBinding } from '../support/bindings.ts';
import { jobContext } from '../support/calls.ts';
import { withFaults } from '../support/faults.ts';
import { localEngine } from '../support/local-engine.ts';
import { damageRow, overwriteRow } from '../support/rows.ts';
import { describedSeal } from '../support/seal.ts';
import { openSite, secretTable } from './site.ts';

const site = await openSite();
after(() => site[Symbol.asyncDispose]());
const { store, journal, load, start } = site;
await start();

const fault = new Error('an injected fault');
const fail = () => Promise.reject(fault);
const emptyStore = withFaults(store, { get: async () => undefined, commit: fail });
const storeWith = (state: SealedState) =>
  withFaults(store, {
    get: async (table, id) => (table === 'domain' ? encodeState(state, 1) : store.get(table, id)),
  });
const countEntries = () => journal.catchUp().then(() => journal.size);

test('no state is in force before one is loaded', () =>
  assert.throws(() => new Domain({ ...site, engine: localEngine() }).inForce, /not loaded yet/));

test('a first start fails if its state cannot be stored', () =>
  assert.rejects(load({ store: emptyStore }), fault));

test('a journal without a domain state is refused', () =>
  assert.rejects(requireStateOfJournal(journal.store, emptyStore), { code: 'lost' }));

test('a corrupt row is refused with the command that restores a backup', async () => {
  const row = encodeState((await load()).domain.inForce, 1);
  for (const text of ['\0\0\0', 'null', '{"epoch":1,"blnb":""}', '{"epmch":1,"blob":""}']) {
    const corrupt = withFaults(store, { get: async () => ({ ...row, content: Buffer.from(text) }) });
    await assert.rejects(load({ store: corrupt }), { code: 'damaged', needsRestore: true });
  }
});

test('--dev does not open regular data', () => assert.rejects(load({ dev: true }), { code: 'not-dev' }));

test('another seal does not open the state', () =>
  assert.rejects(load({ engine: localEngine(2) }), { code: 'wrong-seal' }));

test('a row that claims a later epoch than its state is refused', async () => {
  const { inForce } = (await load()).domain;
  await assert.rejects(load({ store: storeWith({ ...inForce, epoch: 999 }) }), { code: 'altered' });
});

test('a state that was put back is refused by engines that know a later one', async () => {
  const { domain, engine } = await start();
  const old = storeWith(domain.inForce);
  await domain.rotate();
  await assert.rejects(load({ engine, store: old }), { code: 'stale', message: /older than the engines/ });
});

test('a state is refused if the journal has another of its epoch', async () => {
  const { domain, engine } = await start();
  const rival = await engine.call('revokeSessions', {});
  await domain.rotate();
  await assert.rejects(start({ store: storeWith(rival) }), {
    code: 'stale',
    message: /older than the audit log/,
  });
});

test('a state that the journal lacks is journalled once', async () => {
  const { domain, engine } = await start();
  await store.commit({
    put: [encodeState(await engine.call('revokeSessions', {}), domain.inForce.version + 1)],
  });
  const before = await countEntries();
  await start();
  assert.equal(await (await start()).domain.refresh(), false);
  assert.equal(await countEntries(), before + 1);
});

test('a state older than the saved epoch is refused, at a start and while running', async (t) => {
  const { domain, rows } = await start();
  const save = (epoch: number) => overwriteRow(rows, 'setting', 'domain-epoch', { epoch });
  await save(999);
  t.after(() => save(domain.inForce.epoch));
  await assert.rejects(start(), { code: 'stale' });
  const watch = mock.fn<typeof rows.watch>();
  domain.watchEpoch(withFaults(rows, { watch }));
  const [, changed] = watch.mock.calls[0]?.arguments ?? assert.fail();
  await assert.rejects(async () => changed('unknown'), { code: 'stale' });
});

test('a revocation of sessions fails if other nodes may not learn of it, but a rotation does not', async () => {
  const { domain, rows } = await load();
  await domain.start(withFaults(rows, { commit: fail }));
  await domain.rotate();
  await assert.rejects(domain.revokeSessions(), fault);
});

test('the loser of two rotations adopts the state of the winner, and retires no key', async () => {
  const { domain: winner } = await start();
  const { domain: loser } = await start();
  const { currentKey } = loser.inForce;
  await winner.rotate();
  await assert.rejects(loser.rotate(), { code: 'conflict' });
  await assert.rejects(loser.retire(currentKey), /rotated meanwhile/);
  assert.deepEqual(loser.inForce, winner.inForce);
});

test('sealing the same rules again changes nothing', async () => {
  const { domain } = await start();
  assert.deepEqual(await domain.sealRules(1), await domain.sealRules(1));
});

test('the state is sent only to a slow engine that lacks it', async (t) => {
  const { domain, engine } = await load();
  const hello = await engine.call('hello', {});
  const calls = t.mock.method(engine, 'call').mock;
  domain.engineOpened('slow', hello);
  domain.engineOpened('fast', { ...hello, epoch: 0 });
  assert.equal(calls.callCount(), 0);
  domain.engineOpened('slow', { ...hello, epoch: 0 });
  assert.equal(calls.callCount(), 1);
});

test('only an unknown domain key makes an API process reload the state', async () => {
  const { engine } = await load();
  const { call } = reloadingEngine(engine, fail);
  await assert.rejects(call('random', { length: 0 }), { code: 'refused' });
  await assert.rejects(call('sessionSecret', { keyId: 999, claims: Buffer.of() }), fault);
});

async function newSecret(engine: Engine) {
  const { token } = await engine.call('createAccessKey', { binding: encodeBinding(accessKeyBinding) });
  return { token: token.toBase64() };
}

test('a token is not stored once another API process has replaced its domain key, even on a retry', async () => {
  const { rows, engine } = await start();
  const change = secretTable.insert('late', await newSecret(engine));
  await (await start()).domain.rotate();
  await assert.rejects(rows.commit(change), { code: 'conflict' });
  await assert.rejects(rows.commit(change), /domain key that was replaced/);
});

test('re-encryption names a token that it could not replace, and skips those that are done', async () => {
  const apiProcess = await start();
  const { rows, engine, domain, tables } = apiProcess;
  for (const id of ['first', 'orphan']) await rows.commit(secretTable.insert(id, await newSecret(engine)));
  const { currentKey: target } = await domain.rotate();
  const rewrap = (call: Engine['call'], after = '') =>
    rewrapPage({ ...firstCursor(tables), after }, { ...apiProcess, target, engine: { ...engine, call } });
  // A re-encryption that ignored the error would succeed at its second attempt.
  await assert.rejects(rewrap(mock.fn(engine.call, fail, { times: 1 })), fault);
  const refused = await rewrap(() => Promise.reject(new EngineError('wrong-token', '')));
  assert.match(refused?.problem ?? '', /row material first is damaged/);
  await assert.rejects(
    rewrap(async () => ({ tokens: [] }) as never),
    /no token for row material first/,
  );
  assert.match((await rewrap(engine.call, 'first'))?.problem ?? '', /orphan belongs to a key that does not/);
  assert.equal((await rewrap(engine.call))?.rewrapped, 1);
  assert.equal((await rewrap(fail))?.rewrapped, 0);
});

test('a damaged row keeps the old domain key, but all other tokens are re-encrypted', async () => {
  await using own = await openSite();
  const apiProcess = await own.start();
  const { rows, engine, domain } = apiProcess;
  for (const id of ['a', 'b', 'c']) await rows.commit(secretTable.insert(id, await newSecret(engine)));
  const intact = (await own.store.get(secretTable.name, 'b')) ?? assert.fail();
  await damageRow({ store: own.store, rows }, secretTable.name, 'b');
  const job = rotationJob({ ...apiProcess, erase: async () => undefined, settleMs: 0 });
  const request = { id: 'domain', kind: ROTATION_JOB, due: 0, payload: { fromKey: 1 } };
  let cursor: Json = null;
  async function progress(next: Json): Promise<void> {
    cursor = next;
  }
  const run = async () => job.run(request, { ...jobContext(), cursor, progress });
  const keyOf = async (id: string) =>
    domainKeyOf(tokenOf(((await rows.get(secretTable, id)) ?? assert.fail()).value));
  await assert.rejects(run(), /row material b is damaged/);
  assert.deepEqual([await keyOf('a'), await keyOf('c'), domain.inForce.keys.length], [2, 2, 2]);
  await own.store.commit({ repairs: [{ table: intact.table, id: 'b', foundMac: intact.mac, row: intact }] });
  await run();
  assert.deepEqual([await keyOf('b'), domain.inForce.keys.length], [2, 1]);
});

test('a rotation of the domain key is refused while one is under way', async () => {
  const apiProcess = await start();
  const call = { record: {}, commit: (change) => apiProcess.rows.commit(change) } as OperatorCall;
  const begin = async () => rotateDomainKey(apiProcess).run({}, call, null);
  await begin();
  await assert.rejects(begin, { code: 'RotationInProgressException' });
});

test('the fence of a seal passes on other failures, and adds no condition before it has a generation', async () => {
  await assert.rejects(fenceSeal(emptyStore, () => 1).commit({}), fault);
  const commit = mock.fn<typeof store.commit>();
  await fenceSeal(withFaults(store, { commit }), () => undefined).commit({});
  assert.deepEqual(commit.mock.calls[0]?.arguments, [{}]);
});

const rotatingSeal = await describedSeal('seal', { Generation: 2, Rotating: true })({ call: 'describe' });

test('the opening of the seal is journalled, unless its own file opened it', async () => {
  const before = await countEntries();
  for (const [Slot, entries] of [
    ['file', 0],
    ['command', 1],
  ] as const) {
    await recordOpening({ ...rotatingSeal, OpenedBy: { Slot, Holders: [] } }, site);
    assert.equal(await countEntries(), before + entries);
  }
});

/**
 * Starts a node with the second generation of the seal. Another node was seen just now, and `pause` is a wait
 * for it.
 */
async function startRotating(at: typeof site) {
  const engine = localEngine(2);
  engine.domain.setFormerRootKey(Buffer.alloc(32, 1));
  const apiProcess = await at.start({ engine });
  let now = 0;
  await overwriteRow(apiProcess.rows, 'node', 'other', { host: 'other-host', seen: now });
  const done = async () => undefined;
  const pause = mock.fn(async () => {
    now += LEASE_MS / 2;
    assert.ok(now <= LEASE_MS, 'it waits for longer than a lease');
  });
  const rotate = (more = {}) =>
    rotateSeal(rotatingSeal, {
      ...apiProcess,
      clock: { now: () => now },
      log: new JsonLog('error', assert.fail),
      rotation: rotationAmongNodes({
        postgres: { now: async () => now },
        waitingFor: () => ({ pause, [Symbol.dispose]: done }),
        fenceSeal: done,
      } as never),
      audit: { finish: done, journal: { replaceMacs: done, catchUp: done } },
      freshRows: { log: { save: done } },
      stopLeading: done,
      dropSealedRows: done,
      ...more,
    } as never);
  return { ...apiProcess, rotate, pause };
}

test('the seal is rotated only when no restore is pending and no other node runs', async () => {
  const { rotate, rows, domain } = await startRotating(site);
  await assert.rejects(rotate({ restore: {} }), /start the restored folder with the earlier seal/);
  await overwriteRow(rows, 'node', 'other', { host: 'other-host', seen: 1 });
  await assert.rejects(rotate(), /are running, on other-host: stop them first/);
  assert.equal(domain.inForce.sealGeneration, 1);
});

test('a rotation of the seal outwaits a killed node, fences it, accepts no forged row, and happens once', async () => {
  await using own = await openSite();
  const earlier = await own.start();
  await earlier.rows.commit(settingTable.insert('genuine', {}));
  const read = async (id: string) => (await own.store.get('setting', id)) ?? assert.fail(id);
  await own.store.commit({ put: [{ ...(await read('genuine')), id: 'forged' }] });

  const { rotate, pause, domain, rows, authenticator } = await startRotating(own);
  await rotate();
  assert.equal(pause.mock.callCount(), 2);
  assert.deepEqual(await authenticator.verify([await read('genuine'), await read('forged')]), [true, false]);
  await assert.rejects(fenceSeal(own.store, () => 1).commit({}), /restart this node with the new seal/);
  const { proofs } = (await getRotationRecord(rows)) ?? assert.fail();
  assert.equal(await provesRotation(proofs, 1, earlier.authenticator), true);
  assert.equal(await provesRotation(proofs, 2, earlier.authenticator), false);

  const { epoch } = domain.inForce;
  await rotate();
  assert.equal(domain.inForce.epoch, epoch);
});
