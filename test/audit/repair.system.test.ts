/** docs/operate/damaged-journal.md */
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
import { registerAudit } from '../../src/cli/audit.ts';
import { callOperator } from '../../src/cli/operator-client.ts';
import { segmentsAmong } from '../../src/convert/segments/segment-file.ts';
import { createSealFile } from '../../src/engine/seal/file.ts';
import { configSection, credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { parseBody, parseEnvelope } from '../../src/platform/audit/entry.ts';
import { readJournalFiles } from '../../src/platform/audit/journal/read-files.ts';
import { inThisProcess, lockholm, type Outcome } from '../support/command-line.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { createRootKey } from '../support/nodes.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess, type TestServer } from '../support/server.ts';

await requirePrograms('bash');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-repair-'));
const path = (name: string): string => join(folder, name);
const [data, repository] = [path('data'), path('repository')];
const [log, bodies] = [path('data/journal/000000000000.log'), path('data/journal/000000000000.bodies')];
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
const entriesOf = (name: string) => Array.fromAsync(readJournalFiles(path(`${name}/journal`)));

/** Overwrites the start of a record, with its length. */
function damage(file: string, content: Uint8Array, head: number): void {
  const bytes = readFileSync(file);
  const at = bytes.indexOf(content);
  writeFileSync(file, bytes.fill(0xff, at - head, at + 20));
}

test('a repair loses only the damaged entries and hides none, and the server, its tenants and its backup continue', async () => {
  await output(0, lockholm(['backup', 'init', repository]));
  server = await start('--backup', repository);
  writeFileSync(path('credentials'), credentialsSection('tenant', await createRootKey(data)));
  await verifyAsTenant(0);
  await server.stop();

  // The repository has only the beginning of the segment.
  server = await start('--journal-segment-size', '64KiB');
  while (segmentsAmong(readdirSync(path('data/journal'))).length < 2)
    await callOperator(data, 'CreateAccount', {});
  const before = await entriesOf('data');
  const named = (name: string) =>
    before.find((each) => parseEnvelope(each).name === name) ?? assert.fail(name);
  const withoutEnvelope = named('CreateAccount');
  const withoutBody = ['DomainStateChanged', 'GetCheckpoint', 'AccountDigest'].map(named);
  await callOperator(data, 'CreateCheckpoint', {});
  damage(log, withoutEnvelope.envelope, 41);
  for (const { body } of withoutBody) damage(bodies, body, 8);
  const snapshot = lockholm(['backup', 'create', path('failed'), '--data', data]);
  assert.match(await output(1, snapshot), /backup restore.*audit repair/s);
  assert.match(await audit(1, 'repair', '--yes'), /uses the data folder/);
  await server.stop();
  const original = readFileSync(log).fill(0, 0, 100);
  writeFileSync(log, original);
  assert.match(await audit(2, 'repair', log), /entries 0 are damaged/);
  assert.match(await audit(1, 'repair', '--yes', 'another.log'), /No damage was found/);
  const beyondTree = ['000001000000.log', '000002000000.log'].map((name) => path(`data/journal/${name}`));
  for (const file of beyondTree) writeFileSync(file, '');
  assert.match(await audit(1, 'repair', '--yes'), /does not cover/);
  for (const file of beyondTree) rmSync(file);

  // An unreadable file does not count as lost.
  renameSync(bodies, path('bodies'));
  symlinkSync(bodies, bodies);
  assert.match(await audit(1, 'repair', '--yes'), /symbolic links/);
  renameSync(path('bodies'), bodies);
  // This run rewrites the segment, but cannot journal that.
  const node = readFileSync(path('data/node'));
  writeFileSync(path('data/node'), 'another');
  assert.match(await audit(1, 'repair', '--yes'), /belongs to node/);
  writeFileSync(path('data/node'), node);

  const script = [lockholmFunction, ...shellBlocks('docs/operate/damaged-journal.md')].join('\n');
  const env = { PATH: process.env.PATH ?? '', LOCKHOLM_DATA: data };
  const { stdout, stderr } = await runShell(script, { cwd: folder, env });
  assert.match(stdout, /Lost entries: 4\./, stderr);
  const [, originals] = /files are in (\S+)\. /.exec(stdout) ?? [];
  assert.deepEqual(readFileSync(`${originals}/000000000000.log`), original);
  const repaired = await entriesOf('data');
  const lost = [withoutEnvelope, ...withoutBody];
  assert.deepEqual(
    repaired.slice(0, before.length).filter((each) => parseEnvelope(each).name !== 'EntryLost'),
    before.filter((each) => !lost.includes(each)),
  );
  for (const { index, envelope } of withoutBody)
    assert.equal(
      parseBody(repaired[index] ?? assert.fail())?.additionalEventData?.envelope,
      String(envelope),
    );
  assert.equal(parseEnvelope(repaired.at(-1) ?? assert.fail()).name, 'JournalRepaired');

  server = await start('--backup', repository);
  assert.match(await verify(3), /entry \d+ is not the one that the checkpoint covers/);
  await verifyAsTenant(3, '--accept-loss');
  await callOperator(data, 'BeginNewLog', {});
  await callOperator(data, 'CreateCheckpoint', {});
  assert.match(await verify(0), /4 entries that were lost/);
  await audit(3, 'verify', '--all', '--state', path('saved'));
  assert.match(await verifyAsTenant(3), /began the new log/);
  await verifyAsTenant(0, '--accept-loss');
  await server.stop();

  await output(0, lockholm(['backup', 'restore', repository, '--data', path('restored')]));
  assert.deepEqual((await entriesOf('restored')).slice(0, repaired.length), repaired);
});
