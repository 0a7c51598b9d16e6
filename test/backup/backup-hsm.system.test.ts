/** Keys in HSM clusters, from a backup to a machine that has nothing but that backup and the seal. */
import assert from 'node:assert/strict';
import { copyFile, mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as wait } from 'node:timers/promises';
import {
  ConnectCustomKeyStoreCommand,
  CreateCustomKeyStoreCommand,
  CreateKeyCommand,
  DecryptCommand,
  DescribeCustomKeyStoresCommand,
  DisconnectCustomKeyStoreCommand,
  EncryptCommand,
  type KMSClient,
  UpdateCustomKeyStoreCommand,
} from '@aws-sdk/client-kms';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import { ADMIN, cloudHsmClient, HsmUser } from '../support/cloudhsm.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';
import { allowOnDemandBackups, startServer, type TestServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { kmsClient } from '../system/clients/environment.ts';

allowOnDemandBackups();

const PASSWORD = 'kmsuser-password';

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let server: TestServer;
let kms: KMSClient;
let user: HsmUser;
let cluster = '';
let store = '';
let first: Parameters<HsmUser['login']>[1];
const path = (name: string): string => join(folder.path, name);

async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm([...args, '--data', server.data]);
  assert.equal(code, 0, stderr);
  return stdout;
}

interface Sealed {
  readonly KeyId: string;
  readonly CiphertextBlob: Uint8Array | undefined;
}

async function makeKey(): Promise<Sealed> {
  const { KeyMetadata } = await kms.send(
    new CreateKeyCommand({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store }),
  );
  const KeyId = KeyMetadata?.KeyId ?? '';
  const { CiphertextBlob } = await kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from(KeyId) }));
  return { KeyId, CiphertextBlob };
}

before(async () => {
  folder = await temporaryFolder();
  await lockholm(['backup', 'init', path('backup')]);
  server = await startServer({ data: path('data'), args: ['--backup', path('backup')] });
  kms = kmsClient(server);
  user = new HsmUser(server);
  await writeFile(path('ca.pem'), user.ca.certificate);
  const { id, hsm } = await user.active();
  cluster = id;
  first = hsm;
  await user.join(cluster, hsm);
  const admin = await user.login(cluster, hsm);
  await admin.call('createUser', { user: 'kmsuser', role: 1, password: PASSWORD });
  const made = await kms.send(
    new CreateCustomKeyStoreCommand({
      CustomKeyStoreName: 'store',
      CloudHsmClusterId: cluster,
      TrustAnchorCertificate: user.ca.certificate,
      KeyStorePassword: PASSWORD,
    }),
  );
  store = made.CustomKeyStoreId ?? '';
  await kms.send(new ConnectCustomKeyStoreCommand({ CustomKeyStoreId: store }));
  await waitFor('the store', async () => {
    const { CustomKeyStores } = await kms.send(new DescribeCustomKeyStoresCommand({}));
    return CustomKeyStores?.[0]?.ConnectionState === 'CONNECTED' || undefined;
  });
});
after(async () => {
  user.close();
  kms.destroy();
  await server.stop();
  await folder.remove();
});

const status = (): Promise<Status> => callOperator(server.data, 'GetStatus', {});
const health = async (): Promise<unknown> =>
  ((await (await fetch(`${server.endpoint}/healthz`)).json()) as { status: unknown }).status;

async function restart(): Promise<void> {
  kms.destroy();
  server = await startServer({ data: path('data'), args: ['--backup', path('backup')] });
  kms = kmsClient(server);
  user.client = cloudHsmClient(server);
}

/** Runs the commands that the status names for locked HSMs, as the tenant who has the code. */
async function unlock(): Promise<void> {
  const commands = await waitFor('locked HSMs', async () => {
    const [shown] = (await status()).HsmClusters;
    const named = shown?.Hsms.filter(({ State }) => State === 'locked').map(({ Command = '' }) => Command);
    return named !== undefined && named.length > 0 ? named : undefined;
  });
  const env = { LOCKHOLM_HSM_TRUST_ANCHOR: path('ca.pem'), LOCKHOLM_HSM_UNLOCK_CODE: user.unlockCode };
  for (const command of commands) {
    const args = command.split(' ').slice(1);
    // A restored HSM has no certificate yet. The tenant takes its identity from the HSM, not from the status.
    if (args.at(-1) === '--identity') {
      const info = await lockholm(['hsm', 'info', ...args.slice(2, -1), '--json'], { env });
      args.push(JSON.parse(info.stdout).data.hsms[0].identity);
    }
    const { code, stderr } = await lockholm(args, { env });
    assert.equal(code, 0, `${command}: ${stderr}`);
  }
}

const decrypts = async ({ KeyId, CiphertextBlob }: Sealed): Promise<void> => {
  const { Plaintext } = await waitFor(KeyId, () =>
    kms.send(new DecryptCommand({ CiphertextBlob })).catch(() => undefined),
  );
  assert.equal(Buffer.from(Plaintext ?? []).toString(), KeyId);
};

const keys: Sealed[] = [];
let backupOfNewCode = '';

test('a new key is in the backup at once, and a CloudHSM backup can be made on demand', async () => {
  keys.push(await makeKey());
  assert.match(await run('status', '--details'), /(?:all|its KMS keys \(1\) are) in its backup/);
  assert.match(await run('hsm', 'backup', '--cluster-id', cluster), new RegExp(`^${cluster}: backup-`));
  const [after] = (await status()).HsmClusters;
  assert.deepEqual([after?.Changed, after?.MissingKeys, after?.State], [false, 0, 'ACTIVE']);
  assert.equal(await health(), 'ok');
});

test('a hand-over disconnects and refuses the clients of HSMs, until it is cancelled', async () => {
  const admin = await user.login(cluster, first);
  await run('backup', 'hand-over');
  await assert.rejects(admin.call('createUser', { user: 'late', role: 1, password: PASSWORD }), {
    code: 'unavailable',
  });
  await assert.rejects(user.login(cluster, first), /This server is handed over/);
  await run('backup', 'hand-over', '--cancel');
  await waitForSuccess('a login', () => user.login(cluster, first));
  await decrypts(keys[0] ?? assert.fail());
});

test('a new unlock code triggers a backup that opens with that code', async () => {
  await writeFile(path('admin.txt'), ADMIN.password);
  const login = [
    '--user',
    ADMIN.user,
    '--password-file',
    path('admin.txt'),
    '--trust-anchor',
    path('ca.pem'),
  ];
  const { data } = JSON.parse(
    await run('hsm', 'unlock-code', 'replace', '--cluster-id', cluster, ...login, '--json'),
  ) as { readonly data: Readonly<Record<string, string>> };
  backupOfNewCode = data['hsm-backup-id'] ?? assert.fail('no backup');
  assert.notEqual(data['unlock-code'], user.unlockCode);
  user.unlockCode = data['unlock-code'] ?? '';
});

test('a cluster with locked HSMs appears in the status and in errors, but fails no health check', async () => {
  keys.push(await makeKey());
  await server.kill();
  await restart();
  const said = await waitFor('locked HSMs', async () => {
    const now = await status();
    return now.HsmClusters[0]?.Hsms.every(({ State }) => State === 'locked') ? now : undefined;
  });
  assert.equal(await health(), 'ok');
  assert.deepEqual(
    said.KeyStores.map(({ ConnectionState, Usable }) => [ConnectionState, Usable]),
    [['CONNECTED', false]],
  );
  const command = `lockholm key-store unlock ${cluster} --region us-east-1`;
  assert.equal(said.KeyStores[0]?.Command, command);
  const refused = kms.send(new DecryptCommand({ CiphertextBlob: keys[0]?.CiphertextBlob }));
  await assert.rejects(refused, {
    name: 'KMSInvalidStateException',
    message: new RegExp(`locked.* ${command}`),
  });

  const { code: incomplete, stderr: created } = await lockholm([
    ...['backup', 'create', path('locked')],
    ...['--data', server.data],
  ]);
  assert.equal(incomplete, 3);
  assert.match(await run('backup', 'list'), /Complete, with losses/);
  const { stderr: verified } = await lockholm(['backup', 'verify', path('locked')]);
  const args = [
    'backup',
    'restore',
    path('locked'),
    '--seal',
    path('data/seal'),
    '--data',
    path('elsewhere'),
  ];
  const { stderr: restored } = await lockholm(args);
  for (const text of [created, verified, restored]) {
    assert.match(text, new RegExp(`${cluster} may not be in the backup: .*lockholm hsm unlock`));
  }
  assert.match(
    (await lockholm(['status', '--details', '--data', server.data])).stdout,
    /its KMS keys \(2\) are in its backup .*\n.*other keys and users are not checked/,
  );
  const { code, stderr } = await lockholm(['hsm', 'backup', '--data', server.data]);
  assert.equal(code, 1);
  assert.match(stderr, new RegExp(`${cluster} made NO backup: .*lockholm hsm unlock`));
});

test('a damaged cluster backup does not affect other keys', async () => {
  const newest = backupOfNewCode;
  await rename(path(`data/hsm-backups/${newest}`), path('newest'));
  const older = await lockholm(['backup', 'create', path('older'), '--data', server.data]);
  assert.equal(older.code, 3);
  assert.match(older.stderr, /has lost some content/);
  const verified = await lockholm(['backup', 'verify', path('older'), '--seal', path('data/seal')]);
  const restored = await lockholm([
    'backup',
    'restore',
    path('older'),
    '--seal',
    path('data/seal'),
    '--data',
    path('without'),
  ]);
  for (const { code, stderr } of [verified, restored])
    assert.deepEqual([code, stderr.includes(newest)], [3, true]);
  assert.notDeepEqual(await readdir(path('without/hsm-backups')), []);
  await rename(path('newest'), path(`data/hsm-backups/${newest}`));

  await unlock();
  for (const key of keys) await decrypts(key);
});

test('a key that was created after a reconnect, just before the loss of the machine, survives', async () => {
  const named = { CustomKeyStoreId: store };
  const reaches = (state: string) =>
    waitFor(state, async () => (await status()).KeyStores[0]?.ConnectionState === state || undefined);
  await kms.send(new DisconnectCustomKeyStoreCommand(named));
  await reaches('DISCONNECTED');
  const admin = await user.login(cluster, first);
  await admin.call('changePassword', { user: 'kmsuser', password: PASSWORD });
  await kms.send(new UpdateCustomKeyStoreCommand({ ...named, KeyStorePassword: PASSWORD }));
  await kms.send(new ConnectCustomKeyStoreCommand(named));
  await reaches('CONNECTED');
  const drill = await lockholm(['backup', 'drill', '--data', path('data'), '--backup', path('backup')]);
  assert.match(
    drill.stdout,
    /not proved +keys in HSMs or external stores: \d+\n +HSM clusters: 1/,
    drill.stdout + drill.stderr,
  );
  keys.push(await makeKey());

  await server.kill();
  await mkdir(path('safe'));
  for (const name of ['seal', 'credentials']) await copyFile(path(`data/${name}`), path(`safe/${name}`));
  await rm(path('data'), { recursive: true });

  const restored = await lockholm([
    'backup',
    'restore',
    path('backup'),
    '--seal',
    path('safe/seal'),
    '--data',
    path('data'),
  ]);
  assert.equal(restored.code, 0, restored.stderr);
  for (const name of ['seal', 'credentials']) await rename(path(`safe/${name}`), path(`data/${name}`));
  await restart();
  assert.ok(!(await readdir(server.data)).includes('hsm'), 'a drill started an HSM');
  await run('backup', 'promote', '--up-to-date');
  await waitFor('a locked HSM', async () =>
    (await status()).HsmClusters[0]?.Hsms.find(({ State }) => State === 'locked'),
  );
  await unlock();
  for (const key of keys) await decrypts(key);
  const [shown] = (await status()).HsmClusters;
  assert.deepEqual(shown?.Hsms.map(({ State }) => State).sort(), ['active', 'joining']);
});

test('an HSM whose files are gone is logged once, and the status says so', async () => {
  await server.kill();
  await rm(path('data/hsm'), { recursive: true });
  await restart();
  const starts = () =>
    server
      .logged()
      .split('\n')
      .filter((line) => line.includes('hsm-not-started'));
  // The other one was never complete, so it starts over.
  await waitFor('the problem', async () => {
    const hsms = (await status()).HsmClusters[0]?.Hsms;
    return hsms?.some(({ Problem = '' }) => /files are missing/.test(Problem)) || undefined;
  });
  // Meanwhile it is tried again several times.
  await wait(1_000);
  assert.equal(starts().length, 1);
  assert.doesNotMatch(starts().join('\n'), / at /);
});
