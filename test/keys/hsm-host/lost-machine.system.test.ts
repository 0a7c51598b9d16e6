/** Machines of HSMs are destroyed, and their owners bring the keys back. The tests run in their order. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as cloudtrail from '../../../src/base/aws/shapes/cloudtrail.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import * as own from '../../../src/base/aws/shapes/lockholm.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { loadProfile } from '../../../src/cli/client/api-profile.ts';
import { callOperator, callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { allPages } from '../../../src/cli/client/task.ts';
import { formatSecrets, readSecretsFile } from '../../../src/cli/terminal/secrets-file.ts';
import { formatCode } from '../../../src/keys/hsm/unlock/code.ts';
import { awaitRotation } from '../../seal-rotation/commands.ts';
import { bucketFlags, startLockholmStore } from '../../support/buckets.ts';
import { lockholmFunction, runShell } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import {
  type HsmMachine,
  type HsmMachineOptions,
  restoreHsmMachine,
  startHsmMachine,
  withHsmsAt,
} from '../../support/hsm-machine.ts';
import { waitFor } from '../../support/polling.ts';
import { killHsm } from '../../support/processes.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

await requirePrograms('bash');
const folder = await temporaryFolder();
const path = (...names: string[]) => join(folder.path, ...names);
const data = path('server');
const listen = await freeAddress();

/** Each machine has a home folder of its own, and only the profiles are shared. */
const envOf = (home: string) => ({
  ...programEnvironment,
  HOME: path(home),
  AWS_CONFIG_FILE: path('aws', 'config'),
  AWS_SHARED_CREDENTIALS_FILE: path('aws', 'credentials'),
});
async function run(home: string, script: string) {
  await mkdir(path(home), { recursive: true });
  const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${script}`, {
    cwd: folder.path,
    env: envOf(home),
  });
  return { code, output: stdout + stderr };
}
async function shell(home: string, script: string): Promise<string> {
  const { code, output } = await run(home, script);
  assert.equal(code, 0, output);
  return output;
}

const machines: HsmMachine[] = [];
async function startMachine(home: string, options: HsmMachineOptions, address?: string): Promise<HsmMachine> {
  await mkdir(path(home), { recursive: true });
  const machine = await startHsmMachine(path(home, 'hsms'), address ?? (await freeAddress()), {
    ...options,
    env: envOf(home),
  });
  machines.push(machine);
  return machine;
}

async function restoreMachine(home: string, flags: readonly string[], address?: string) {
  await mkdir(path(home), { recursive: true });
  const restore = ['--profile', 'shop', '--restore', path('safe'), ...flags];
  const listen = address ?? (await freeAddress());
  const machine = await restoreHsmMachine(path(home, 'hsms'), listen, restore, envOf(home));
  machines.push(machine);
  return machine;
}

const TO_SERVER = { backupTarget: { kind: 'server' } } as const;
let operators = await startMachine('operator-1', TO_SERVER);
const { hsmPort } = operators;
await writeFile(path('server.yaml'), 'hsm-allow-list: [127.0.0.1]\n');
await shell('server-home', 'lockholm backup init repository');
const start = (backup: readonly string[] = [path('repository')]) =>
  startServer({
    data,
    listen,
    args: ['--config', path('server.yaml'), '--backup', ...backup, ...withHsmsAt({ ...operators, hsmPort })],
    isUnready: true,
  });
let server = await start();
after(async () => {
  await Promise.all([server.stop(), ...machines.map((machine) => machine.stop())]);
  await folder.remove();
});
for (const name of ['shop', 'bank'])
  await shell(
    'server-home',
    `lockholm account create --name ${name} --out ${name}.join --data server; lockholm login ${name}.join`,
  );

const clientOf = async (profile: string) =>
  new ApiClient(await loadProfile({ data, profile }, envOf('server-home')));
const shop = await clientOf('shop');
const bank = await clientOf('bank');
const SHOP = { profile: 'shop' };

/** Creates a key, and returns a function that checks that its ciphertext still decrypts. */
async function useNewKey(api: ApiClient): Promise<() => Promise<void>> {
  const { CustomKeyStores: [store] = [] } = await api.call(kms, 'DescribeCustomKeyStores', {});
  const request = { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store?.CustomKeyStoreId } as const;
  const KeyId = (await api.call(kms, 'CreateKey', request)).KeyMetadata?.Arn ?? '';
  const { CiphertextBlob } = await api.call(kms, 'Encrypt', { KeyId, Plaintext: Buffer.from('papers') });
  return async () => {
    const decrypted = await api.call(kms, 'Decrypt', { KeyId, CiphertextBlob });
    assert.equal(String(decrypted.Plaintext), 'papers');
  };
}
const clusterOf = async (api: ApiClient) =>
  (await api.call(cloudhsm, 'DescribeClusters', {})).Clusters?.[0] ?? {};
const machinesOf = async (api: ApiClient) => (await api.call(own, 'ListHsmMachines', {})).Machines;
const status = () => shell('server-home', 'lockholm status --details --data server || true');

let machine: HsmMachine;
let decrypts: () => Promise<void>;
let clusterId = '';

test('a restore drill opens the backup that has a new key, and the repository has no readable backup of the HSMs', async () => {
  machine = await startMachine('first', SHOP);
  await shell('first', 'lockholm key-store create vault --profile shop --secrets first/lockholm-secrets');
  await cp(path('first', 'lockholm-secrets'), path('safe'), { recursive: true });
  clusterId = (await clusterOf(shop)).ClusterId ?? '';
  assert.doesNotMatch(
    await shell('first', 'lockholm key create papers --key-store vault --profile shop'),
    /one disk only/,
  );
  assert.match(
    await shell('laptop', `lockholm key-store drill vault --secrets safe/${clusterId}.txt --profile shop`),
    /secrets open .* every KMS key of the store \(1\)/,
  );
  const images = await readdir(path('repository', 'clusters'));
  assert.ok(images.length > 0);
  for (const name of images)
    assert.match(await readFile(path('repository', 'clusters', name), 'latin1'), /^age-encryption.org/);
  assert.match(
    await shell('laptop', 'lockholm custody report alias/papers --json --data server --profile shop'),
    /from machine_/,
  );
});

test('wrong secrets for a lost machine give one sentence, and change nothing', async () => {
  decrypts = await useNewKey(shop);
  await machine.kill();
  await rename(path('first'), path('stolen'));
  const faults = {
    unlockCode: [formatCode(Buffer.alloc(16)), /^lockholm: The unlock code is not the one that opens .*\n$/],
    password: ['another-password', /^lockholm: The password is not the one .*\n$/],
    recoveryKey: ['AGE-SECRET-KEY-1', /^lockholm: .* is damaged, or is not a recovery key.\n$/],
  } as const;
  await waitFor('the loss', async () => (await machinesOf(shop)).find(({ Connected }) => !Connected));
  const restore = 'lockholm init --as tenant-hsm-host --profile shop --folder second/site --restore';
  const name = `${clusterId}.txt`;
  const right = readSecretsFile(path('safe', name)) ?? assert.fail();
  for (const [member, [content, message]] of Object.entries(faults)) {
    await cp(path('safe'), path('wrong'), { recursive: true });
    await writeFile(path('wrong', name), formatSecrets({ ...right, [member]: content }));
    const { output } = await run('second', `${restore} wrong --yes`);
    assert.match(output, message);
  }
  assert.match(
    (await run('second', `${restore} safe`)).output,
    /marks the machine .* every KMS key of the store \(2\).* add --yes/s,
  );
  assert.deepEqual(await readdir(path('second')), []);
  assert.equal((await clusterOf(shop)).Hsms?.length, 2);
});

test('a key that was seconds old outlasts a move to a bucket and a rotation, and one command brings it back', async (t) => {
  const store = await startLockholmStore();
  t.after(async () => {
    await server.stop();
    await store.stop();
    server = await start();
  });
  const place = store.newPrefix();
  const bucket = [place.url, ...bucketFlags('backup', place)];
  await Promise.all([server.stop(), shell('server-home', `lockholm backup init ${bucket.join(' ')}`)]);
  server = await start(bucket);
  await callUnchecked(data, 'RotateSeal', {});
  await awaitRotation(data, 2);
  await waitFor(
    'the image',
    async () => (await shop.call(own, 'GetHsmImage', { ClusterId: clusterId })).Image,
  );

  const second = await restoreMachine('second', ['--yes']);
  machine = second;
  assert.match(second.restored, /The key store vault is CONNECTED/);
  await decrypts();
  await (await useNewKey(shop))();
  assert.match(await status(), /marked as lost\. Its machine may still have the keys/);
  const LookupAttributes = [{ AttributeKey: 'EventName', AttributeValue: 'MarkHsmLost' }] as const;
  const events = await allPages(async (NextToken) => {
    const request = { LookupAttributes, ...(NextToken && { NextToken }) };
    const page = await shop.call(cloudtrail, 'LookupEvents', request);
    return [page.Events, page.NextToken];
  });
  assert.equal(events.length, 2);
});

test('the command can be repeated, and then only unlocks', async () => {
  await machine.kill();
  const second = await restoreMachine('second', [], machine.address);
  machine = second;
  assert.doesNotMatch(second.restored, /Restoring|Creating an HSM/);
  await decrypts();
});

test('the machine that was marked as lost is refused, and keeps its files', async () => {
  await assert.rejects(startMachine('stolen', SHOP), /This machine was marked as lost/);
  assert.equal((await readdir(path('stolen', 'hsms', 'hsm'))).length, 2);
});

test('a machine without a recovery key keeps creating keys, and is reported as not backed up', async () => {
  await machine.stop();
  await rm(path('second', 'hsms', 'backup-target'));
  machine = await startMachine('second', SHOP, machine.address);
  await shell('second', 'lockholm key-store restore vault --secrets safe --profile shop');
  assert.match(
    await shell('second', 'lockholm key create unsaved --key-store vault --profile shop'),
    /on one disk only.* --recovery-key/,
  );
  assert.match(await status(), /ClusterNotBackedUp.*NOT BACKED UP|NOT BACKED UP.*ClusterNotBackedUp/s);
  const rehearsal = await run('laptop', 'lockholm key-store drill vault --secrets safe --profile shop');
  assert.equal(rehearsal.code, 1);
  assert.match(rehearsal.output, /LACKS 1 of 4 KMS keys/);
});

test('a tenant that declines restores from its own folder, also if the store was left disconnecting', async () => {
  await machine.stop();
  await mkdir(path('nas'));
  const backupTarget = { kind: 'folder', folder: path('nas') } as const;
  machine = await startMachine('second', { ...SHOP, backupTarget }, machine.address);
  await shell('second', 'lockholm key-store restore vault --secrets safe --profile shop');
  const newest = await useNewKey(shop);
  await machine.kill();
  await rm(path('second'), { recursive: true });
  const { CustomKeyStores: [{ CustomKeyStoreId = '' } = {}] = [] } = await shop.call(
    kms,
    'DescribeCustomKeyStores',
    {},
  );
  await shop.call(kms, 'DisconnectCustomKeyStore', { CustomKeyStoreId });

  const rehearse = 'lockholm key-store drill vault --secrets safe --profile shop --from damaged';
  const bytes = await readFile(path('nas', clusterId));
  await mkdir(path('damaged'));
  await writeFile(path('damaged', clusterId), bytes.with(-1, (bytes.at(-1) ?? 0) ^ 1));
  assert.match((await run('laptop', rehearse)).output, /^lockholm: .* is damaged: .*\n$/);

  const lost = await waitFor('the loss', async () =>
    (await machinesOf(shop)).find(({ Connected, MarkedLost }) => !Connected && !MarkedLost),
  );
  await shell('laptop', `lockholm machine mark-lost ${lost.MachineId} --profile shop --yes`);
  await shell('laptop', 'lockholm key-store disconnect vault --profile shop');
  const third = await restoreMachine('third', ['--backup-folder', path('nas')]);
  machine = third;
  await shell(
    'third',
    /lockholm key-store connect .*/.exec(third.restored)?.[0] ?? assert.fail(third.restored),
  );
  await Promise.all([decrypts(), newest()]);
});

/** Runs `lockholm key-store restore` for the bank, and kills it when it prints `step`. */
async function killRestoreAt(step: string): Promise<void> {
  const args = ['key-store', 'restore', 'vault', '--secrets', path('bank-safe'), '--profile', 'bank'];
  const child = spawn(process.execPath, [lockholmMain, ...args], { cwd: folder.path, env: envOf('bank') });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
      if (output.includes(step)) child.kill('SIGKILL');
    });
  assert.equal((await once(child, 'exit'))[1], 'SIGKILL', output);
}

test('the restore of erased HSMs can be killed and run again', async () => {
  await shell('bank', 'lockholm key-store create vault --profile bank --secrets bank/lockholm-secrets');
  await rename(path('bank', 'lockholm-secrets'), path('bank-safe'));
  const bankDecrypts = await useNewKey(bank);
  const { ClusterId = '', Hsms = [] } = await clusterOf(bank);
  for (const { HsmId = '' } of Hsms) await bank.call(own, 'MarkHsmLost', { ClusterId, HsmId, Erase: true });
  await waitFor('the erasure', async () => (await clusterOf(bank)).Hsms?.length === 0 || undefined);
  for (const step of ['Unlocking', 'Connecting the key store', 'Approving']) await killRestoreAt(step);
  await shell('bank', 'lockholm key-store restore vault --secrets bank-safe --profile bank');
  await bankDecrypts();
});

test("after the operator's host is lost, one command of the operator and one of the tenant bring a new key back", async () => {
  const { ClusterId = '', Hsms = [] } = await clusterOf(bank);
  const [HsmId = '', slowHsmId = ''] = Hsms.map((hsm) => hsm.HsmId);
  // The HSMs cannot confirm the key while the second one is paused. GetHsmImage makes the first one report
  // the change, so the image that has the key begins before that confirmation.
  killHsm(operators.pid, slowHsmId, 'SIGSTOP');
  const [bankDecrypts] = await Promise.all([
    useNewKey(bank),
    delay(250).then(() => bank.call(own, 'GetHsmImage', { ClusterId })),
    delay(500).then(() => killHsm(operators.pid, slowHsmId, 'SIGCONT')),
  ]);
  assert.match(
    await shell('bank', 'lockholm key-store drill vault --secrets bank-safe --profile bank'),
    /has every KMS key of the store \(2\)/,
  );
  const { Image } = await bank.call(own, 'GetHsmImage', { ClusterId });
  const [copy = ''] = (await readdir(path('repository', 'clusters'))).filter((name) =>
    name.endsWith(Image?.BackupId ?? '?'),
  );
  assert.ok(
    (Image?.Part.length ?? 0) < (await readFile(path('repository', 'clusters', copy))).length / 2,
    'a tenant gets only the header',
  );
  await assert.rejects(shop.call(own, 'GetHsmImage', { ClusterId }), /NotFound/);
  await assert.rejects(bank.call(own, 'MarkHsmLost', { ClusterId, HsmId }), /machine of .* answers/);

  const former = operators;
  await Promise.all([former.kill(), server.stop(), rm(path('bank'), { recursive: true })]);
  operators = await startMachine('operator-2', TO_SERVER);
  server = await start();
  await waitFor(
    'the new host',
    async () => (await clusterOf(bank)).Hsms?.[0]?.StateMessage?.match(/It is not on/) ?? undefined,
  );
  assert.match(
    await shell('server-home', 'lockholm machine mark-lost 127.0.0.1 --yes --data server'),
    /keeps its KMS keys in the server's backup/,
  );
  // With the unlock code, the whole image would yield keys that are not extractable.
  const greedy = await startMachine('bank-machine', { profile: 'bank', ...TO_SERVER });
  await assert.rejects(
    bank.call(own, 'RestoreHsm', {
      ClusterId,
      AvailabilityZone: 'us-east-1a',
      BackupId: Image?.BackupId ?? '',
    }),
    /only on the operator's machines/,
  );
  await greedy.stop();
  await bank.call(own, 'RemoveHsmMachine', { MachineId: (await machinesOf(bank))[0]?.MachineId ?? '' });
  await shell('bank', 'lockholm key-store restore vault --secrets bank-safe --profile bank');
  await bankDecrypts();
  await decrypts();

  await server.stop();
  operators = await startMachine('operator-1', {});
  server = await start();
  await waitFor('the refusal', async () => {
    const { HsmClusters } = await callOperator(data, 'GetStatus', {});
    return HsmClusters.flatMap(({ Hsms }) => Hsms).find(({ Problem }) =>
      Problem?.includes('was marked as lost'),
    );
  });
  assert.ok(existsSync(path('operator-1', 'hsms', 'hsm', HsmId, 'log')));
});
