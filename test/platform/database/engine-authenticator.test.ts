import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Engine } from '../../../src/keys/engine/protocol/messages.ts';
import { keyTable } from '../../../src/kms/model/key.ts';
import { engineAuthenticator } from '../../../src/platform/database/engine-authenticator.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { RowError } from '../../../src/platform/database/rows-contract.ts';
import { startEngines, type TestEngines } from '../../support/engines.ts';
import { overwriteRow } from '../../support/rows.ts';
import { temporaryStore } from './temporary.ts';

describe('rows authenticated by the engine', () => {
  let engines: TestEngines;
  let calls = 0;
  let engine: Engine;
  before(async () => {
    engines = await startEngines();
    engine = {
      call(name, request) {
        calls += 1;
        return engines.engine.call(name, request);
      },
    };
  });
  after(() => engines.stop());

  const row = (id: string, size = 100) => ({
    table: 'key' as const,
    id,
    version: 1,
    content: Buffer.alloc(size, id),
  });

  it('returns results in row order, and batches the rows of one tick into one message', async () => {
    const authenticator = engineAuthenticator(engine);
    calls = 0;
    const asked = Array.from({ length: 40 }, (_, i) =>
      authenticator.authenticate([row(`a${i}`), row(`b${i}`)]),
    );
    const macs = await Promise.all(asked);
    assert.equal(calls, 1);
    const rows = macs.flatMap(([a, b], i) => [
      { ...row(`a${i}`), mac: a ?? Buffer.of() },
      { ...row(`b${i}`), mac: b ?? Buffer.of() },
    ]);
    const altered = rows.map((each, i) => (i % 7 === 0 ? { ...each, version: 2 } : each));
    assert.deepEqual(
      await authenticator.verify(altered),
      rows.map((_, i) => i % 7 !== 0),
    );
    assert.equal(calls, 2);
  });

  it('splits batches that do not fit into one message', async () => {
    const authenticator = engineAuthenticator(engine);
    const rows = [row('x', 600_000), row('y', 400_000), row('z', 200_000), row('w', 10)];
    const macs = await authenticator.authenticate(rows);
    const valid = await authenticator.verify(
      rows.map((each, i) => ({ ...each, mac: macs[i] ?? Buffer.of() })),
    );
    assert.deepEqual(valid, [true, true, true, true]);
  });

  it('refuses an answer for another number of rows', async () => {
    const confused = { ...engine, call: async () => ({ valid: [true, false] }) } as Engine;
    const verifying = engineAuthenticator(confused).verify([{ ...row('a'), mac: Buffer.of() }]);
    await assert.rejects(verifying, /wrong number of rows/);
  });

  it('refuses a row that was edited in the database', async () => {
    const opened = await temporaryStore();
    try {
      const rows = await openRows(opened.store, engineAuthenticator(engine));
      await overwriteRow(rows, 'key', 'k', { state: 'Disabled' });
      const stored = await opened.store.get('key', 'k');
      assert(stored);
      await opened.store.commit({
        put: [{ ...stored, version: 2, content: Buffer.from('{"state":"Enabled"}') }],
      });
      const fresh = await openRows(opened.store, engineAuthenticator(engine));
      await assert.rejects(fresh.get(keyTable, 'k'), RowError);
    } finally {
      await opened.destroy();
    }
  });
});
