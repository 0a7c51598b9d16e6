/** Clusters after a kill or stop of the whole server, and after changes to their files. */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { cloudHsmClient, HsmUser } from '../support/cloudhsm.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { processesOf } from '../support/processes.ts';
import { startServer, type TestServer } from '../support/server.ts';

await fileNeedsOneServer("damages the files of the server's own HSMs");
const AUTOMATIC_UNLOCK = { TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] };
const BOB = { user: 'bob', password: 'bob-password' };

let folder = '';
let server: TestServer;
let user: HsmUser;
let id = '';
let hsm = '';
const handles: string[] = [];
const madeAt: number[] = [];

const start = async () => {
  server = await startServer({ data: join(folder, 'data') });
};
async function startAgain(): Promise<void> {
  await start();
  user.client = cloudHsmClient(server);
}
const filesOfHsm = () => join(server.data, 'hsm', hsm);

before(async () => {
  folder = mkdtempSync(join(tmpdir(), 'lockholm-cloudhsm-'));
  await start();
  user = new HsmUser(server);
});
after(async () => {
  user.close();
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});

async function makeKey(): Promise<void> {
  const bob = await user.login(id, hsm, BOB);
  handles.push((await bob.call('generateKey', { label: 'k', usage: 0, extractable: false })).key.handle);
  madeAt.push(Date.now());
}
async function hasAllKeys(): Promise<void> {
  const bob = await user.login(id, hsm, BOB);
  const { keys } = await bob.call('findKeys', { label: '', after: '', limit: 100 });
  assert.deepEqual(keys.map(({ handle }) => handle).sort(), handles.toSorted());
}

test('after a kill of the supervisor every process ends, and the next start loses nothing', async () => {
  ({ id, hsm } = await user.active(AUTOMATIC_UNLOCK));
  const admin = await user.login(id, hsm);
  await admin.call('createUser', { ...BOB, role: 1 });
  await makeKey();
  assert.equal(processesOf(server.pid, 'hsm/main').length, 1);
  const below = ['hsm/main', 'hsm-host/main'].flatMap((program) => processesOf(server.pid, program));
  await server.kill();
  const alive = (pid: number) => {
    try {
      return readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1]?.[0] !== 'Z';
    } catch {
      return false;
    }
  };
  await waitFor('the child processes to end', () => !below.some(alive));
  await startAgain();
  await user.hsmReaches(id, hsm, 'ACTIVE');
  await hasAllKeys();
});

test('HSMs that were being created at a kill are created after the restart', async () => {
  const second = await user.createHsm(id, 'us-east-1b');
  await server.kill();
  await startAgain();
  await user.hsmReaches(id, second, 'ACTIVE');
  await user.hsmReaches(id, hsm, 'ACTIVE');
  await user.deleteHsm(id, second);
});

test('an HSM with older files halts with a reason, and recovers with the right ones', async () => {
  await server.stop();
  const before = join(folder, 'before');
  const now = join(folder, 'now');
  cpSync(filesOfHsm(), before, { recursive: true });
  await startAgain();
  await user.hsmReaches(id, hsm, 'ACTIVE');
  await makeKey();
  await server.stop();
  cpSync(filesOfHsm(), now, { recursive: true });
  cpSync(before, filesOfHsm(), { recursive: true });
  await startAgain();
  await user.hsmReaches(id, hsm, 'DEGRADED', /^Halted: .*older/);
  await server.stop();
  cpSync(now, filesOfHsm(), { recursive: true });
  await startAgain();
  await user.hsmReaches(id, hsm, 'ACTIVE');
  await hasAllKeys();
});

test('an HSM without its files does not start with an empty store', async () => {
  await server.stop();
  const files = filesOfHsm();
  const kept = join(folder, 'taken-away');
  renameSync(files, kept);
  await startAgain();
  await user.hsmReaches(id, hsm, 'DEGRADED', /files are missing/);
  assert.equal((await user.cluster(id))?.State, 'DEGRADED');
  await server.stop();
  rmSync(files, { recursive: true, force: true });
  renameSync(kept, files);
  await startAgain();
  await user.hsmReaches(id, hsm, 'ACTIVE');
  await hasAllKeys();
});

test('a changed byte in the log is detected at the start', async () => {
  await server.stop();
  const log = join(filesOfHsm(), 'log');
  const bytes = readFileSync(log);
  const middle = bytes.length >> 1;
  bytes[middle] = (bytes[middle] ?? 0) ^ 1;
  writeFileSync(log, bytes);
  await startAgain();
  const { StateMessage = '' } = await user.hsmReaches(id, hsm, 'DEGRADED', /altered/);
  // The backup does not have the latest key, so the HSM is not erased.
  assert.match(StateMessage, /^Halted/);
});

test('a lost HSM can be marked as lost, and restored from the newest backup', async () => {
  await server.stop();
  rmSync(filesOfHsm(), { recursive: true });
  rmSync(join(server.data, 'hsm-marks', hsm));
  await startAgain();
  await user.hsmReaches(id, hsm, 'DEGRADED', /files are missing/);
  const [newest] = await user.readyBackups(id, 1);
  await assert.rejects(user.deleteHsm(id, hsm), /nothing else|only it holds/);
  await user.markHsmLost(id, hsm, true);
  hsm = await user.createHsm(id);
  await user.hsmReaches(id, hsm, 'ACTIVE');
  const bob = await user.login(id, hsm, BOB);
  const { keys } = await bob.call('findKeys', { label: '', after: '', limit: 100 });
  const made = Number(newest?.CreateTimestamp);
  // Only keys that are newer than the backup are lost.
  assert.deepEqual(
    keys.map(({ handle }) => handle).sort(),
    handles.filter((_, index) => (madeAt[index] ?? 0) < made).sort(),
  );
});
