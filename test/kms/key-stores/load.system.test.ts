import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { TestKeyStore } from '../../support/key-store.ts';
import { waitFor } from '../../support/polling.ts';

const store = new TestKeyStore();
let id = '';
let KeyId = '';
before(async () => {
  await store.start();
  id = await store.create();
  await store.connect(id);
  KeyId = await store.createKey(id);
});
after(() => store.stop());

interface Done {
  readonly n: number;
  readonly begun: number;
  readonly ciphertext?: Uint8Array;
  readonly code?: string;
}

/** Encrypts with many concurrent calls until it is stopped. */
function load(callers = 16) {
  const done: Done[] = [];
  let next = 0;
  let stopped = false;
  const call = async (): Promise<void> => {
    while (!stopped) {
      const n = next++;
      const begun = performance.now();
      try {
        const { CiphertextBlob } = await store.kms.call('Encrypt', {
          KeyId,
          Plaintext: Buffer.from(`text ${n}`),
        });
        done.push({ n, begun, ciphertext: CiphertextBlob });
      } catch (error) {
        done.push({ n, begun, code: (error as { code: string }).code });
      }
    }
  };
  const running = Promise.all(Array.from({ length: callers }, call));
  return {
    done,
    async reaches(count: number): Promise<void> {
      await waitFor(`${count} calls`, () => done.length >= count, { pauseMs: 5 });
    },
    async stop(): Promise<readonly Done[]> {
      stopped = true;
      await running;
      return done;
    },
  };
}

async function allDecrypt(done: readonly Done[]): Promise<void> {
  for (const { n, ciphertext } of done) {
    if (ciphertext === undefined) continue;
    const { Plaintext } = await store.kms.call('Decrypt', { CiphertextBlob: ciphertext });
    assert.equal(Buffer.from(Plaintext).toString(), `text ${n}`);
  }
}

test('calls succeed while one HSM is killed, and use both once it is unlocked', async () => {
  const [first, second] = store.hsms;
  assert.ok(first && second);
  const running = load();
  await running.reaches(200);
  await first.kill();
  await running.reaches(running.done.length + 200);
  await first.start();
  await store.cluster.unlock(first);
  await store.cluster.pair(second, first);
  await store.cluster.live(second, first.plan.hsmId);
  await running.reaches(running.done.length + 200);
  await second.kill();
  await running.reaches(running.done.length + 200);
  const done = await running.stop();
  assert.deepEqual(
    done.filter(({ code }) => code !== undefined),
    [],
  );
  await allDecrypt(done.filter((_, i) => i % 10 === 0));
  await second.start();
  await store.cluster.unlock(second);
  await store.cluster.pair(first, second);
  await store.cluster.live(first, second.plan.hsmId);
});

async function storedPasswords(): Promise<readonly string[]> {
  const { keyStores, credentials } = store.kms.stores;
  const [{ value } = assert.fail()] = await Array.fromAsync(keyStores.everywhere());
  return (await credentials.passwords(value)).map(([, password]) => password);
}

/** Runs the background jobs, with time passing between the runs, until the condition holds. */
const runJobsUntil = (what: string, isDone: () => boolean | Promise<boolean>) =>
  waitFor(what, async () => {
    store.kms.clock.time += 30_000;
    await store.kms.runJobs();
    return isDone();
  });

test('calls succeed while the password is rotated, which ends only once every HSM has the new one', async () => {
  const [first, second] = store.hsms;
  assert.ok(first && second);
  const [old = ''] = await storedPasswords();
  const running = load();
  await second.kill();
  let answer: object | undefined;
  const rotated = store.kms
    .call('ConnectCustomKeyStore', { CustomKeyStoreId: id, RotatePassword: true })
    .then((output) => (answer = output));
  await runJobsUntil('the new password', async () => (await storedPasswords()).length === 2);
  await running.reaches(running.done.length + 200);
  await assert.rejects(store.cluster.login(first, { user: 'kmsuser', password: old }), {
    code: 'wrong-credential',
  });
  assert.equal(answer, undefined);

  await second.start();
  await store.cluster.unlock(second);
  await store.cluster.pair(first, second);
  await store.cluster.live(first, second.plan.hsmId);
  await runJobsUntil('the end of the rotation', async () => !(await storedPasswords()).includes(old));
  assert.deepEqual(await rotated, { PasswordRotated: true });
  await running.reaches(running.done.length + 200);
  assert.deepEqual(
    (await running.stop()).filter(({ code }) => code !== undefined),
    [],
  );
});

test('calls to an HSM that hangs go to the other one', async () => {
  const [first] = store.hsms;
  assert.ok(first);
  process.kill(first.pid, 'SIGSTOP');
  try {
    for (let i = 0; i < 4; i += 1) await store.kms.call('Encrypt', { KeyId, Plaintext: Buffer.from('x') });
  } finally {
    process.kill(first.pid, 'SIGCONT');
  }
});

test('a disconnect under load ends every use', async () => {
  const running = load();
  await running.reaches(200);
  await store.kms.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
  const answered = performance.now();
  await running.reaches(running.done.length + 50);
  await store.settles(id, 'DISCONNECTED');
  const done = await running.stop();
  const refused = done.filter(({ code }) => code !== undefined);
  assert.deepEqual([...new Set(refused.map(({ code }) => code))], ['KMSInvalidStateException']);
  const late = done.filter(({ begun, ciphertext }) => begun > answered && ciphertext !== undefined);
  assert.deepEqual(late, []);
});

test('every acknowledged use is in the journal with its own number', async () => {
  const events = await store.kms.events();
  const numbers = events
    .flatMap(({ envelope }) => envelope.uses)
    .map(({ session, material, n }) => `${session} ${material} ${n}`);
  assert.equal(new Set(numbers).size, numbers.length);
  const encrypted = events.filter(({ envelope }) => envelope.name === 'Encrypt' && !envelope.errorCode);
  for (const { envelope } of encrypted) assert.equal(envelope.uses.length, 1);
});
