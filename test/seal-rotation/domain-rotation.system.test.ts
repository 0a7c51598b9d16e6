import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { domainKeyOf } from '../../src/keys/engine/protocol/token-header.ts';
import { rotateMaterial } from '../../src/kms/lifecycle/rotation.ts';
import { materialTable } from '../../src/kms/material/rows.ts';
import { type KeyRecord, keyTable } from '../../src/kms/model/key.ts';
import { tables } from '../../src/operator/subsystems.ts';
import { newRootAccessKey } from '../../src/platform/auth/access-keys.ts';
import { retryConflicts } from '../../src/platform/database/conflict.ts';
import { joinChanges } from '../../src/platform/database/table.ts';
import { rotationStatus, scheduleRotation } from '../../src/seal-rotation/domain-keys/rotation.ts';
import { beginDueRotation } from '../../src/seal-rotation/domain-keys/rotation-schedule.ts';
import { tokenOf, tokenTables } from '../../src/seal-rotation/domain-keys/token-rows.ts';
import { ACCOUNT, createKey, decrypt, encrypt, startNode, type TestNode } from '../operator/node.ts';
import { startEngines, type TestEngines } from '../support/engines.ts';
import { waitFor } from '../support/polling.ts';
import { overwriteRow } from '../support/rows.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

async function tokensByDomainKey(node: TestNode): Promise<Record<number, number>> {
  const counts: Record<number, number> = {};
  for (const table of tokenTables(tables)) {
    for (const { value } of await node.rows.scan(table, '', { limit: 10_000 })) {
      const id = domainKeyOf(tokenOf(value));
      counts[id] = (counts[id] ?? 0) + 1;
    }
  }
  return counts;
}

const begin = (node: TestNode) =>
  node.rows.commit(scheduleRotation(node.parts.clock.now(), node.domain.inForce.currentKey));
const done = (node: TestNode) =>
  waitFor('the rotation to end', async () => (await rotationStatus(node.rows)) === undefined);

describe('the rotation of the domain key', () => {
  let folder: Awaited<ReturnType<typeof temporaryFolder>>;
  let engines: TestEngines;
  let node: TestNode;
  beforeEach(async () => {
    folder = await temporaryFolder();
    engines = await startEngines({
      domain: false,
      onOpen: (lane, hello) => node?.domain.engineOpened(lane, hello),
    });
    node = await startNode(join(folder.path, 'data'), engines);
  });
  afterEach(async () => {
    await node.stop();
    await engines.stop();
    await folder.remove();
  });
  const restart = async () => {
    await node.stop();
    node = await startNode(join(folder.path, 'data'), engines);
  };
  const createKeys = (count: number): Promise<KeyRecord[]> =>
    Promise.all(Array.from({ length: count }, () => createKey(node)));
  const createAccessKey = async () => {
    const made = await newRootAccessKey(engines.engine, node.parts.clock, ACCOUNT);
    await node.rows.commit(made.change);
  };

  it('re-encrypts every token despite interruptions and load, and tokens stay usable throughout', async () => {
    const keys = await createKeys(450);
    await createAccessKey();
    const ciphertexts = await Promise.all(keys.slice(0, 20).map((key) => encrypt(node, key, key.id)));
    await begin(node);
    let stopped = false;
    let calls = 0;
    const load = async (first: number) => {
      for (let i = first; !stopped; i = (i + 1) % 20) {
        const key = keys[i];
        const ciphertext = ciphertexts[i];
        assert.ok(key && ciphertext);
        assert.equal(await decrypt(node, key, ciphertext), key.id);
        await encrypt(node, key, 'more');
        calls += 1;
      }
    };
    const makeKeys = async () => {
      while (!stopped) {
        const stored = await node.kms.keys.get(keys[30] as KeyRecord, (keys[30] as KeyRecord).id);
        assert.ok(stored);
        const when = { time: Date.now(), eventId: 'e' };
        const { change } = await rotateMaterial(node.kms, stored, 'AUTOMATIC', when);
        await node.rows.commit(change).catch((error) => assert.equal(error.code, 'conflict'));
        await createKey(node).catch((error) => assert.equal(error.code, 'conflict'));
      }
    };
    const under = async () => {
      stopped = false;
      const work = [load(0), load(7), load(13), makeKeys()];
      return async () => {
        stopped = true;
        await Promise.all(work);
      };
    };

    // Killed when some pages are done.
    const endLoad = await under();
    const runner = node.jobs();
    await waitFor(
      '200 rewrapped keys',
      async () => ((await rotationStatus(node.rows))?.rewrapped ?? 0) >= 200,
      { pauseMs: 10 },
    );
    await runner.stop();
    const status = await rotationStatus(node.rows);
    assert.equal(status?.phase, 're-encrypt');
    await endLoad();
    await restart();
    assert.deepEqual(Object.keys(await tokensByDomainKey(node)), ['1', '2']);

    const endSecondLoad = await under();
    node.jobs();
    await done(node);
    await endSecondLoad();
    assert.ok(calls > 0);
    assert.deepEqual(Object.keys(await tokensByDomainKey(node)), ['2']);
    assert.deepEqual(
      node.domain.inForce.keys.map(({ id }) => id),
      [2],
    );
    assert.equal(node.domain.inForce.epoch, 3);
    for (const [i, ciphertext] of ciphertexts.entries())
      assert.equal(await decrypt(node, keys[i] as KeyRecord, ciphertext), keys[i]?.id);
    assert.deepEqual(node.logged, []);
  });

  it('is not repeated after a kill right after the rotation', async () => {
    await createKeys(3);
    await begin(node);
    await node.domain.rotate();
    node.jobs();
    await done(node);
    assert.equal(node.domain.inForce.currentKey, 2);
    assert.deepEqual(await tokensByDomainKey(node), { 2: 3 });
  });

  it('resumes at the next start from the domain state alone, as after a restore', async () => {
    await createKeys(3);
    await node.domain.rotate();
    const parts = { ...node.parts, domain: node.domain, rows: node.rows, rotationDays: 0 };
    assert.equal(await beginDueRotation(parts), true);
    assert.equal(await beginDueRotation(parts), false);
    node.jobs();
    await done(node);
    assert.equal(node.domain.inForce.currentKey, 2);
    assert.deepEqual(await tokensByDomainKey(node), { 2: 3 });
  });

  it('starts automatically when the key is old enough', async () => {
    await createKeys(2);
    let now = Date.now();
    const parts = {
      ...node.parts,
      clock: { now: () => now },
      domain: node.domain,
      rows: node.rows,
      rotationDays: 30,
    };
    now += 29 * DAY_MS;
    assert.equal(await beginDueRotation(parts), false);
    now += 2 * DAY_MS;
    assert.equal(await beginDueRotation({ ...parts, rotationDays: 0 }), false);
    assert.equal(await beginDueRotation(parts), true);
  });

  it('leaves nothing of the old state and the old tokens in the files of the store', async () => {
    const [key] = await createKeys(1);
    const [row] = await node.rows.scan(materialTable, '', { limit: 1 });
    const old = [Buffer.from(node.domain.inForce.blob).toString('base64'), row?.value.token ?? ''];
    await begin(node);
    node.jobs();
    await done(node);
    assert.ok(key);
    await node.stop();
    const file = await readFile(join(folder.path, 'data', 'lockholm.db'));
    for (const text of old) assert.equal(file.includes(text), false);
    node = await startNode(join(folder.path, 'data'), engines);
  });

  it('keeps the old key while a token cannot be re-encrypted, and names its row', async () => {
    await createKeys(5);
    const page = await node.rows.scan(materialTable, '', { limit: 5 });
    const damaged = page[3];
    assert.ok(damaged);
    const token = tokenOf(damaged.value);
    token[token.length - 1] = (token.at(-1) ?? 0) ^ 1;
    const value = { token: token.toString('base64') };
    await overwriteRow(node.rows, 'material', damaged.id, value);
    await begin(node);
    node.jobs();
    await waitFor(
      'a failure of the rotation',
      async () => ((await rotationStatus(node.rows))?.failures ?? 0) > 0,
    );
    assert.match(node.logged.join('\n'), /TokenError/);
    assert.equal(node.domain.inForce.keys.length, 2);
    assert.deepEqual(await tokensByDomainKey(node), { 1: 1, 2: 4 });
  });

  it('is not disturbed by keys that are deleted meanwhile', async () => {
    const keys = await createKeys(120);
    await begin(node);
    node.jobs();
    for (const { account, region, id, materials } of keys.slice(0, 60)) {
      const place = `${account}/${region}/${id}`;
      await retryConflicts(async () => {
        const key = await node.rows.get(keyTable, place);
        const material = await node.rows.get(materialTable, `${place}/${materials[0]?.id}`);
        assert.ok(key && material);
        await node.rows.commit(joinChanges(keyTable.delete(key), materialTable.delete(material)));
      });
    }
    await done(node);
    assert.deepEqual(await tokensByDomainKey(node), { 2: 60 });
    assert.equal(node.domain.inForce.keys.length, 1);
  });
});
