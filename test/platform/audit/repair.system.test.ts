/** docs/operations/recovery.md, "Repair a damaged audit log" */

import assert from 'node:assert/strict';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseEnvelope } from '../../../src/audit-verifier/log/entry.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { registerAudit } from '../../../src/cli/commands/audit/index.ts';
import { readJournal } from '../../../src/cli/commands/audit/journal.ts';
import { createSealFile } from '../../../src/keys/seal/file/file.ts';
import { configSection, credentialsSection } from '../../../src/operator/accounts/aws-files.ts';
import { findFrames } from '../../../src/platform/audit/journal/local/frames.ts';
import { type BlockMeta, endOf, segmentsIn } from '../../../src/platform/audit/journal/local/segments.ts';
import { inThisProcess, lockholm, type Outcome } from '../../support/command-line.ts';
import { blockWith, lockholmFunction, runShell } from '../../support/documents.ts';
import { createRootKey } from '../../support/nodes.ts';
import { requirePrograms } from '../../support/programs.ts';
import { allowOnDemandBackups, startProcess, type TestServer } from '../../support/server.ts';

allowOnDemandBackups();

await requirePrograms('bash');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-repair-'));
const path = (name: string): string => join(folder, name);
const data = path('data');
const repository = path('repository');
const blocks = path('data/journal/000000000000.blocks');
createSealFile(path('seal'));
let server: TestServer;
after(async () => {
  await server.stop();
  rmSync(folder, { recursive: true });
});

const start = (...args: readonly string[]) => startProcess({ data, args: ['--seal', path('seal'), ...args] });
async function output(code: number, running: Promise<Outcome>): Promise<string> {
  const result = await running;
  assert.equal(result.code, code, result.stderr);
  return result.stdout + result.stderr;
}
const audit = (code: number, ...args: readonly string[]) =>
  output(code, inThisProcess(registerAudit, ['audit', ...args, '--data', data], {}));
const verify = (code: number) => audit(code, 'verify', '--state', path('saved'));
function verifyAsTenant(code: number, ...flags: readonly string[]) {
  const env = { AWS_CONFIG_FILE: path('config'), AWS_SHARED_CREDENTIALS_FILE: path('credentials') };
  writeFileSync(env.AWS_CONFIG_FILE, configSection('tenant', server.endpoint, 'us-east-1'));
  const args = ['audit', 'verify', '--profile', 'tenant', '--state', path('tenant'), ...flags];
  return output(code, inThisProcess(registerAudit, args, { env }));
}
const entriesOf = (name: string) => Array.fromAsync(readJournal(path(name)));

/** Damages the data of the block that has an entry, and returns the indexes of that block. */
function damage(index: number): readonly number[] {
  const bytes = readFileSync(blocks);
  const { meta, data: block } =
    findFrames<BlockMeta>(bytes).find((frame) => endOf(frame.meta) > index) ?? assert.fail();
  block.fill(0xff, 20, 40);
  writeFileSync(blocks, bytes);
  return Array.from({ length: endOf(meta) - meta.first }, (_, i) => meta.first + i);
}

async function runRepair() {
  const script = [lockholmFunction, blockWith('docs/operations/recovery.md', 'audit repair')].join('\n');
  return runShell(script, { cwd: folder, env: { PATH: process.env.PATH ?? '', LOCKHOLM_DATA: data } });
}

test('a repair loses only the damaged entries and hides none, and the server, its tenants and its backup continue', async () => {
  await output(0, lockholm(['backup', 'init', repository]));
  server = await start('--backup', repository);
  writeFileSync(path('credentials'), credentialsSection('tenant', await createRootKey(data)));
  await verifyAsTenant(0);
  await server.stop();

  // The last segment has no index, and its entries cannot be replaced.
  const whole = readFileSync(blocks);
  damage(0);
  assert.match(await audit(1, 'repair', '--yes'), /last segment cannot be replaced/);
  server = await startProcess({
    data,
    args: ['--seal', path('seal'), '--backup', repository],
    refusesRows: true,
  });
  await output(0, lockholm(['admin', 'scrub', '--data', data]));
  await server.stop();
  assert.deepEqual(readFileSync(blocks), whole);

  // The repository has only the beginning of the segment.
  server = await start('--journal-segment-size', '64KiB');
  while (segmentsIn(readdirSync(path('data/journal'))).length < 2)
    await callOperator(data, 'CreateAccount', {});
  await callOperator(data, 'CreateCheckpoint', {});
  assert.match(await audit(1, 'repair', '--yes'), /uses the data folder/);
  const before = await entriesOf('data');
  const named = (name: string) =>
    before.find((each) => parseEnvelope(each).name === name) ?? assert.fail(name);
  const lost = damage(named('AccountDigest').index);
  const snapshot = lockholm(['backup', 'create', path('failed'), '--data', data]);
  assert.match(await output(1, snapshot), /000000000000.blocks.*admin scrub/s);
  await server.stop();
  // The index still describes the first block.
  const original = readFileSync(blocks).fill(0, 0, 100);
  writeFileSync(blocks, original);
  assert.match(await audit(2, 'repair', blocks), new RegExp(`entry 0 has ${lost.length} damaged entries`));
  assert.match(await audit(1, 'repair', '--yes', 'another.blocks'), /No damage was found/);

  // An unreadable file does not count as lost.
  renameSync(blocks, path('blocks'));
  symlinkSync(blocks, blocks);
  assert.match(await audit(1, 'repair', '--yes'), /symbolic links/);
  renameSync(path('blocks'), blocks);

  const { stdout, stderr } = await runRepair();
  assert.match(stdout, new RegExp(`Lost entries: ${lost.length}\\.`), stderr);
  const [, originals] = /files are in (\S+)\. /.exec(stdout) ?? [];
  assert.deepEqual(readFileSync(`${originals}/000000000000.blocks`), original);
  const repaired = await entriesOf('data');
  assert.deepEqual(
    repaired.slice(0, before.length).filter((each) => parseEnvelope(each).name !== 'EntryLost'),
    before.filter(({ index }) => !lost.includes(index)),
  );

  server = await start('--backup', repository);
  assert.match(await verify(3), /entry \d+ is not the one that the checkpoint covers/);
  await verifyAsTenant(3, '--accept-loss');
  await callOperator(data, 'BeginNewLog', {});
  await callOperator(data, 'CreateCheckpoint', {});
  assert.match(await verify(0), new RegExp(`${lost.length} (entry that was|entries that were) lost`));
  await audit(3, 'verify', '--all', '--state', path('saved'));
  assert.match(await verifyAsTenant(3), /began the new log/);
  await verifyAsTenant(0, '--accept-loss');
  await server.stop();

  await output(
    0,
    lockholm(['backup', 'restore', repository, '--seal', path('seal'), '--data', path('restored')]),
  );
  const kept = (entries: typeof before) =>
    entries.filter(({ index }) => index < repaired.length && !lost.includes(index));
  assert.deepEqual(kept(await entriesOf('restored')), kept(repaired));
});
