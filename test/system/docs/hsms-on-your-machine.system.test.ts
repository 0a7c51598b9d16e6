/**
 * A tenant joins a server with TLS, and follows docs/kms/on-premises-hsms.md. The tests run in their
 * order.
 */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import * as own from '../../../src/base/aws/shapes/lockholm.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { loadProfile } from '../../../src/cli/client/api-profile.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { lockholmFunction, runShell } from '../../support/documents.ts';
import { programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import { type HsmMachine, spawnHsmMachine } from '../../support/hsm-machine.ts';
import { ADD_HOST, createStore } from '../../support/on-premises-guide.ts';
import { waitFor, waitForSuccess } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { root } from '../clients/environment.ts';

// Subjects: src/keys/hsm-host/ src/cli/commands/hsm src/cli/commands/key-store src/cloudhsm/
// Subjects: src/keys/hosts/ src/cli/commands/machine src/cli/commands/init src/cli/commands/doctor
await requirePrograms('python-clients', 'bash');
const folder = await temporaryFolder();
const path = (name: string) => join(folder.path, name);
const data = path('server');
const listen = await freeAddress();
const hostAddress = await freeAddress();
const allow = (networks: string) =>
  writeFile(path('server.yaml'), `tls: auto\nhsm-allow-list: [${networks}]\n`);
const start = () => startServer({ data, listen, args: ['--config', path('server.yaml')], isUnready: true });
await allow('127.0.0.1');
let server = await start();
let machine: HsmMachine | undefined;
after(async () => {
  await Promise.all([server.stop(), machine?.stop()]);
  await folder.remove();
});

const env = {
  ...programEnvironment,
  PATH: `${join(root, 'test', '.cache', 'venv', 'bin')}:${programEnvironment.PATH}`,
  HOME: folder.path,
  AWS_CONFIG_FILE: path('.aws/config'),
  AWS_SHARED_CREDENTIALS_FILE: path('.aws/credentials'),
};
async function shell(script: string): Promise<string> {
  const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${script}`, {
    cwd: folder.path,
    env,
  });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  return stdout;
}
const DATA = 'lockholm-hsms/data';
/** Runs the command of the unit that `init` has written. */
function startHost(): Promise<HsmMachine> {
  const [, words = ''] =
    /^ExecStart=\S+ (.*)/m.exec(readFileSync(path('lockholm-hsms/lockholm.service'), 'utf8')) ?? [];
  return spawnHsmMachine(words.split(' '), path(DATA), env);
}
const tenant = async () => new ApiClient(await loadProfile({ data, profile: 'shop' }, env));
const encrypt = async () =>
  (await tenant()).call(kms, 'Encrypt', { KeyId: 'alias/papers', Plaintext: Buffer.of(1) });
const listed = async () => (await (await tenant()).call(own, 'ListHsmMachines', {})).Machines;

test('one file gives aws and lockholm a profile with the endpoint, the CA and the key of the log', async () => {
  const output = await shell(`lockholm account create --name shop --out shop.join --data server
    lockholm login shop.join
    aws sts get-caller-identity --profile shop
    lockholm audit verify --profile shop`);
  assert.match(output, /at https:.*user\/administrator.* is complete /s);
  assert.doesNotMatch(output, /came with the evidence|secretAccessKey/);
});

test('the tenant gets a key in HSMs on the machine that it added, which then cannot be removed', async () => {
  await shell(`${ADD_HOST} --listen ${hostAddress}`);
  assert.deepEqual(readdirSync(path('lockholm-secrets')), ['lockholm.yaml', 'recovery-key.txt']);
  machine = await startHost();
  assert.match(machine.output(), /server is connected.*counts it as the operator's/s);
  const output = await shell(
    `${createStore('SECRETS-FOLDER')}\nlockholm machine list --profile shop\nls ${DATA}/hsm`,
  );
  assert.match(output, /connected\n +added by .*\n +on your own premises\nhsm-\w+\nhsm-\w+\n$/);
  await shell(/aws cloudhsmv2 tag-resource .*/.exec(output)?.[0] ?? assert.fail(output));
  const MachineId = (await listed())[0]?.MachineId ?? '';
  await assert.rejects(
    (await tenant()).call(own, 'RemoveHsmMachine', { MachineId }),
    /Delete its HSMs first/,
  );
});

test('the host can be restored from secrets outside its recovery folder, which it keeps', async () => {
  const restore = 'lockholm init --as tenant-hsm-host --restore SECRETS-FOLDER --profile shop --dry-run';
  assert.match(await shell(restore), /^recovery-folder: .*lockholm-secrets$/m);
});

test('doctor notes that the backup of the server lacks these keys', async () => {
  const output = await shell('lockholm doctor --config server.yaml --data server || true');
  assert.match(output, /NOTE hsm-backup: No backup of this server has the keys of key store vault/);
});

test('a certificate error names AWS_CA_BUNDLE if that overrides the profile', async () => {
  const AWS_CA_BUNDLE = path('other-ca.pem');
  await writeFile(AWS_CA_BUNDLE, rootCertificates[0] ?? '');
  const api = new ApiClient(await loadProfile({ data, profile: 'shop' }, { ...env, AWS_CA_BUNDLE }));
  await assert.rejects(api.call(kms, 'ListKeys', {}), /other-ca\.pem lacks .* unset AWS_CA_BUNDLE$/m);
});

test('the key works after a rotation of the domain key and a restart of the server', async () => {
  await shell('lockholm admin domain rotate --data server');
  await server.stop();
  server = await start();
  await waitFor('the machine', async () => (await listed()).find(({ Connected }) => Connected));
  await waitForSuccess('the key', () => encrypt());
});

test('taking the network off the allow-list disconnects the host and its HSMs', async () => {
  await allow('');
  await callOperator(data, 'ReloadSettings', {});
  await waitFor('the refusal', async () =>
    (await listed()).find(({ Problem }) => Problem?.includes('hsm-allow-list')),
  );
  await waitFor('the key to fail', () => encrypt().then(() => undefined, String));
});

test('a host that gets a new key while the server is down keeps its HSMs, once init has enrolled it again', async () => {
  await allow('127.0.0.0/8');
  await callOperator(data, 'ReloadSettings', {});
  await waitFor('the machine', async () => (await listed()).find(({ Connected }) => Connected));
  await Promise.all([server.stop(), machine?.stop()]);
  await rm(path(`${DATA}/hsm-host-key`));
  machine = await startHost();
  server = await start();
  await shell(ADD_HOST);
  await waitFor('a locked HSM', async () => {
    const { Clusters } = await (await tenant()).call(cloudhsm, 'DescribeClusters', {});
    return Clusters?.[0]?.Hsms?.find(({ StateMessage }) => StateMessage?.includes('unlock'));
  });
});

test('doctor on the machine finds no fault, and prints the command that unlocks its HSMs', async () => {
  const { Findings } = JSON.parse(await shell('lockholm doctor --json || true'));
  const findings: readonly Record<string, string>[] = Findings;
  assert.deepEqual(
    findings.filter(({ IsFault }) => IsFault),
    [],
  );
  const locked = findings.find(
    ({ Check, Command = '' }) => Check === 'account' && /key-store unlock/.test(Command),
  );
  assert.equal(locked?.Level, 'problem');
});
