import assert from 'node:assert/strict';
import { test } from 'node:test';
import { repositoryProcess } from '../../../src/server/backup/repository/access.ts';
import { temporaryFolder } from '../../server/platform/audit/sample.ts';

test('a process is not silent while it loads its program, unless that takes very long', async (t) => {
  const child = repositoryProcess({ path: await temporaryFolder(t) });
  t.after(() => child.kill());
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const silentAfter = async (ms: number): Promise<number> => {
    const answer = child.call('list', ['points']).catch(() => undefined);
    now += ms;
    const { silentMs } = child;
    await answer;
    return silentMs;
  };
  assert.equal(await silentAfter(26_000), 6000);
  assert.equal(await silentAfter(6000), 6000);
});
