import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { withTaskLock } from '../../src/cli/client/task.ts';
import { anchorPath, listClusterProfiles, rememberHsm } from '../../src/cli/hsm-client/cluster-profile.ts';

// Own process: it changes the environment.

const folder = mkdtempSync(join(tmpdir(), 'lockholm-state-'));
process.env.XDG_STATE_HOME = folder;
after(() => rmSync(folder, { recursive: true }));

test('a profile collects the HSMs of its CA, and ignores those of another', async () => {
  await rememberHsm('cluster-a', 'our CA', 'one:2223');
  await rememberHsm('cluster-a', 'another CA', 'impostor:2223');
  await rememberHsm('cluster-a', 'our CA', 'two:2223');
  assert.deepEqual(await listClusterProfiles(), {
    profiles: [{ clusterId: 'cluster-a', hsms: ['one:2223', 'two:2223'] }],
    errors: [],
  });
  assert.equal(readFileSync(anchorPath('cluster-a'), 'utf8'), 'our CA');
});

test('the id of a cluster cannot name another folder', () => {
  assert.throws(() => anchorPath('cluster-a/../..'), /is not the id of a cluster/);
});

test('only one command works on a subject at once', async () => {
  const credentials = { accessKeyId: 'unused', secretAccessKey: 'unused' };
  const api = new ApiClient({
    endpoint: new URL('http://localhost'),
    region: 'us-east-1',
    credentials,
    ca: undefined,
  });
  const work = (subject: string) => withTaskLock(api, subject, async () => undefined);
  await withTaskLock(api, 'alias/a', async () => {
    await assert.rejects(work('alias/a'), /Another command is working on alias\/a/);
    await work('alias/b');
  });
  await work('alias/a');
});
