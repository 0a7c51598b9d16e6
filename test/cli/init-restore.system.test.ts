/**
 * Bad input and interruptions of `lockholm init --restore`.
 * test/system/platforms/lost-machines.platform.test.ts loses real machines.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { lockholm } from '../support/command-line.ts';
import { person, signedBy } from '../support/custodians.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { reservePorts } from '../support/free-address.ts';
import { CLUSTER_ISSUER, newClusterKey } from '../support/oidc-issuer.ts';
import { certificateFor } from '../support/xks-proxy.ts';

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-restore-')));
const at = (path: string): string => join(cwd, path);
const port = await reservePorts();
const people = ['ana', 'ben', 'cho'];
const env = { HOME: at('home'), AWS_SHARED_CREDENTIALS_FILE: at('safe/credentials') };
const clusterKeys = JSON.stringify({ keys: [(await newClusterKey()).jwk] });
let server: ChildProcess | undefined;

async function run(line: string, code = 0): Promise<string> {
  const { code: exited, stdout, stderr } = await lockholm(line.split(' '), { cwd, env });
  assert.equal(exited, code, `${line}\n${stdout}${stderr}`);
  return stdout + stderr;
}

async function start(): Promise<void> {
  const config = at('server/lockholm.yaml');
  server = spawn(process.execPath, [lockholmMain, 'serve', '--config', config], {
    env: programEnvironment,
    stdio: 'ignore',
  });
  await run(`admin wait --config ${config}`);
}

async function stop(): Promise<void> {
  if (server?.kill()) await once(server, 'close');
}

function sign(path: string, ...names: readonly string[]): void {
  writeFileSync(path, JSON.stringify(signedBy(JSON.parse(readFileSync(path, 'utf8')), ...names)));
}

before(async () => {
  for (const name of people) writeFileSync(at(`${name}.pub`), person(name).sshKey);
  writeFileSync(at('roots.pem'), certificateFor('ca.example.com').cert);
  writeFileSync(at('cluster.json'), clusterKeys);
  const issuers = JSON.stringify([
    { issuer: CLUSTER_ISSUER, file: at('cluster.json'), accounts: ['000000000000'] },
  ]);
  await run(
    `init --web-identity-keys ${issuers} --folder server --backup backup --recovery-folder safe --allow-single-disk yes --jurisdiction DE --provider nobody --public-url https://127.0.0.1:${port} ` +
      '--admin-listen 127.0.0.1:0 --console-listen off --custodians ana.pub,ben.pub,cho.pub --backup-ca roots.pem',
  );
  await start();
  sign(at('server/custodians.json'), ...people);
  await run('custodians run server/custodians.json');
  await run('key create papers');
  await stop();
  for (const lost of ['server', 'home', 'roots.pem', 'cluster.json']) rmSync(at(lost), { recursive: true });
});
after(async () => {
  await stop();
  rmSync(cwd, { recursive: true, force: true });
});

test('bad input gives one sentence, and changes nothing', async () => {
  for (const name of ['stranger', 'incomplete', 'garbled']) cpSync(at('safe'), at(name), { recursive: true });
  rmSync(at('stranger/seal'));
  createSealFile(at('stranger/seal'));
  rmSync(at('incomplete/backup-ca'));
  writeFileSync(at('garbled/seal'), 'not a seal');
  cpSync(at('backup'), at('damaged'), { recursive: true });
  const newest = readdirSync(at('damaged/points')).sort().at(-1);
  writeFileSync(at(`damaged/points/${newest}`), 'damaged');
  cpSync(at('backup'), at('run'), { recursive: true });
  writeFileSync(at('run/off-site'), '');
  const files = readdirSync(cwd, { recursive: true });
  for (const [flags, code, message] of [
    ['nowhere', 2, /has no lockholm.yaml/],
    ['stranger', 1, /stranger\/seal cannot decrypt the recovery point.* Nothing was restored/],
    ['garbled', 1, /garbled\/seal/],
    ['incomplete', 2, /name \S+roots.pem, but neither it nor \S+backup-ca exists/],
    ['safe --backup unmounted', 2, /has no backup: mount its disk.* --from/],
    ['safe --backup damaged', 1, /is damaged.* choose an earlier recovery point with --at \d/],
    ['safe --backup run', 2, /name it with --from/],
    ['safe --from run', 2, /needs a new repository/],
    ['safe --custodians ana.pub,ben.pub,cho.pub', 2, /takes only settings/],
  ] as const) {
    const output = await run(`init --folder server --restore ${flags}`, code);
    assert.match(output, message);
    assert.equal(output.trim().split('\n').length, 1, output);
    assert.deepEqual(readdirSync(cwd, { recursive: true }), files);
  }
});

test('an interrupted restore and an interrupted promotion both complete when they are run again', async () => {
  // A killed run leaves this folder, and the file makes the step before the last fail.
  mkdirSync(at('server/.data.restoring'), { recursive: true });
  writeFileSync(at('home'), '');
  assert.match(
    await run('init --folder server --restore safe', 1),
    /Restored the state.*repeat the command/s,
  );
  assert.equal(existsSync(at('server/lockholm.service')), false);
  rmSync(at('home'));
  const printed = await run('init --folder server --restore safe');
  assert.ok(existsSync(at('roots.pem')));
  assert.equal(readFileSync(at('cluster.json'), 'utf8'), clusterKeys);
  await start();
  await run('admin wait');

  assert.match(printed, /^ {2}lockholm recover$/m);
  const request = at('up-to-date.json');
  await run(`backup promote --up-to-date --request ${request} --by ana --reason restore`);
  sign(request, 'ana', 'ben');
  // The repository can be read, but not written.
  renameSync(at('backup/partial'), at('partial'));
  writeFileSync(at('backup/partial'), '');
  assert.match(await run(`custodians run ${request}`, 1), /run this command again/);
  rmSync(at('backup/partial'));
  assert.match(await run(`custodians run ${request}`), /All accounts are resumed/);
  assert.match(await run('key list'), /alias\/papers|papers/);
});

test("doctor finds a damaged file of an issuer's keys, and that its copy differs", async (t) => {
  writeFileSync(at('cluster.json'), '{}');
  t.after(() => writeFileSync(at('cluster.json'), clusterKeys));
  const findings = await run('doctor', 1);
  assert.match(findings, /cluster\.json\s+cannot\s+be\s+used/);
  assert.match(findings, /safe\/web-identity-keys-kubernetes\.default\.svc-0{12}\s+differs/);
});

test('data that has survived is never replaced', async () => {
  assert.match(await run('init --folder server --restore safe'), /still has its data/);
  assert.match(await run('init --folder server --restore safe --at 2020-01-01T00:00:00Z', 2), /has data/);
  assert.match(await run('init --folder server --restore safe --from run', 2), /has data/);
});

test('with --at, the printed commands go back in time, and continue the repository', async () => {
  const time = new Date().toISOString();
  await run('key create later');
  await stop();
  // The home folder keeps its link to the lost settings.
  rmSync(at('server'), { recursive: true });
  const printed = await run(`init --folder server --restore safe --at ${time}`);
  assert.match(await run(`init --folder server --restore safe --at ${time}`), /An earlier run has restored/);
  await start();

  assert.match(printed, /^ {2}lockholm recover$/m);
  const [, promote = '', request = ''] =
    /lockholm (recover .* --request (\S+)) --by NAME /.exec(await run('recover --yes', 1)) ?? [];
  await run(`${promote} --by ana --reason restore`, 3);
  sign(at(request), 'ana', 'ben');
  const [, resume = '', file = ''] =
    /lockholm (account resume .* --request (\S+)) --by NAME --reason /.exec(
      await run(`custodians run ${request}`),
    ) ?? [];
  await run(`${resume} --by ana --reason restore`);
  sign(at(file), 'ana', 'ben');
  await run(`custodians run ${file}`);
  const keys = await run('key list');
  assert.match(keys, /papers/);
  assert.doesNotMatch(keys, /later/);
  assert.match(await run('backup list'), new RegExp(` abandoned .* ${at('backup')}\n`));
});

test('with --stolen, the restore stops for each approval of the custodians, and creates no access key', async () => {
  await stop();
  rmSync(at('server'), { recursive: true });
  cpSync(at('safe'), at('vault'), { recursive: true });
  let printed = await run('init --folder server --restore vault --from run --backup third --stolen --yes', 3);
  await start();
  for (const [action, code] of [
    ['recover', 3],
    ['seal rotate --stolen', 0],
  ] as const) {
    const [, command = '', request = ''] =
      /^ {2}lockholm (.* --request (\S+)) --by NAME /m.exec(printed) ?? assert.fail(printed);
    assert.ok(command.startsWith(action), printed);
    rmSync(at(request), { force: true });
    await run(`${command} --by ana --reason compromise`, code);
    sign(at(request), 'ana', 'ben');
    const approved = await run(`custodians run ${request}`, code);
    const [, next] = /\n {2}lockholm (init --restore .*)\n/.exec(approved) ?? [];
    assert.doesNotMatch(approved, /create-access-key/);
    assert.ok(next, approved);
    // `recover` continues the restore as well as the printed command does.
    printed = await run(action === 'recover' ? 'recover --yes' : next, code);
  }
  assert.match(printed, /passed a restore drill.*create-access-key .* 0{12} --request/s);
  assert.deepEqual(readFileSync(at('vault/seal')), readFileSync(at('server/seal/seal')));
  assert.doesNotMatch(readFileSync(at('vault/credentials'), 'utf8'), /aws_access_key_id/);
});

test('a restore reports expired certificates and exits with 3, until they are replaced', async () => {
  await stop();
  rmSync(at('server'), { recursive: true });
  const { cert, key } = certificateFor('127.0.0.1', -1);
  const copies = { 'tls-cert': cert, 'tls-key': key, 'backup-ca': cert };
  for (const [name, text] of Object.entries(copies)) writeFileSync(at(`safe/${name}`), text);
  rmSync(at('roots.pem'));
  const restore = `init --folder server --restore safe --backup backup --tls off --tls-cert ${at('cert.pem')} --tls-key ${at('key.pem')}`;
  assert.match(await run(`${restore} --dry-run`, 3), /cert\.pem.* expired/);
  const printed = await run(restore, 3);
  assert.match(printed, /Restored the state/);
  assert.match(printed, /cert\.pem.* expired/);
  assert.match(printed, /roots\.pem.* expired/);
  assert.match(await run('serve --check --config server/lockholm.yaml', 2), /expired/);

  const renewed = certificateFor('127.0.0.1');
  for (const name of ['cert.pem', 'roots.pem']) writeFileSync(at(name), renewed.cert);
  writeFileSync(at('key.pem'), renewed.key);
  await run('serve --check --config server/lockholm.yaml');
  assert.doesNotMatch(await run(restore), /expired/);
});
