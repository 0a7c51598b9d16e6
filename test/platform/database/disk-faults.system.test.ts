/** A server whose disk fails syncs or corrupts pages. It has no backup that could hide a loss. */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { databasePath } from '../../../src/base/files/data-files.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { PAGE_SIZE } from '../../../src/platform/database/sqlite/padding.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { failingSync } from '../../support/failing-sync.ts';
import { freeAddress } from '../../support/free-address.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor } from '../../support/polling.ts';
import { killProcesses } from '../../support/processes.ts';
import { requirePrograms } from '../../support/programs.ts';
import { folderOnly, startServer } from '../../support/server.ts';
import { findPage, overwrite, ROW_INDEX } from '../../support/sqlite-pages.ts';

await fileNeedsOneServer('injects faults into the SQLite database');
await requirePrograms('cc');

const [listen, admin] = [await freeAddress(), await freeAddress()];
const options = { listen, args: ['--admin-listen', admin] };
const first = await startServer(options);
const { data } = first;
const path = databasePath(data);
let server = first;
after(() => server.stop().finally(first.stop));

const [call, s3] = [anyCaller(first), s3Caller(first)];
const probe = (name: string) =>
  fetch(`http://${admin}/${name}`).then(
    ({ status }) => status,
    () => undefined,
  );
const put = (key: string) =>
  s3('PUT', `/files/${key}`, { body: 'x'.repeat(100_000) }).then(
    ({ status }) => status === 200,
    () => false,
  );
const problems = async () => (await callOperator(data, 'GetStatus', {})).Problems;

const { KeyId } = JSON.parse(succeeded(await call('kms:CreateKey'))).KeyMetadata;
succeeded(await s3('PUT', '/files'));
for (let i = 10; i < 40; i++) assert.ok(await put(`${i}`));

async function crash(meanwhile: () => void, env = {}): Promise<void> {
  // An API process that outlived its supervisor would close the database.
  process.kill(server.pid, 'SIGSTOP');
  killProcesses(server.pid, 'server/api-process/main');
  await server.kill();
  meanwhile();
  server = await startServer({ ...options, data, env });
}

test('a server recovers from failed syncs, and its later writes survive a power failure', {
  skip: process.platform !== 'linux' && 'needs Linux',
}, async () => {
  const disk = failingSync(data);
  await crash(() => undefined, disk.env);
  disk.failAlways();
  assert.equal(await put('refused'), false);
  await waitFor(
    'the server to report its failed disk',
    async () => server.logged().includes('until its disk accepts writes') && (await probe('readyz')) === 503,
  );
  assert.equal(await probe('livez'), 200);
  disk.repair();
  await waitFor('a write after the repair', () => put('after-repair'));

  disk.failOnce();
  assert.equal(await put('refused'), false);
  await waitFor('a write after the restart', () => put('after-restart'));
  await crash(disk.cutPower);
  for (const key of ['10', 'after-repair', 'after-restart']) succeeded(await s3('GET', `/files/${key}`));
});

test(
  'a wrong bit in the index makes the sweep raise an alert instead of deleting files',
  folderOnly,
  async () => {
    const files = () => globSync('objects/??/*', { cwd: data }).sort();
    let before: string[] = [];
    await crash(() => {
      before = files();
      // The table name becomes `objecu`, so a scan ends at this entry without an error.
      const { offset, bytes } = findPage(path, ROW_INDEX, 'objectfiles/12');
      overwrite(path, offset + bytes.indexOf('objectfiles/12'), Buffer.from('objecu'));
    });
    await waitFor('the problem of the damaged database', async () =>
      (await problems()).some(({ Kind }) => /DataDamaged|DatabaseCorrupt/.test(Kind)),
    );
    assert.deepEqual(files(), before);
    await assert.rejects(callOperator(data, 'EraseStorage', {}), /integrity check/);
  },
);

test('a zeroed page stops neither other keys and objects nor the status', async () => {
  await crash(() => {
    using db = new DatabaseSync(path);
    // This undoes the last test's damage, and puts the rows of objects on pages of their own.
    db.exec("REINDEX; UPDATE row SET rowid = rowid + 1000000 WHERE tbl = 'object'; VACUUM");
    overwrite(path, findPage(path, 'row', 'objectfiles/25').offset, Buffer.alloc(PAGE_SIZE));
  });
  assert.notEqual((await s3('GET', '/files/25')).status, 200);
  succeeded(await s3('GET', '/files/39'));
  succeeded(await call('kms:Encrypt', { KeyId, Plaintext: 'AAAA' }));
  assert.ok((await problems()).some(({ Level }) => Level === 'critical'));
  assert.equal(await probe('readyz'), 200);
  assert.doesNotMatch(server.logged(), /child-restart/);
});
