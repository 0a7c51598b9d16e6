/** Marking an unresponsive volume host as lost, on a node without a repository. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { markVolumeHostLost } from '../../src/backup/operations/mark-volume-host-lost.ts';
import { fillReplacementHosts } from '../../src/backup/volumes/replacement-host.ts';
import { enrollVolumeHost, findHost } from '../../src/ebs/model/host-record.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { temporaryFolder, temporaryRows } from '../platform/database/temporary.ts';
import { newCall, silentLog, soleTerm, US_EAST } from '../support/calls.ts';
import { openJournal } from '../support/journal.ts';
import { overwriteRow } from '../support/rows.ts';
import { failWith, ignore } from './in-memory.ts';

async function setUp(t: TestContext, isDrill = false) {
  const rows = await temporaryRows(t);
  const folder = await temporaryFolder();
  const journal = await openJournal(folder.path, { node: 'test', clock: Date, isLazy: true });
  t.after(() => journal.close().then(folder.remove));
  const volumeHost = { machine: 'volumes', call: failWith(new Error('lost')) };
  const operation = markVolumeHostLost({ rows, volumeHost, suspension: { serverAllows: () => !isDrill } });
  const events = {
    clock: Date,
    region: US_EAST,
    encodeEvent: createEncoder('test'),
    journal,
  };
  return {
    rows,
    admit: (id: string) => enrollVolumeHost(rows, id, 'volumes', Date.now()),
    markLost: async () => operation.run({}, newCall({ commit: (change) => rows.commit(change) }), null),
    fill: (id: string) =>
      new Promise((resolve) => {
        const lead = fillReplacementHosts({
          rows,
          events,
          log: silentLog,
          place: undefined,
          describeLeftDisks: async () => undefined,
          volumeHost: {
            problem: undefined,
            prepareWith(prepare) {
              resolve(prepare(id, volumeHost));
              return ignore;
            },
          },
        });
        lead(soleTerm);
      }),
  };
}

test('neither a drill nor a server that never had a volume host can mark one as lost', async (t) => {
  const drill = await setUp(t, true);
  await drill.admit('lost');
  await assert.rejects(drill.markLost(), /Promote this server first/);
  await assert.rejects((await setUp(t)).markLost(), /never used a separate volume host/);
});

test('marking a host as lost can be repeated, and the next is enrolled after it was filled', async (t) => {
  const { rows, admit, markLost, fill } = await setUp(t);
  await admit('lost');
  await markLost();
  await markLost();
  assert.deepEqual((await findHost(rows))?.value.markedLost, ['lost']);
  await assert.rejects(admit('new'), { code: 'refused', message: /has yet to fill it/ });
  await fill('new');
  await admit('new');
});

test('a leader without the repository does not write off the volumes that are in it', async (t) => {
  const { rows, admit, markLost, fill } = await setUp(t);
  await admit('lost');
  await markLost();
  await overwriteRow(rows, 'volume-capture', 'capture', { id: 'capture', time: 1 });
  await assert.rejects(fill('new'), /not filled from the backup: this node has no setting backup/);
  assert.equal((await findHost(rows))?.value.id, 'lost');
});
