/** What a server remembers about its key hosts: from when they earn credit, and whose key is stolen. */
import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import {
  changedDeclaration,
  declarationTable,
} from '../../src/custody-report/sources/records/declarations.ts';
import {
  readKeyHosts,
  recordKeyHosts,
  type SealObservation,
} from '../../src/custody-report/sources/records/key-hosts.ts';
import { recordStolenSealEnded, reportTheft } from '../../src/platform/auth/theft.ts';
import { settingTable } from '../../src/platform/database/table.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { declare, machine, reporterOf } from './collected.ts';

type KeyHost = Partial<NonNullable<SealObservation['keyHost']>>;

/** Generation N began at the time N00. */
const observe = (generation: number, keyHost?: KeyHost): SealObservation => ({
  generation,
  rotated: generation * 100,
  time: generation * 100 + 1,
  ...(keyHost && { keyHost: { host: 'a', isLocal: false, keyId: 'first', hasOwnRootKey: true, ...keyHost } }),
});

const kms = await startKms();
after(() => kms.stop());
const { rows } = kms;

beforeEach(async () => {
  for (const row of await rows.scan(settingTable, 'key-hosts', { limit: 1 }))
    await rows.commit(settingTable.delete(row));
  for (const row of await rows.scan(declarationTable, '', { limit: 1 }))
    await rows.commit(declarationTable.delete(row));
});

async function start(generation: number, keyHost?: KeyHost) {
  await recordKeyHosts(rows, observe(generation, keyHost));
  const declaration = await changedDeclaration(rows, 1, { facts: [], host: '', user: '' }, '');
  if (declaration) await rows.commit(declaration);
  return readKeyHosts(rows, observe(generation, keyHost));
}

test('a server without a key host has no history', async () => {
  assert.equal(await start(1), undefined);
});

test('a seal that was created on a key host counts from the beginning, until a server opens it', async () => {
  assert.equal((await start(1, {}))?.since, 0);
  assert.equal((await start(2, {}))?.since, 0);
  assert.equal((await start(2))?.since, undefined);
  assert.equal((await start(2, {}))?.since, undefined);
  assert.equal((await start(3, {}))?.since, 300);
  assert.equal((await start(4, {}))?.since, 300);
});

test('data that was served without a key host needs a rotation, wherever its seal comes from', async () => {
  await start(1);
  assert.equal((await start(1, {}))?.since, undefined);
  assert.equal((await start(2, { hasOwnRootKey: false }))?.since, undefined, 'a node has prepared it');
  assert.equal((await start(3, { isLocal: true }))?.since, undefined);
  assert.equal((await start(3, {}))?.since, undefined);
  assert.equal((await start(4, {}))?.since, 400);
});

test('new data under a moved seal needs a rotation', async () => {
  assert.equal((await start(1, { hasOwnRootKey: false }))?.since, undefined);
});

test('a replaced key host has the root key until the next rotation', async () => {
  const ends = async (generation: number) =>
    (await start(generation, { host: 'b' }))?.all.map(({ until }) => until);
  await start(1, {});
  assert.deepEqual(await ends(1), [undefined, undefined]);
  assert.deepEqual(await ends(2), [200, undefined]);
  assert.deepEqual(await ends(3), [200, undefined]);
});

test('after a theft, the thief can use new keys until the pre-shared key is replaced', async () => {
  await start(1, {});
  await rows.commit(await reportTheft(rows, 150));
  await recordStolenSealEnded(rows, async () => ({ rotated: 200 }));
  // The key was replaced before the report, which may still be before the theft.
  await start(2, { keyId: 'second' });
  await overwriteRow(rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'later', created: 300 });
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  async function stateWith(keyHost: KeyHost): Promise<string> {
    const keyHosts = (await readKeyHosts(rows, observe(2, keyHost))) ?? assert.fail();
    const reporter = reporterOf(kms, {
      declared: [declare('provider', { party: 'root', host: 'a' })],
      machine: { keyHosts, seal: { ...machine.seal, isOnKeyHost: true }, accessKeysInFolder: [] },
    });
    const { level } = await reporter.ask('past thief', Arn);
    let page = await reporter.page(undefined, 10);
    while (page.next !== undefined) page = await reporter.page(page.next, 10);
    const { theft } = page;
    return [
      level,
      ...(theft?.remaining ?? []).flatMap(({ kind, name }) => (kind === 'server' ? name : [])),
    ].join();
  }
  assert.equal(await stateWith({ keyId: 'second' }), 'until-revoked,pre-shared key of a');
  assert.equal(await stateWith({ keyId: 'third' }), 'no');

  const stolen = async (keyHost: KeyHost) =>
    (await start(2, keyHost))?.all.map(({ isKeyStolen }) => isKeyStolen);
  assert.deepEqual(await stolen({ keyId: 'third' }), [false]);
  assert.deepEqual(await stolen({ host: 'b', keyId: 'fourth' }), [false, false]);
  assert.deepEqual(await stolen({ host: 'b', keyId: 'second' }), [false, true]);
  await rows.commit(await reportTheft(rows, 250));
  assert.deepEqual(await stolen({ keyId: 'fifth' }), [true, true]);
});
