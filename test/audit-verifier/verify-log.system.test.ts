/** Whole servers, with litewitness as their witness and Go's sumdb packages as an independent verifier. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, watch, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import type { CheckpointFacts } from '../../src/audit-tree/operations/tree.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { configSection, credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import { lockholm } from '../support/command-line.ts';
import {
  approvedRequest,
  establishCustodians,
  runApproved,
  runFile,
  testRules,
} from '../support/custodians.ts';
import { lockholmFunction, runShell, sectionBlocks } from '../support/documents.ts';
import { createRootKey, startNodes, type TestNodes } from '../support/nodes.ts';
import { waitFor } from '../support/polling.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { allowOnDemandBackups, startProcess, type TestServer } from '../support/server.ts';
import { startWitness, verifyWithGo, witnessPrograms } from '../support/witness.ts';

allowOnDemandBackups();

await requirePrograms('bash', 'postgres', ...witnessPrograms);
const folder = mkdtempSync(join(tmpdir(), 'lockholm-verify-'));
const path = (name: string): string => join(folder, name);
createSealFile(path('seal'));
const [witness, postgres] = await Promise.all([startWitness(), startPostgres()]);
const witnessed = ['--witnesses', `${witness.key} ${witness.url}`];
const servers: TestServer[] = [];
after(async () => {
  await Promise.all([witness, ...servers].map((each) => each.stop()));
  await postgres.destroy();
  rmSync(folder, { recursive: true });
});

async function start(name: string, ...args: readonly string[]): Promise<TestServer> {
  const server = await startProcess({
    data: path(name),
    args: ['--seal', path('seal'), ...witnessed, ...args],
  });
  servers.push(server);
  return server;
}
const checkpoint = ({ data }: TestServer) => callUnchecked<CheckpointFacts>(data, 'CreateCheckpoint', {});
const status = ({ data }: TestServer) => callUnchecked<Status>(data, 'GetStatus', {});
const problems = async (server: TestServer) => (await status(server)).Problems.map(({ Kind }) => Kind);
const problemOf = async (server: TestServer) => (await checkpoint(server)).Witnesses[0]?.Problem ?? '';
const verify = ({ data }: TestServer, state: string, ...args: readonly string[]) =>
  lockholm(['audit', 'verify', '--data', data, '--state', path(state), ...args]);

async function encrypt({ endpoint }: TestServer, credentials: TestNodes['credentials'], times: number) {
  const kms = new KMS({ endpoint, region: 'us-east-1', credentials });
  const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId;
  await Promise.all(Array.from({ length: times }, () => kms.encrypt({ KeyId, Plaintext: Buffer.of(1) })));
  kms.destroy();
}

let server = await start('data', '--admin-listen', '127.0.0.1:0');
const credentials = await createRootKey(server.data);
const spare = await createRootKey(server.data);
let newest: CheckpointFacts;

/** Runs a command as the tenant. */
function asTenant({ endpoint }: TestServer, ...args: readonly string[]) {
  const env = { AWS_CONFIG_FILE: path('config'), AWS_SHARED_CREDENTIALS_FILE: path('credentials') };
  writeFileSync(env.AWS_CONFIG_FILE, configSection('tenant', endpoint, 'us-east-1'));
  writeFileSync(env.AWS_SHARED_CREDENTIALS_FILE, credentialsSection('tenant', credentials));
  return lockholm([...args, '--profile', 'tenant'], { env });
}
const trusting = (state: string) => ['--state', path(state), '--witness', witness.key];
const tenantVerify = (at: TestServer, state: string, ...args: readonly string[]) =>
  asTenant(at, 'audit', 'verify', ...trusting(state), ...args);
async function assertExit(run: ReturnType<typeof lockholm>, expected: number, message = /./): Promise<void> {
  const { code, stdout, stderr } = await run;
  assert.match(stdout + stderr, message);
  assert.equal(code, expected, stderr);
}

test('the witness and the verifier accept the log, across a kill and rotations', async () => {
  const first = await checkpoint(server);
  assert.ok((await problems(server)).includes('WitnessFailing'));
  await witness.addLog(first.Key);
  await encrypt(server, credentials, 300);
  await callUnchecked(server.data, 'RotateDomainKey', {});
  const { Size } = await checkpoint(server);
  const { AdminEndpoint, Problems } = await status(server);
  assert.ok(!Problems.some(({ Kind }) => /Witness|Checkpoint/.test(Kind)));
  const metrics = await (await fetch(`${AdminEndpoint}/metrics`)).text();
  assert.ok(metrics.includes(`lockholm_checkpoint_size ${Size}\n`) && metrics.includes('_cosignatures 1\n'));
  assert.match(
    (await lockholm(['status', '--details', '--data', server.data])).stdout,
    /cosigned by witness.example/,
  );
  await server.kill();
  assert.equal((await verify(server, 'saved', '--witness', witness.key)).code, 0);
  server = await start('data');
  await callUnchecked(server.data, 'RotateSeal', {});
  await server.stop();
  server = await start('data');
  newest = await checkpoint(server);
  assert.deepEqual([newest.Key, newest.Witnesses[0]?.Size], [first.Key, newest.Size]);
  assert.equal(await verifyWithGo(server.data, first.Key, first.Note), newest.Size);
});

test('a kill while the tree is extended raises no alarm', async () => {
  const before = await checkpoint(server);
  for (const _ of [1, 2]) {
    await encrypt(server, credentials, 100);
    const [apiProcess = 0] = processesOf(server.pid, 'server/api-process/main');
    // The node saves the head after it has extended the tree, and before it stores the checkpoint.
    const watcher = watch(
      server.data,
      (_, name) => name?.startsWith('history.json') && watcher.emit('saving'),
    );
    const interrupted = checkpoint(server).catch(() => undefined);
    await once(watcher, 'saving').finally(() => watcher.close());
    process.kill(server.pid, 'SIGSTOP');
    process.kill(apiProcess, 'SIGKILL');
    await Promise.all([server.kill(), interrupted]);
    server = await start('data');
    assert.equal(await problemOf(server), '');
    assert.doesNotMatch(String(await problems(server)), /Witness|Checkpoint/);
  }
  await verifyWithGo(server.data, before.Key, before.Note);
  await assertExit(
    verify(server, 'saved'),
    0,
    /only by a witness or a saved checkpoint. Objects and their locks/,
  );
  await assertExit(tenantVerify(server, 'tenant'), 0, /Witnesses +witness.example/);
});

test('both refuse a log that was put back with its rows, first as shortened and then as forked', async () => {
  await server.stop();
  cpSync(path('data'), path('copy'), { recursive: true });
  server = await start('data');
  await encrypt(server, credentials, 30);
  const revoked = { AccessKeyId: spare.accessKeyId, Status: 'Inactive' };
  await callUnchecked(server.data, 'UpdateAccessKey', revoked);
  await assert.rejects(encrypt(server, spare, 1), { name: 'UnrecognizedClientException' });
  newest = await checkpoint(server);
  await verify(server, 'saved');
  const copy = await start('copy');
  const refusal = /The\switness\switness.example\sclaims\sto\shave\sseen\sa\slog/;
  const report = await asTenant(copy, 'custody', 'report', '--signed', path('report'));
  assert.match(report.stdout, refusal);
  assert.doesNotMatch(report.stdout, /is\scosigned/);
  await assertExit(lockholm(['custody', 'verify', path('report')]), 0, refusal);
  await assertExit(
    lockholm(['custody', 'verify', path('report'), '--witness', witness.key]),
    3,
    /has not cosigned/,
  );
  const KeyId = (await new KMS({ endpoint: copy.endpoint, region: 'us-east-1', credentials }).listKeys({}))
    .Keys?.[0]?.KeyId;
  await assertExit(lockholm(['custody', 'ask', 'operator', String(KeyId), '--data', copy.data]), 3, refusal);
  await assertExit(
    lockholm(['status', '--details', '--data', copy.data]),
    1,
    /NOT cosigned by witness.example.* \d+ entries behind/,
  );
  assert.match(await problemOf(copy), /it has cosigned a longer log/);
  await assert.rejects(verifyWithGo(copy.data, newest.Key, newest.Note), /invalid inputs in ProveTree/);
  // The rows went back with the log, so the revoked key works and no row is refused.
  await encrypt(copy, spare, 60);
  assert.ok(!(await problems(copy)).includes('RowsRefused'));
  assert.match(await problemOf(copy), /it has cosigned another history/);
  await assert.rejects(verifyWithGo(copy.data, newest.Key, newest.Note), /invalid transparency proof/);
  assert.ok((await problems(copy)).includes('WitnessDisagrees'));
  assert.equal((await verify(copy, 'saved')).code, 3);
  // Without a saved checkpoint or a witness, nothing shows it.
  assert.equal((await verify(copy, 'none')).code, 0);

  const blocks = sectionBlocks('docs/audit/audit-log.md', 'Check the whole log');
  const script = [lockholmFunction, ...blocks].join('\n');
  const env = { PATH: process.env.PATH ?? '', LOCKHOLM_DATA: copy.data, XDG_STATE_HOME: folder };
  const { code, stderr } = await runShell(script, { cwd: folder, env });
  assert.equal(code, 0, stderr);
  await witness.addLog((await checkpoint(copy)).Key);
  assert.equal(await problemOf(copy), '');
  await copy.stop();
});

test('a restore begins a new log, and approved actions wait for its witness', async () => {
  const other = await startWitness('other.example');
  const rules = { witnesses: [witness, other].map(({ key, url }) => ({ key, url })), cosignatures: 2 };
  await assert.rejects(
    establishCustodians(server.data, rules),
    /needs a checkpoint with 2 cosignatures, but has 1/,
  );
  await other.addLog(newest.Key);
  await establishCustodians(server.data, rules).finally(other.stop);
  await assert.rejects(runApproved(server.data, 'RotateSeal', {}), /other.example: it cannot be reached/);
  await encrypt(server, credentials, 1);
  const Rules = JSON.stringify({ ...testRules, witnesses: rules.witnesses.slice(0, 1), cosignatures: 1 });
  await runApproved(server.data, 'PutRules', { Rules, First: false });
  assert.equal((await verify(server, 'saved')).code, 0);
  await assertExit(tenantVerify(server, 'tenant'), 0, /Approvals +2 with valid/);
  assert.equal((await lockholm(['backup', 'create', path('backup'), '--data', server.data])).code, 0);
  await checkpoint(server);
  await verify(server, 'later');
  await assertExit(tenantVerify(server, 'tenant-later'), 0);
  await server.stop();

  await lockholm(['backup', 'restore', path('backup'), '--seal', path('seal'), '--data', path('restored')]);
  server = await start('restored');
  const request = await approvedRequest(server.data, 'PromoteServer', { UpToDate: false });
  await assert.rejects(runFile(server.data, request), /does not know this log/);
  await witness.addLog((await checkpoint(server)).Key);
  await runFile(server.data, request);
  assert.match((await verify(server, 'saved', '--witness', witness.key)).stdout, /from the earlier log/);
  assert.match(
    (await verify(server, 'later')).stderr,
    /does not extend the saved checkpoint.*has begun a new log/,
  );
});

test('after a restore, the tenant learns whether entries that it saw are lost, and how to continue', async () => {
  await runApproved(server.data, 'ResumeAccount', { AccountId: '000000000000' });
  for (const [state, loss] of [
    [
      'tenant',
      /needs your decision.*after a restore. It has all that your last check saw.*Ask the operator.*--accept-loss/s,
    ],
    ['tenant-later', /after a restore. It lacks entries that your last check saw.*--accept-loss/s],
  ] as const) {
    await assertExit(tenantVerify(server, state), 3, loss);
    await assertExit(
      tenantVerify(server, state, '--accept-loss'),
      0,
      /Restored +from a backup, last at 20.*Accepted +the server began the new log/s,
    );
    await assertExit(tenantVerify(server, state, '--new'), 0, /It extends the saved one/);
  }
});

test('the tree moves to two nodes on PostgreSQL and back, and the tenant verifies it on each', async () => {
  async function move(from: TestServer, name: string, ...store: readonly string[]): Promise<TestServer> {
    await assertExit(lockholm(['backup', 'create', path(`to-${name}`), '--data', from.data]), 0);
    await Promise.all(servers.map((each) => each.stop()));
    await assertExit(
      lockholm([
        'backup',
        'restore',
        path(`to-${name}`),
        '--seal',
        path('seal'),
        '--data',
        path(name),
        ...store,
      ]),
      0,
    );
    const moved = await start(name, ...store);
    await witness.addLog((await checkpoint(moved)).Key);
    await runApproved(moved.data, 'PromoteServer', { UpToDate: false });
    await runApproved(moved.data, 'ResumeAccount', { AccountId: '000000000000' });
    await assertExit(
      verify(moved, 'saved', '--witness', witness.key),
      0,
      /with valid sig.*\n[a-z].*from the earlier log/s,
    );
    await assertExit(tenantVerify(moved, 'tenant'), 3, /It has all that your last check saw/);
    await assertExit(tenantVerify(moved, 'tenant', '--accept-loss'), 0);
    return moved;
  }
  const store = ['--store', await postgres.createDatabase()];
  const a = await move(server, 'a', ...store);
  const b = await start('b', ...store);
  await Promise.all([a, b].map((node) => encrypt(node, credentials, 30)));
  await assertExit(tenantVerify(b, 'tenant', '--new'), 0, /It extends the saved one/);
  await assertExit(asTenant(a, 'audit', 'export', path('export'), '--state', path('tenant')), 0);
  await assertExit(
    lockholm(['audit', 'verify', path('export'), ...trusting('tenant')]),
    0,
    /It extends the saved one/,
  );
  const back = await move(b, 'back');
  await verifyWithGo(back.data, (await checkpoint(back)).Key);
  await back.stop();
});

test('nodes on PostgreSQL share one tree, and refuse to sign one that was put back', async (t) => {
  const url = await postgres.createDatabase();
  const cluster = await startNodes(url, 2, { args: witnessed });
  t.after(() => cluster.stop());
  const [a, b] = cluster.nodes as [TestServer, TestServer];
  const first = await checkpoint(a);
  await witness.addLog(first.Key);
  const busy = (node: TestServer) => encrypt(node, cluster.credentials, 50).then(() => checkpoint(node));
  for (const _ of [1, 2, 3]) await Promise.all([a, b].map(busy));
  await sql(
    url,
    "CREATE TABLE old_head AS SELECT * FROM lockholm.stored_row WHERE tbl = 'log-tree' AND id = 'head'",
  );
  const isLeading = (await status(a)).Nodes?.some(({ IsThis, State }) => IsThis && State === 'leader');
  const [leader, follower] = isLeading ? [a, b] : [b, a];
  const { Size } = await busy(leader);
  await waitFor(
    'the follower to have the checkpoint',
    async () => (await status(follower)).Checkpoint?.Size === Size,
  );
  await leader.kill();
  assert.equal((await busy(follower)).Witnesses[0]?.Problem, undefined);
  assert.ok((await verifyWithGo(follower.data, first.Key, first.Note)) > 400);
  assert.equal((await verify(follower, 'nodes', '--witness', witness.key)).code, 0);

  await sql(
    url,
    "DELETE FROM lockholm.stored_row WHERE tbl = 'log-tree' AND id = 'head'; INSERT INTO lockholm.stored_row TABLE old_head",
  );
  await assert.rejects(busy(follower), /this node has seen a tree/);
  assert.ok((await problems(follower)).includes('CheckpointFailing'));
  assert.equal((await verify(follower, 'nodes')).code, 3);
  await callUnchecked(follower.data, 'BeginNewLog', {});
  assert.notEqual((await checkpoint(follower)).Origin, first.Origin);
  assert.equal((await verify(follower, 'nodes')).code, 0);
});
