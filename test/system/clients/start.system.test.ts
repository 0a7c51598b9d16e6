/** `start()`, which the package exports for test suites. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { CreateKeyCommand, KMSClient, ListKeysCommand } from '@aws-sdk/client-kms';
import { start } from 'lockholm';
import { waitFor } from '../../support/polling.ts';

// Subjects: lib/ src/operator/dev/ src/operator/init/

test('servers have their own ports and data, and can be reset and stopped', async (t) => {
  const [first, second] = await Promise.all([start(), start()]);
  t.after(() => Promise.all([first.stop(), second.stop()]));
  const one = new KMSClient(first);
  const other = new KMSClient(second);
  const countKeys = async (kms: KMSClient) => (await kms.send(new ListKeysCommand())).Keys?.length;
  await one.send(new CreateKeyCommand());
  assert.deepEqual([await countKeys(one), await countKeys(other)], [1, 0]);
  await first.reset();
  assert.equal(await countKeys(one), 0);
  await first.stop();
  await assert.rejects(first.reset(), /fetch failed/);
});

test('a failed start rejects with the reason', () =>
  assert.rejects(start({ init: 'missing.yaml' }), /did not start.*missing\.yaml/s));

test('an unknown option is refused', () => {
  const options = { args: [], inti: 'init.yaml' };
  return assert.rejects(start(options), /"inti" is not an option of start, which has init and args/);
});

test('a server stops when the process that started it is killed', async () => {
  const script = `import { start } from 'lockholm';
    process.stdout.write((await start()).endpoint, () => process.kill(process.pid, 'SIGKILL'));`;
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    cwd: import.meta.dirname,
    encoding: 'utf8',
  });
  assert.match(stdout, /^http:/);
  await waitFor('the server to stop', () =>
    fetch(`${stdout}/healthz`).then(
      () => false,
      () => true,
    ),
  );
});
