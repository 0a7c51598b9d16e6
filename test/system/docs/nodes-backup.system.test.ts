/**
 * Runs the commands for restoring and upgrading nodes, from docs/deployment/high-availability.md and
 * upgrading.md.
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { initRepository } from '../../../src/backup/repository/folder.ts';
import { startInRecoveryMode } from '../../recovery/recovery-mode.ts';
import { lockholm } from '../../support/command-line.ts';
import { lockholmFunction, runShell, serveFunction, shellBlocks } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import { writeNextProgram } from '../../support/next-version.ts';
import { createRootKey, startNodes } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { sql, startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { endpointOf, startProcess, type TestServer } from '../../support/server.ts';

// Subjects: src/backup/ src/cli/commands/backup src/cli/commands/admin/upgrade.ts
// Subjects: docs/deployment/high-availability.md src/recovery/ docs/operations/upgrading.md
await requirePrograms('postgres', 'bash');
const cwd = mkdtempSync(join(tmpdir(), 'lockholm-nodes-backup-'));
const postgres = await startPostgres();
after(async () => {
  await postgres.destroy();
  rmSync(cwd, { recursive: true });
});
const common = { ...programEnvironment, LOCKHOLM_LISTEN: '127.0.0.1:0', LOCKHOLM_CONSOLE_LISTEN: 'off' };
const blockWith = (page: string, text: string): string =>
  shellBlocks(`docs/${page}.md`).find((block) => block.includes(text)) ?? 'false';
const kmsOf = (endpoint: string, credentials: Awaited<ReturnType<typeof createRootKey>>) =>
  new KMS({ endpoint, credentials, region: 'us-east-1', maxAttempts: 1 });

test('a database is restored, and one that was put back is in recovery mode until it is kept', async (t) => {
  const seal = join(cwd, 'seal');
  const repository = join(cwd, 'repository');
  await initRepository(repository, 'repo');
  const start = async (...args: readonly string[]) => {
    const server = await startProcess({ args: ['--seal', seal, '--backup', repository, ...args] });
    t.after(() => server.stop());
    return server;
  };
  const run = async (text: string, url: string) => {
    const page = blockWith('deployment/high-availability', text)
      .replace(/\/etc\/lockholm|\/mnt\/backups/g, cwd)
      .replace(/postgres:\S+/, url)
      .replace('recover --data', 'recover --yes --data')
      .replace('# exits with 3', '|| [ $? = 3 ] $&')
      .replace(/^lockholm (serve .*) &$/gm, '$1');
    const env = { ...common, LOCKHOLM_SEAL: seal, LOCKHOLM_STORE: url, WHEN: new Date().toISOString() };
    const { code, stdout, stderr } = await runShell([lockholmFunction, serveFunction, page].join('\n'), {
      cwd,
      env,
    });
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const single = await start();
  const credentials = await createRootKey(single.data);
  await single.stop();
  const url = await postgres.createDatabase();
  assert.match(await run('backup restore /mnt', url), /The recovery is complete/);

  const past = `${url}_past`;
  const name = new URL(url).pathname.slice(1);
  await sql(await postgres.createDatabase(), `CREATE DATABASE ${name}_past TEMPLATE ${name}`);
  const node = await start('--store', url);
  await kmsOf(node.endpoint, credentials).createKey({});
  await lockholm(['recover', '--keep', '--yes', '--data', join(cwd, 'x')]);
  const early = startProcess({ data: join(cwd, 'x'), args: ['--seal', seal, '--store', url] });
  await assert.rejects(early, /has running nodes/);
  await node.stop();
  // The copy grows past the repository's point, so only its events differ.
  const unaware = await start('--store', past, '--backup', '');
  for (let i = 0; i < 30; i++) await kmsOf(unaware.endpoint, credentials).listKeys({});
  await unaware.stop();
  await sql(past, 'UPDATE lockholm.head SET position = position + 1000');
  const held = await startInRecoveryMode(join(cwd, 'held'), [
    '--seal',
    seal,
    '--backup',
    repository,
    '--store',
    past,
  ]);
  const asked = await lockholm(['recover', '--yes', '--data', held.data]).finally(held.stop);
  assert.match(
    held.logged() + asked.stderr,
    /behind its backup repository.*changes that the repository lacks/s,
  );

  const logId = () =>
    sql(past, "SELECT content FROM lockholm.stored_row WHERE tbl = 'setting' AND id = 'identity'");
  const before = await logId();
  assert.match(await run('--keep', past), /later changes are lost.*The recovery is complete/s);
  assert.notDeepEqual(await logId(), before);

  const back = await lockholm([
    'backup',
    'restore',
    repository,
    '--store',
    '',
    '--seal',
    seal,
    '--data',
    join(cwd, 'back'),
  ]);
  assert.match(back.stdout, /lockholm serve --data \S+ --store '' --seal \S+ --backup/, back.stderr);
});

test('a newer node waits for the upgrade, after which older nodes answer 503 and exit', async (t) => {
  const url = await postgres.createDatabase();
  const cluster = await startNodes(url, 1);
  t.after(() => cluster.stop());
  const [older] = cluster.nodes as [TestServer];
  const main = writeNextProgram(join(cwd, 'newer'));
  const admin = await freeAddress();
  const env = { ...common, LOCKHOLM_STORE: url, LOCKHOLM_SEAL: cluster.seal };
  const newer = spawn(
    process.execPath,
    [main, 'serve', '--data', join(cwd, 'node'), '--admin-listen', admin],
    { env },
  );
  const exited = once(newer, 'exit');
  t.after(() => newer.kill() && exited);
  const started = endpointOf(newer);
  const probe = (path: string) => fetch(`http://${admin}/${path}`).catch(() => undefined);
  await Promise.race([
    started,
    waitFor('the node to be live', async () => (await probe('livez'))?.status === 200),
  ]);
  assert.match((await (await probe('readyz'))?.text()) ?? '', /run lockholm admin upgrade/);

  const onOlder = kmsOf(older.endpoint, cluster.credentials);
  const KeyId = (await onOlder.createKey({})).KeyMetadata?.KeyId;
  const Plaintext = Buffer.from('kept');
  const { CiphertextBlob } = await onOlder.encrypt({ KeyId, Plaintext });
  // This call stays in progress until its body is sent.
  const headers = { Expect: '100-continue', 'X-Amz-Target': 'TrentService.ListKeys', 'Content-Length': 2 };
  const pending = request(older.endpoint, { method: 'POST', headers });
  const answered = once(pending, 'response');
  await once(pending, 'continue');
  const script = [
    lockholmFunction.replace(lockholmMain, main),
    blockWith('operations/upgrading', 'lockholm admin upgrade'),
  ];
  const upgraded = await runShell(script.join('\n'), { cwd, env });
  assert.match(upgraded.stdout, /now has schema/, upgraded.stderr);
  await waitFor('the older node to announce its stop', async () => older.logged().includes('the node stops'));
  pending.end('{}');
  assert.equal((await answered)[0].statusCode, 503);
  await waitFor('the older node to end', async () => !isRunning(older.pid));
  assert.notEqual(await older.stop(), 0);

  await sql(url, 'SELECT FROM lockholm.added');
  const decrypted = await kmsOf(await started, cluster.credentials).decrypt({ CiphertextBlob });
  assert.deepEqual(Buffer.from(decrypted.Plaintext ?? []), Plaintext);
  assert.match(
    (await lockholm(['admin', 'upgrade', '--store', url])).stderr,
    /use the Lockholm that wrote it/,
  );
});

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
