/**
 * What the operator changes through one node holds on the other. The tests run in order on a restored
 * database.
 */

import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { FIRST_ACCOUNT as AccountId } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { approvedRequest, establishCustodians, runApproved, runFile } from '../support/custodians.ts';
import { createRootKey } from '../support/nodes.ts';
import { waitFor } from '../support/polling.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { allowOnDemandBackups, startProcess, type TestServer } from '../support/server.ts';

allowOnDemandBackups();

await requirePrograms('postgres');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-node-changes-'));
const path = (name: string): string => join(folder, name);
const postgres = await startPostgres();
const servers: TestServer[] = [];
after(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  await postgres.destroy();
  rmSync(folder, { recursive: true });
});

async function start(name: string, ...args: readonly string[]): Promise<TestServer> {
  const server = await startProcess({ data: path(name), args: ['--seal', path('seal'), ...args] });
  servers.push(server);
  return server;
}
async function succeed(...args: readonly string[]): Promise<void> {
  const { code, stderr } = await lockholm([...args]);
  assert.equal(code, 0, stderr);
}

const single = await start('single');
const credentials = await createRootKey(single.data);
await succeed('backup', 'create', path('snapshot'), '--data', single.data);
await single.stop();
// A superuser could measure the disk, and would need no store-size.
const admin = await postgres.createDatabase();
await sql(admin, "CREATE ROLE plain LOGIN PASSWORD 'plain-password'");
await sql(admin, 'CREATE DATABASE plain OWNER plain');
const url = Object.assign(new URL('/plain', admin), { username: 'plain', password: 'plain-password' }).href;
await succeed(
  'backup',
  'restore',
  path('snapshot'),
  '--seal',
  path('seal'),
  '--data',
  path('a'),
  '--store',
  url,
);
await initRepository(path('repository'), 'repo');
const common = ['--store', url, '--backup', path('repository')];
const SEAL_COMMAND = `seal-command: echo ${'k'.repeat(40)}\n`;
writeFileSync(path('b.yaml'), SEAL_COMMAND);
const a = await start('a', ...common);
const b = await start('b', ...common, '--config', path('b.yaml'));

const kms = ({ endpoint }: TestServer) =>
  new KMS({ endpoint, region: 'us-east-1', credentials, maxAttempts: 1 });
const problemsOf = async ({ data }: TestServer) =>
  (await callOperator(data, 'GetStatus', {})).Problems.map(({ Kind }) => Kind);
async function reloadB(settings: string): Promise<void> {
  writeFileSync(path('b.yaml'), SEAL_COMMAND + settings);
  await callOperator(b.data, 'ReloadSettings', {});
}

test('a promotion and a resumption hold on the other node at once', async () => {
  assert.ok((await problemsOf(a)).includes('NotPromoted'));
  await callOperator(b.data, 'PromoteServer', { UpToDate: false });
  assert.ok(!(await problemsOf(a)).includes('NotPromoted'));
  await assert.rejects(kms(a).listKeys({}), /suspended/);
  await callOperator(b.data, 'ResumeAccount', { AccountId });
  await kms(a).createKey({});
});

test("the operator's suspension and its end hold on the other node at once", async () => {
  for (const [one, other] of [
    [a, b],
    [b, a],
  ] as const) {
    await callOperator(one.data, 'SuspendAccount', { AccountId });
    await assert.rejects(kms(other).listKeys({}), /suspended by the server's operator/);
    await callOperator(one.data, 'ResumeAccount', { AccountId });
    await kms(other).listKeys({});
  }
});

test('with store-size, a flood of allowed calls is throttled before the database is full', async () => {
  const flood = async () => {
    for (let i = 0; i < 50; i++) await kms(b).listKeys({});
  };
  assert.ok((await problemsOf(b)).includes('StoreSizeUnknown'));
  await reloadB('audit-budget: 1MiB\nstore-size: 1024GiB');
  assert.doesNotMatch((await problemsOf(b)).join(), /StoreSizeUnknown|SettingsDiffer/);
  // The other node has no size, so it takes this one, even after a reload of its own.
  await callOperator(a.data, 'ReloadSettings', {});
  assert.ok((await problemsOf(a)).includes('SettingsDiffer'));
  assert.ok(!(await problemsOf(a)).includes('StoreSizeUnknown'));
  await flood();
  await reloadB('audit-budget: 1MiB\nstore-size: 1MiB');
  await waitFor('the problem DiskLow', async () => (await problemsOf(b)).includes('DiskLow'));
  assert.ok((await problemsOf(b)).includes('UploadsRefused'));
  await waitFor('the throttling of calls', () =>
    flood().then(
      () => false,
      ({ name }: Error) => name === 'ThrottlingException',
    ),
  );
  await reloadB('store-size: 1024GiB');
});

test('the ledger equals a recount after the restore and the commits of both nodes', async () => {
  await Promise.all([a, b, a, b].map((node) => kms(node).createKey({})));
  assert.deepEqual(await callOperator(a.data, 'RecountStorage', {}), { Corrected: 0 });
});

test('a setting waits for the custodians on every node, and their approval holds on all', async () => {
  await establishCustodians(a.data);
  await assert.rejects(reloadB('web-identity-issuers: https://issuer.example.com'), /custodians' approval/);
  assert.ok((await problemsOf(a)).includes('SettingsNotApproved'));
  const withdrawn = await approvedRequest(b.data, 'ApproveSettings', {});
  for (const name of ['other', 'issuer'])
    await assert.rejects(
      reloadB(`web-identity-issuers: https://${name}.example.com`),
      /custodians' approval/,
    );
  await assert.rejects(runFile(b.data, withdrawn), /Make a new request/);
  await runApproved(b.data, 'ApproveSettings', {});
  assert.ok(!(await problemsOf(a)).includes('SettingsNotApproved'));
});

test('changed slots take effect only on a node that starts with the new file', async () => {
  const before = readFileSync(path('seal'));
  const { CiphertextBlob } = await kms(a).encrypt({
    KeyId: (await kms(a).listKeys({})).Keys?.[0]?.KeyId,
    Plaintext: Buffer.from('kept'),
  });
  const slotsOf = async ({ data }: TestServer) =>
    (await callOperator(data, 'DescribeSeal', {})).Slots.map(({ Id }) => Id).sort();
  const restartWithNext = async (node: TestServer, seal: string) => {
    copyFileSync(path('next-seal'), path(seal));
    await node.stop();
    return start('b', ...common, '--config', path('b.yaml'), '--seal', path(seal));
  };
  await runApproved(b.data, 'AddSealSlot', { Kind: 'command' });
  const withBoth = await restartWithNext(b, 'seal-both');
  assert.deepEqual(await slotsOf(withBoth), ['command', 'file']);
  await runApproved(withBoth.data, 'RemoveSealSlot', { Id: 'file' });
  const withCommand = await restartWithNext(withBoth, 'seal-command');
  assert.deepEqual([await slotsOf(a), await slotsOf(withCommand)], [['file'], ['command']]);
  assert.deepEqual(readFileSync(path('seal')), before);
  for (const node of [a, withCommand]) await kms(node).decrypt({ CiphertextBlob });
});
