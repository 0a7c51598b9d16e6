/** Backup and restore as an operator does them: commands, a real server, AWS's SDK. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFile, copyFile, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateKeyCommand,
  DecryptCommand,
  DescribeKeyCommand,
  DisableKeyCommand,
  EncryptCommand,
  KMSClient,
} from '@aws-sdk/client-kms';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { allowOnDemandBackups, startServer, type TestServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

allowOnDemandBackups();

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let server: TestServer;
before(async () => {
  folder = await temporaryFolder();
  server = await startServer({ data: path('data'), args: ['--on-demand-backups', folder.path] });
});
after(async () => {
  await server.stop();
  await folder.remove();
});
const path = (name: string): string => join(folder.path, name);

async function client(credentialsFile: string): Promise<KMSClient> {
  const text = await readFile(credentialsFile, 'utf8');
  const value = (name: string): string => new RegExp(`^${name} = (.*)$`, 'm').exec(text)?.[1] ?? '';
  return new KMSClient({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: {
      accessKeyId: value('aws_access_key_id'),
      secretAccessKey: value('aws_secret_access_key'),
    },
  });
}

async function succeeds(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm(args);
  assert.equal(code, 0, stderr);
  return stdout;
}

test('an on-demand backup is written only below the folder that the settings name', async (t) => {
  const outside = await temporaryFolder();
  t.after(() => outside.remove());
  await symlink(outside.path, path('link'));
  for (const target of [join(outside.path, 'seal.generation-1'), path('link/seal.new'), path('link')]) {
    const { code, stderr } = await lockholm(['backup', 'create', target, '--data', server.data]);
    assert.equal(code, 1);
    assert.match(stderr, /is not below .* on-demand-backups/);
  }
});

test('a lost server is restored from an on-demand backup and the seal', async () => {
  const kms = await client(server.credentialsFile);
  const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
  const KeyId = KeyMetadata?.KeyId;
  const { KeyMetadata: other } = await kms.send(new CreateKeyCommand({}));
  const { CiphertextBlob } = await kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('kept') }));

  const made = await succeeds('backup', 'create', path('backup'), '--data', server.data);
  assert.match(made, /^Backup \S+ is in .*\/backup\.$/m);
  assert.match(await succeeds('backup', 'list', '--data', server.data), /on-demand .* Complete/);
  assert.match(await succeeds('backup', 'verify', path('backup')), /^undamaged +yes/m);
  const twice = await lockholm([
    'backup',
    'create',
    path('backup/points/000000000001'),
    '--data',
    server.data,
  ]);
  assert.equal(twice.code, 1);
  assert.match(twice.stderr, /exists and is not a folder/);

  await kms.send(new DisableKeyCommand({ KeyId: other?.KeyId }));
  await server.kill();
  const args = ['backup', 'restore', path('backup'), '--seal', path('data/seal'), '--data', path('restored')];
  const said = await succeeds(...args);
  assert.match(said, /lockholm serve --data \S+\/restored .*--seal \S+\/data\/seal/s);
  assert.match((await lockholm(args)).stderr, /not empty/);
  assert.doesNotMatch(said, /admin set/);

  // The settings of a service must follow the restore to its new folder.
  const config = path('service.yaml');
  await writeFile(config, 'data: data\n');
  await writeFile(path('lockholm.service'), '');
  const steps = await succeeds(
    'backup',
    'restore',
    path('backup'),
    '--seal',
    path('data/seal'),
    '--data',
    path('switched'),
    '--config',
    config,
  );
  assert.match(steps, /lockholm admin set data=.*switched'? --config .*service\.yaml/);
  assert.match(steps, /erase the folder afterwards/);
  // The service's own data folder is not a copy to erase.
  await writeFile(config, 'data: in-place\n');
  const inPlace = await succeeds(...args.slice(0, -1), path('in-place'), '--config', config);
  assert.match(inPlace, /lockholm recover/);
  assert.doesNotMatch(inPlace, /erase the folder/);

  await assert.rejects(startServer({ data: path('restored') }), /seal/);
  await copyFile(path('data/seal'), path('restored/seal'));
  server = await startServer({ data: path('restored') });
  const again = await client(path('data/credentials'));
  await assert.rejects(again.send(new DecryptCommand({ CiphertextBlob })), /suspended/);
  assert.match(
    (await lockholm(['backup', 'promote', '--up-to-date', '--data', server.data])).stderr,
    /restored to an earlier recovery point/,
  );
  await succeeds('backup', 'promote', '--data', server.data);
  assert.match(
    await succeeds('account', 'resume', '000000000000', '--yes', '--data', server.data),
    /UNKNOWN/,
  );
  const { Plaintext } = await again.send(new DecryptCommand({ CiphertextBlob }));
  assert.equal(Buffer.from(Plaintext ?? []).toString(), 'kept');
  const described = await again.send(new DescribeKeyCommand({ KeyId: other?.KeyId }));
  assert.equal(described.KeyMetadata?.KeyState, 'Enabled');
});

test('commands print JSON, and fail with a message that says what to do', async () => {
  const verified = JSON.parse(await succeeds('backup', 'verify', path('backup'), '--json'));
  assert.deepEqual([verified.Points, verified.Damage], [1, []]);
  const begun = JSON.parse(
    await succeeds('backup', 'create', path('second'), '--data', server.data, '--no-wait', '--json'),
  );
  assert.equal(begun.Path, path('second'));
  const listed = JSON.parse(await succeeds('backup', 'list', '--data', server.data, '--json'));
  assert.equal(listed.Backups.length, 3);

  await appendFile(path('backup/points/000000000001'), 'x');
  await mkdir(path('restored/..inside'));
  const failing: [RegExp, ...string[]][] = [
    [/points\/0+1 is damaged/, 'backup', 'verify', path('backup')],
    [/is damaged/, 'backup', 'restore', path('backup'), '--data', path('new')],
    [/repository\.json is missing/, 'backup', 'verify', path('data')],
    [
      /in the data folder: choose a place outside/,
      'backup',
      'create',
      path('restored/..inside/b'),
      '--data',
      server.data,
    ],
    [/make that folder first/, 'backup', 'create', path('no/where'), '--data', server.data],
    [/not ready after 0.1 s/, 'admin', 'wait', '--timeout', '0.1', '--data', path('data')],
    [/No server runs/, 'backup', 'create', path('x'), '--data', path('data')],
  ];
  for (const [message, ...args] of failing) {
    const { code, stdout, stderr } = await lockholm(args);
    assert.equal(code, 1, args.join(' '));
    assert.match(stderr, message);
    assert.equal(stdout, '');
  }
  assert.equal((await lockholm(['backup', 'restore', path('backup')])).code, 2);
});

const waitForRotation = () =>
  spawn(process.execPath, [lockholmMain, 'admin', 'domain', 'rotate', '--wait', '--data', server.data], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });

test('a domain key rotation is shown, and continues after its command is interrupted', async () => {
  const waiting = waitForRotation();
  const ended = once(waiting, 'close');
  const said = waiting.stderr.setEncoding('utf8').toArray();
  const show = async () => (await lockholm(['status', '--details', '--data', server.data])).stdout;
  let shown = '';
  const isRotating = async () => {
    shown = await show();
    return !/^domain keys/m.test(shown) || /^rotation /m.test(shown);
  };
  await waitFor('status to show the rotation', isRotating, { pauseMs: 1 });
  waiting.kill('SIGINT');
  assert.deepEqual(await ended, [130, null]);
  assert.match(
    (await said).join(''),
    /^lockholm: The rotation continues in the server\. .*lockholm status$/m,
  );
  shown = await show();
  assert.match(shown, /^domain keys +epoch/m);
  assert.match(shown, /^rotation +.* keys re-encrypted/m);
  const again = await lockholm(['admin', 'domain', 'rotate', '--data', server.data]);
  assert.equal(again.code, 1);
  assert.match(again.stderr, /under way/);

  const joining = waitForRotation();
  const left = once(joining, 'close');
  const [notice] = await once(joining.stderr.setEncoding('utf8'), 'data');
  assert.match(notice, /^A rotation is already running; waiting/);
  joining.kill('SIGINT');
  assert.deepEqual(await left, [130, null]);
});
