import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSealFile } from '../../../src/keys/seal/file/file.ts';
import { ServerSeal } from '../../../src/keys/seal/server-seal.ts';
import { waitFor } from '../../support/polling.ts';

type Name = 'api-process' | 'fast' | 'slow';
const names: readonly Name[] = ['api-process', 'fast', 'slow'];
const fixture = join(import.meta.dirname, '../../support/supervisor-fixture.ts');

function newFolder(): string {
  return mkdtempSync(join(tmpdir(), 'lockholm-test-'));
}

/** Starts a supervisor in a folder of its own. Both are removed after the test. */
function start(t: TestContext, mode = 'plain', drainMs = 60_000) {
  const folder = newFolder();
  createSealFile(join(folder, 'seal'));
  const arguments_ = [fixture, folder, mode, String(drainMs)];
  const running = spawn(process.execPath, arguments_, { stdio: ['ignore', 'ignore', 'inherit'] });
  t.after(async () => {
    if (running.kill('SIGKILL')) await once(running, 'exit');
    // The API process outlives its supervisor by a moment, and may still write a file.
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  const read = (name: string): string | undefined => {
    const path = join(folder, name);
    const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
    return text === '' ? undefined : text;
  };
  async function ask(path = '/'): Promise<string | undefined> {
    try {
      return await (await fetch(`http://127.0.0.1:${read('port')}${path}`)).text();
    } catch {
      return undefined;
    }
  }
  const served = (): Promise<string> =>
    waitFor('an answer', () => (read('port') === undefined ? undefined : ask()));
  const pids = (): Promise<Record<Name, number>> =>
    waitFor('three children', () => {
      try {
        const seen = JSON.parse(read('pids') ?? '{}') as Record<Name, number>;
        return names.every((name) => seen[name] > 0) ? seen : undefined;
      } catch {
        return undefined;
      }
    });
  return { folder, running, read, ask, served, pids };
}

const alive = (pid: number): boolean => {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
};
const allGone = (of: Record<Name, number>): Promise<true> =>
  waitFor('the end of every child', () => (names.some((name) => alive(of[name])) ? undefined : true));
const exitOf = async (child: ChildProcess): Promise<unknown> => (await once(child, 'exit'))[0];

test('the API process and the engines are connected, and each one that ends is restarted and reconnected', async (t) => {
  const { served, pids } = start(t);
  assert.match(await served(), /^[0-9a-f]{32}$/);
  for (const name of [...names, ...names]) {
    const before = await pids();
    process.kill(before[name], 'SIGKILL');
    await waitFor('a new process', async () => ((await pids())[name] === before[name] ? undefined : true));
    assert.match(await served(), /^[0-9a-f]{32}$/);
    const after = await pids();
    for (const other of names) assert.equal(after[other] === before[other], other !== name, other);
  }
});

// Each of these tests waits idly for three liveness checks, so they run at the same time.
describe('hung children', { concurrency: true, skip: process.platform !== 'linux' && 'needs /proc' }, () => {
  for (const stopped of [['fast'], ['slow'], ['fast', 'slow']] as const) {
    test(`${stopped.join(' and ')} that do not answer are reported to the API process and restarted`, async (t) => {
      const { read, served, pids } = start(t);
      await served();
      const before = await pids();
      for (const lane of stopped) process.kill(before[lane], 'SIGSTOP');
      for (const lane of stopped) {
        await waitFor(`the end of the ${lane} engine`, () => (alive(before[lane]) ? undefined : true));
        assert.equal(read(`silent-${lane}`), 'true');
      }
      assert.match(await served(), /^[0-9a-f]{32}$/);
      assert.equal((await pids())['api-process'], before['api-process']);
    });
  }

  test('an API process that does not answer is restarted, and the engines continue to run', async (t) => {
    const { served, pids } = start(t);
    await served();
    const before = await pids();
    process.kill(before['api-process'], 'SIGSTOP');
    await waitFor('the end of the API process', () => (alive(before['api-process']) ? undefined : true));
    assert.match(await served(), /^[0-9a-f]{32}$/);
    const after = await pids();
    assert.deepEqual([after.fast, after.slow], [before.fast, before.slow]);
  });
});

for (const signal of ['SIGTERM', 'SIGINT'] as const) {
  test(`${signal} lets the API process answer what it accepted, then ends every child and exits with 0`, async (t) => {
    const { running, read, ask, served, pids } = start(t);
    await served();
    const children = await pids();
    const answer = ask('/slow-answer');
    await waitFor('the request', () => read('accepted'));
    running.kill(signal);
    assert.equal(await exitOf(running), 0);
    assert.match((await answer) ?? '', /^[0-9a-f]{32}$/);
    await allGone(children);
  });
}

test('a signal to the whole process group still causes a clean shutdown', async (t) => {
  const { running, served, pids } = start(t);
  await served();
  const children = await pids();
  for (const name of names) process.kill(children[name], 'SIGINT');
  for (const name of names) process.kill(children[name], 'SIGTERM');
  await sleep(100);
  assert.deepEqual(await pids(), children);
  running.kill('SIGTERM');
  assert.equal(await exitOf(running), 0);
});

test('no child opens a debugger when it is sent SIGUSR1', {
  skip: process.platform !== 'linux' && 'needs /proc',
}, async (t) => {
  const { served, pids } = start(t);
  await served();
  const caught = Object.entries(await pids()).filter(([, pid]) => {
    const mask = /SigCgt:\s*([0-9a-f]+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    return ((BigInt(`0x${mask}`) >> BigInt(constants.signals.SIGUSR1 - 1)) & 1n) === 1n;
  });
  assert.deepEqual(caught, []);
});

test('an API process that does not drain in time is killed', async (t) => {
  const { folder, running, served, pids } = start(t, 'stubborn', 100);
  await served();
  const children = await pids();
  running.kill('SIGTERM');
  assert.equal(await exitOf(running), 0);
  assert.ok(existsSync(join(folder, 'drain')));
  await allGone(children);
});

test('a second signal does not wait for the API process', async (t) => {
  const { folder, running, served } = start(t, 'stubborn', 60_000);
  await served();
  running.kill('SIGTERM');
  await waitFor('the first signal', () => (existsSync(join(folder, 'drain')) ? true : undefined));
  running.kill('SIGTERM');
  assert.equal(await exitOf(running), 0);
});

test('every child ends after a kill of the supervisor', async (t) => {
  const { running, served, pids } = start(t);
  await served();
  const children = await pids();
  running.kill('SIGKILL');
  await allGone(children);
});

test('an API process that refuses to start ends the server with exit code 1', async (t) => {
  assert.equal(await exitOf(start(t, 'fatal').running), 1);
});

test('a missing seal stops the server only if no engine has the root key', async (t) => {
  const { folder, running, served, pids } = start(t);
  await served();
  rmSync(join(folder, 'seal'));
  const before = await pids();
  process.kill(before.slow, 'SIGKILL');
  await waitFor('a new process', async () => ((await pids()).slow === before.slow ? undefined : true));
  await served();
  const { fast, slow } = await pids();
  process.kill(fast, 'SIGKILL');
  process.kill(slow, 'SIGKILL');
  assert.equal(await exitOf(running), 1);
});

test('without a seal the server does not start', (t) => {
  const folder = newFolder();
  t.after(() => rmSync(folder, { recursive: true }));
  assert.throws(() => new ServerSeal(join(folder, 'seal'), () => assert.fail()), { code: 'missing' });
});
