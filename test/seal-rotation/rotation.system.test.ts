/** `seal rotate` on a server with backups, an auto-unlock HSM and custodians. The tests run in order. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type DomainState, openDomainState } from '../../src/keys/engine/domain-state.ts';
import { domainKeyOf } from '../../src/keys/engine/protocol/token-header.ts';
import { rowIsAuthentic } from '../../src/keys/engine/rows.ts';
import { createSealFile, loadSeal, openByFile } from '../../src/keys/seal/file/file.ts';
import { recordSealUser, usersNotePath } from '../../src/keys/seal/owner.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import { decodeState } from '../../src/seal-rotation/domain-keys/state-row.ts';
import { startSite } from '../backup/site.ts';
import { credentialsIn, succeeded } from '../support/any-service.ts';
import { HsmUser, ZONES } from '../support/cloudhsm.ts';
import { lockholm } from '../support/command-line.ts';
import { approvedRequest, establishCustodians, runFile } from '../support/custodians.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { rounds } from '../support/random.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { awaitRotation, sealWhen } from './commands.ts';

allowOnDemandBackups();

const site = await startSite();
after(() => site[Symbol.asyncDispose]());
const { path, kms, s3 } = site;
const data = path('data');

async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm([...args, '--data', data]);
  assert.equal(code, 0, stderr);
  return stdout;
}

function withDatabase<T>(use: (db: DatabaseSync) => T): T {
  using db = new DatabaseSync(path('data/lockholm.db'), { timeout: 10_000 });
  return use(db);
}
const allRows = () =>
  withDatabase((db) =>
    db.prepare('SELECT tbl AS "table", id, version, content, mac FROM row').all(),
  ) as unknown as Row[];

function stateUnder(seal: string): DomainState | undefined {
  const { blob } = decodeState(allRows().find(({ table }) => table === 'domain') ?? assert.fail());
  return openDomainState(openByFile(loadSeal(seal).seal).root, blob);
}
const rowsUnder = ({ rowKey }: DomainState) =>
  allRows().filter((row) => rowIsAuthentic(rowKey, row, row.mac));

const ciphertexts: string[] = [];
async function encryptUnder(KeyId: string): Promise<void> {
  ciphertexts.push((await kms('Encrypt', { KeyId, Plaintext: 'a2VwdA==' })).CiphertextBlob);
}
const connected = () =>
  waitFor(
    'the key store to connect',
    async () => (await kms('DescribeCustomKeyStores')).CustomKeyStores[0].ConnectionState === 'CONNECTED',
  );
async function nothingIsLost(): Promise<void> {
  await site.use('data');
  await site.operator('CreateCheckpoint');
  await connected();
  for (const CiphertextBlob of ciphertexts) {
    await waitFor(
      'the key store to answer',
      async () => !/CloudHsm|Unavailable/.test((await site.call('kms:Decrypt', { CiphertextBlob })).text),
    );
    assert.equal((await kms('Decrypt', { CiphertextBlob })).Plaintext, 'a2VwdA==');
  }
  assert.equal(succeeded(await s3('GET', '/files/before')), 'kept');
}

const user = new HsmUser(site.server());
const { id: cluster, hsm } = await user.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
await user.hsmReaches(cluster, await user.createHsm(cluster, ZONES[1]), 'ACTIVE');
await (await user.login(cluster, hsm)).call('createUser', {
  user: 'kmsuser',
  role: 1,
  password: 'kms-password',
});
user.close();
const { CustomKeyStoreId } = await kms('CreateCustomKeyStore', {
  CustomKeyStoreName: 'store',
  CloudHsmClusterId: cluster,
  TrustAnchorCertificate: user.ca.certificate,
  KeyStorePassword: 'kms-password',
});
await kms('ConnectCustomKeyStore', { CustomKeyStoreId });
await connected();
for (const input of [{}, { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId }])
  await encryptUnder((await kms('CreateKey', input)).KeyMetadata.KeyId);
succeeded(await s3('PUT', '/files/before', { body: 'kept' }));
await site.operator('CreateCheckpoint');
const before = await site.saved();
await site.use('data');

test('an old copy opens nothing that is created after a rotation, and forges no row or session', async () => {
  const old = stateUnder(path('seal')) ?? assert.fail();
  const oldSeal = readFileSync(path('seal'));
  const credentials = credentialsIn(succeeded(await site.call('sts:GetSessionToken', {})));
  assert.ok(rowsUnder(old).some(({ table }) => table === 'derived'));
  // This table is in no backup. In any other, a wrong MAC would stop the rotation before it begins.
  withDatabase((db) =>
    db.exec(
      `INSERT INTO row (tbl, id, version, content, mac) VALUES ('content-claim', 'forged', 1, x'7b7d', zeroblob(33))`,
    ),
  );

  assert.equal((await lockholm(['seal', 'rotate', '--data', data])).code, 2);
  assert.match(
    await run('seal', 'rotate', '--yes'),
    /generation 2.*access keys.*lockholm seal rotate --stolen/s,
  );
  assert.deepEqual(readFileSync(path('seal.generation-1')), oldSeal);
  assert.equal(stateUnder(path('seal.generation-1')), undefined);
  assert.equal(openByFile(loadSeal(path('seal')).seal).former, undefined);
  const now = stateUnder(path('seal')) ?? assert.fail();
  assert.equal(now.formerRowKey, undefined);
  assert.deepEqual(rowsUnder(old), []);
  const refused = allRows().filter((row) => !rowIsAuthentic(now.rowKey, row, row.mac));
  // The pages of snapshots are authenticated by their hashes.
  const withMacs = refused.filter(({ table, id }) => table !== 'derived' || id.endsWith('/root'));
  assert.deepEqual(withMacs.map(({ id }) => id).sort(), ['forged', 'state']);
  withDatabase((db) => db.exec(`DELETE FROM row WHERE id = 'forged'`));

  await nothingIsLost();
  assert.notEqual((await site.call('kms:ListKeys', {}, { credentials })).status, 200);
  const { KeyId } = (await kms('CreateKey')).KeyMetadata;
  await encryptUnder(KeyId);
  const tokens = allRows().flatMap(({ id, content }) =>
    id.includes(KeyId) ? (JSON.parse(Buffer.from(content).toString()).token ?? []) : [],
  );
  assert.deepEqual(
    tokens.map((token) => old.keys.has(domainKeyOf(Buffer.from(token, 'base64')))),
    [false],
  );
});

test('the repository continues, and each recovery point opens with the seal of its time', async () => {
  await site.saved();
  assert.equal((await site.status()).Problem, undefined);
  // The snapshot of the new seal writes the log again, under its own key.
  const keysOfFirstFile = readdirSync(path('repo/files'), { recursive: true, encoding: 'utf8' }).flatMap(
    (name) => /journal\+0{12}-\d+-\w{64}-(\w{12})/.exec(name)?.[1] ?? [],
  );
  assert.equal(new Set(keysOfFirstFile).size, 2);
  assert.equal(keysOfFirstFile.length, 2);
  for (const [name, at, seal, other] of [
    ['earlier', before, 'seal.generation-1', 'seal'],
    ['later', undefined, 'seal', 'seal.generation-1'],
  ] as const) {
    const when = at === undefined ? [] : ['--at', new Date(at).toISOString()];
    const restore = (file: string) =>
      lockholm(['backup', 'restore', path('repo'), '--data', path(name), '--seal', path(file), ...when]);
    assert.ok((await restore(other)).stderr.includes(`. ${path(seal)} does: name it with --seal`));
    assert.ok(!existsSync(path(name)));
    assert.equal((await restore(seal)).code, 0);
    const start = (file: string) => site.start(name, 'repo', { args: ['--seal', path(file)] });
    await assert.rejects(start(other), /not the one that this database was made with/);
    await (await start(seal)).stop();
  }
  // This seal is of the right generation, and has no file slot.
  const program = ['--seal-command', `echo ${'ab'.repeat(32)}`];
  assert.equal((await lockholm(['seal', 'create', path('by-program'), ...program])).code, 0);
  const from = [path('repo'), '--at', new Date(before).toISOString(), '--seal', path('by-program')];
  const refused = await lockholm(['backup', 'restore', ...from, '--data', path('typo'), ...program]);
  assert.match(refused.stderr, /cannot decrypt the recovery point/);
  assert.equal((await lockholm(['backup', 'verify', path('repo')])).code, 0);
  await site.operator('PruneBackup');
  await assert.rejects(site.restore('pruned', before), /no recovery point/);
});

test('a restore refuses the seal of another server, and a new server refuses the seal of this one', async () => {
  createSealFile(path('foreign'));
  const restore = ['backup', 'restore', path('repo'), '--data', path('typo'), '--seal', path('foreign')];
  assert.match(
    (await lockholm(restore)).stderr,
    /cannot decrypt the recovery point .* generation 2 of the seal/,
  );
  await site.use('data', 'repo', { keepsSealNote: true });
  const serve = ['serve', '--data', path('typo'), '--listen', '127.0.0.1:0', '--seal'];
  copyFileSync(path('seal'), path('later/seal'));
  for (const seal of ['seal', 'later/seal']) {
    const { code, stderr } = await lockholm([...serve, path(seal)]);
    assert.equal(code, 1);
    assert.match(stderr, /has no data, but the seal .* belongs to a server/);
  }
  assert.ok(!existsSync(path('typo')));
});

test('an on-demand backup takes no name of the seal or of the repository', async () => {
  await assert.rejects(site.operator('CreateBackup', { Path: path('seal.generation-2') }), /beside the seal/);
  await assert.rejects(site.operator('CreateBackup', { Path: path('repo/next') }), /is in the backup/);
});

test('a rotation is refused while another data folder needs the same file', async () => {
  recordSealUser(path('seal'), path('later'));
  await assert.rejects(site.operator('RotateSeal'), /later uses the same seal/);
  rmSync(usersNotePath(path('seal')));
});

test('kills during rotations lose nothing', async () => {
  await site.server().stop();
  const serve = [
    'serve',
    '--data',
    data,
    '--seal',
    path('seal'),
    '--backup',
    path('repo'),
    '--listen',
    '127.0.0.1:0',
  ];
  const isRotating = () => openByFile(loadSeal(path('seal')).seal).former !== undefined;
  for (let kills = 0, round = 0; kills < rounds(6); round++) {
    const server = spawn(process.execPath, [lockholmMain, ...serve], {
      env: programEnvironment,
      detached: true,
    });
    const exited = once(server, 'exit');
    let log = '';
    const logged = Promise.withResolvers<void>();
    server.stderr.on('data', (chunk) => {
      log += chunk;
      if (log.includes('the seal is being rotated')) logged.resolve();
    });
    const failed = exited.then(() => assert.fail(log));
    try {
      if (!isRotating()) {
        await Promise.race([sealWhen(data, () => true), failed]);
        await site.operator('RotateSeal');
      }
      // The first kill hits the restart that begins the rotation; the others are spread over its steps.
      if (round > 0) await Promise.race([logged.promise.then(() => delay((round * 13) % 60)), failed]);
    } finally {
      // A server that outlived a failure would keep the whole run from ending.
      failed.catch(() => undefined);
      if (server.exitCode === null) process.kill(-(server.pid ?? 0), 'SIGKILL');
    }
    await exited;
    if (isRotating()) kills++;
  }
  await nothingIsLost();
  const { Problems, SealState } = await site.operator<Status>('GetStatus');
  assert.equal(SealState.Rotating, false);
  assert.deepEqual(
    Problems.filter(({ Level }) => Level !== 'warning'),
    [],
  );
});

test('with custodians every change needs approval, and the report follows the rotation', async () => {
  await establishCustodians(data);
  assert.match(await run('custody', 'report', '--json'), /a way around them until `lockholm seal rotate`/);
  for (const [name, input] of Object.entries({
    RotateSeal: {},
    AddSealSlot: { Kind: 'file' },
    RemoveSealSlot: { Id: 'file' },
  }))
    await assert.rejects(site.operator(name, input), { code: 'ApprovalRequiredException' });
  const request = await approvedRequest(data, 'RotateSeal', {});
  const rotated = await lockholm(['custodians', 'run', '-', '--data', data], {
    input: JSON.stringify(request),
  });
  assert.match(rotated.stdout, /cannot decrypt secrets that are created from now on/, rotated.stderr);
  await assert.rejects(runFile(data, request), /was run already/);
  await assert.rejects(site.operator('RotateSeal'), { code: 'ApprovalRequiredException' });
  const report = await run('custody', 'report', '--json');
  assert.match(report, /With a seal from before its rotation, a backup from before the custodians/);
  assert.match(report, /cannot decrypt any later secret.*access keys/);
});

test('the authority of --tls auto is restored after a rotation', async () => {
  await using own = await startSite();
  await own.use('data', 'repo', { args: ['--tls', 'auto'] });
  await own.operator('RotateSeal');
  await awaitRotation(own.path('data'), 2);
  await own.operator('PruneBackup');
  await own.server().stop();
  copyFileSync(own.path('data/tls/ca.pem'), own.path('ca.pem'));
  rmSync(own.path('data'), { recursive: true });
  await own.restore('data');
  await own.use('data', 'repo', { args: ['--tls', 'auto'] });
  assert.deepEqual(readFileSync(own.path('data/tls/ca.pem')), readFileSync(own.path('ca.pem')));
});
