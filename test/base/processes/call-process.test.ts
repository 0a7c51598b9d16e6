import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { test } from 'node:test';
import { repositoryProcess } from '../../../src/backup/repository/access.ts';
import { BACKUP_KEY } from '../../backup/in-memory.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';

test('a process is not silent while it loads its program, unless that takes very long', async (t) => {
  const child = repositoryProcess({ path: await temporaryFolder(t), key: BACKUP_KEY });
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

test('the backup process opens no debugger when it is sent SIGUSR1', {
  skip: process.platform !== 'linux' && 'needs /proc',
}, async (t) => {
  let pid: number | undefined;
  const onSpawn = (message: unknown): void => {
    const started = (message as { process: ChildProcess }).process;
    started.once('spawn', () => ({ pid } = started));
  };
  subscribe('child_process', onSpawn);
  t.after(() => unsubscribe('child_process', onSpawn));
  const child = repositoryProcess({ path: await temporaryFolder(t), key: BACKUP_KEY });
  t.after(() => child.kill());
  await child.call('list', ['points']).catch(() => undefined);
  const caught = /SigCgt:\s*([0-9a-f]+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  assert.equal((BigInt(`0x${caught}`) >> BigInt(constants.signals.SIGUSR1 - 1)) & 1n, 0n);
});
