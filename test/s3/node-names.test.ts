import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ServerNames } from '../../src/platform/api/bucket-host.ts';
import { nodeTable } from '../../src/platform/database/nodes.ts';
import { followNodeNames } from '../../src/s3/requests/host-checks.ts';
import { openWorld } from '../platform/auth/world.ts';
import { overwriteRow } from '../support/rows.ts';

test('the names of other nodes are not buckets, also if those nodes start later', async (t) => {
  const world = await openWorld();
  t.after(() => world.close());
  const { rows } = world;
  const urls = { publicUrl: null, consoleUrl: null, xksUrl: null };
  const names = new ServerNames({ ...urls, dev: false, s3Domain: ['keys.test'] });
  const taken = () => ['earlier', 'later'].map((bucket) => names.takenBy(bucket));

  await overwriteRow(rows, nodeTable.name, 'one', { host: 'earlier' });
  await followNodeNames(names, rows, rows);
  assert.deepEqual(taken(), ['earlier.keys.test', undefined]);
  await overwriteRow(rows, nodeTable.name, 'two', { host: 'later.corp.example' });
  await rows.refresh();
  assert.deepEqual(taken(), ['earlier.keys.test', 'later.keys.test']);
});
