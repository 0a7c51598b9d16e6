/** Giving up a volume host that does not answer, on a node without a repository. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { giveUpVolumeHost } from '../../../src/server/backup/operations/give-up-volume-host.ts';
import { fillReplacementHosts } from '../../../src/server/backup/volumes/replacement-host.ts';
import { createEncoder } from '../../../src/server/platform/audit/event.ts';
import { admitHost, findHost } from '../../../src/server/services/ec2/host-record.ts';
import { overwriteRow } from '../../support/rows.ts';
import { failWith, ignore, memoryRows } from './in-memory.ts';

function setUp(isDrill = false) {
  const rows = memoryRows();
  const volumeHost = { machine: 'volumes', call: failWith(new Error('lost')) };
  const operation = giveUpVolumeHost({ rows, volumeHost, suspension: { isDrill: () => isDrill } } as never);
  const events = {
    clock: Date,
    region: 'us-east-1',
    encodeEvent: createEncoder('test'),
    journal: { append: ignore },
  };
  return {
    rows,
    admit: (id: string) => admitHost(rows, id, 'volumes'),
    giveUp: async () => operation.run({}, { time: 1, commit: rows.commit } as never, null),
    fill: (id: string) =>
      new Promise((resolve) => {
        const prepareWith = (prepare: (id: string) => Promise<void>) => resolve(prepare(id));
        const lead = fillReplacementHosts({
          rows,
          events,
          log: { info: ignore },
          volumeHost: { prepareWith },
        } as never);
        lead({ run: (work: () => unknown) => work() } as never);
      }),
  };
}

test('neither a drill nor a server that never had a volume host can give one up', async () => {
  const drill = setUp(true);
  await drill.admit('lost');
  await assert.rejects(drill.giveUp(), /Promote this server first/);
  await assert.rejects(setUp().giveUp(), /never used a separate volume host/);
});

test('giving up a host can be repeated, and the next is admitted after it was filled', async () => {
  const { rows, admit, giveUp, fill } = setUp();
  await admit('lost');
  await giveUp();
  await giveUp();
  assert.deepEqual((await findHost(rows))?.value.givenUp, ['lost']);
  await assert.rejects(admit('new'), { code: 'refused', message: /has yet to fill it/ });
  await fill('new');
  await admit('new');
});

test('a leader without the repository does not write off the volumes that are in it', async () => {
  const { rows, admit, giveUp, fill } = setUp();
  await admit('lost');
  await giveUp();
  await overwriteRow(rows, 'volume-capture', 'capture', { id: 'capture', time: 1 });
  await assert.rejects(fill('new'), /not filled from the backup: this node has no setting backup/);
  assert.equal((await findHost(rows))?.value.id, 'lost');
});
