/** A server from `lockholm init` is lost with the home folder of its operator, and has a custom key store. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, before, test } from 'node:test';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { loadProfile } from '../../../src/cli/client/api-profile.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { readRecoveryKey } from '../../../src/cli/hsm-client/recovery-key.ts';
import { readSecretsFile } from '../../../src/cli/terminal/secrets-file.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { freeAddress, reservePorts } from '../../support/free-address.ts';
import { spawnHsmMachine } from '../../support/hsm-machine.ts';
import { waitFor } from '../../support/polling.ts';
import { printedCommand, runPrinted } from '../../support/printed-commands.ts';
import { requireNamespaces } from '../../support/programs.ts';

// Subjects: src/cli/commands/key-store/ src/cli/restore/ src/cli/setup/
await requireNamespaces();

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-lost-server-')));
const at = (path: string): string => join(cwd, path);
const [port, hsmPort] = [await reservePorts(), await reservePorts()];
const home = { HOME: at('machine/home'), AWS_EC2_METADATA_DISABLED: 'true' };
const company = { ...home, AWS_SHARED_CREDENTIALS_FILE: at('machine/credentials'), AWS_PROFILE: 'company' };
const tenant = {
  ...home,
  AWS_CONFIG_FILE: at('tenant-config'),
  AWS_SHARED_CREDENTIALS_FILE: at('tenant-credentials'),
  AWS_PROFILE: 'shop',
};
let server: ChildProcess | undefined;

async function run(command: string, env: Readonly<Record<string, string>>, code = 0): Promise<string> {
  const { code: exited, output } = await runPrinted(command, { cwd, env });
  assert.equal(exited, code, `${command}\n${output}`);
  return output;
}

const open = async (env: Readonly<Record<string, string>> = company) =>
  new ApiClient(await loadProfile({ data: at('machine/server/data') }, env));
const connectDisk = () => execFileSync('mount', ['-o', 'loop', at('disk.img'), at('disk')]);
const disconnectDisk = () => execFileSync('umount', [at('disk')]);
const secretsFiles = () => globSync('{disk,machine}/**/cluster-*.txt', { cwd });

async function start(): Promise<void> {
  const args = ['serve', '--config', at('machine/server/lockholm.yaml'), '--hsm-port', String(hsmPort)];
  server = spawn(process.execPath, [lockholmMain, ...args], { env: programEnvironment, stdio: 'ignore' });
  await run('lockholm admin wait --timeout 240', home);
}

async function stop(): Promise<void> {
  if (server?.kill()) await once(server, 'close');
}

before(async () => {
  for (const folder of ['disk', 'machine/home']) mkdirSync(at(folder), { recursive: true });
  writeFileSync(at('disk.img'), '');
  truncateSync(at('disk.img'), 16 * 1024 ** 2);
  execFileSync('mkfs.ext4', ['-q', at('disk.img')]);
  connectDisk();
  await run(
    'lockholm init --folder machine/server --backup backup --recovery-folder disk/safe --account 111122223333 --hsm-allow-list 127.0.0.1 ' +
      `--allow-single-disk yes --jurisdiction DE --provider nobody --public-url https://127.0.0.1:${port} --admin-listen 127.0.0.1:0 --console-listen off`,
    home,
  );
  // The operator has credentials that work while the recovery folder is in its safe.
  cpSync(at('disk/safe/ca.pem'), at('machine/ca.pem'));
  const credentials = readFileSync(at('disk/safe/credentials'), 'utf8');
  writeFileSync(at('machine/credentials'), credentials.replaceAll('disk/safe', 'machine'), { mode: 0o600 });
  await start();
  await run('lockholm account create --name shop --out shop.join && lockholm login shop.join', tenant);
});
after(async () => {
  await stop();
  spawnSync('umount', [at('disk')]);
  rmSync(cwd, { recursive: true, force: true });
});

async function assertAsksForFolder(env: Readonly<Record<string, string>>, reason: RegExp, flags = '') {
  const output = await run(`lockholm key-store create vault ${flags}`, env, 2);
  assert.match(output, reason);
  assert.match(output, /--secrets/);
  assert.deepEqual((await (await open(env)).call(cloudhsm, 'DescribeClusters', {})).Clusters, []);
  assert.deepEqual(secretsFiles(), []);
}

test('nothing is created unless the recovery folder has a disk of its own, and is this server’s', async () => {
  cpSync(at('disk/safe'), at('copy'), { recursive: true });
  for (const [name, other] of [
    ['lockholm.yaml', readFileSync(at('copy/lockholm.yaml'), 'utf8').replaceAll('127.0.0.1', '127.0.0.2')],
    ['seal', 'the seal of an earlier installation'],
  ] as const) {
    writeFileSync(at(`disk/safe/${name}`), other);
    await assertAsksForFolder(company, /another server/);
    cpSync(at(`copy/${name}`), at(`disk/safe/${name}`));
  }
  disconnectDisk();
  await assertAsksForFolder(company, /not connected/);
  // The API process restarts if it finds a partial recovery folder, so these changes are made without one.
  const whileStopped = async (change: () => void) => stop().then(change).then(start);
  const putCopy = () => cpSync(at('copy'), at('disk/safe'), { recursive: true });
  await whileStopped(putCopy);
  await assertAsksForFolder(company, /same disk/);
  await whileStopped(() => {
    rmSync(at('disk/safe'), { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', at('disk')]);
    putCopy();
  });
  await assertAsksForFolder(company, /in memory/);
  await whileStopped(() => {
    disconnectDisk();
    connectDisk();
  });
});

test('a tenant’s secrets go neither to the operator’s folder nor, by default, to the server', async () => {
  await assertAsksForFolder(tenant, /lost with/);
  await assertAsksForFolder(tenant, /operator’s recovery folder/, '--secrets disk/safe');
  // This user can see no configuration of the server.
  await assertAsksForFolder({ ...tenant, XDG_CONFIG_HOME: at('nowhere') }, /lost with/);
});

const problems = async (): Promise<string> =>
  (await runPrinted('lockholm status --check --json', { cwd, env: home })).stdout;

test('secrets that are only on this machine fail the checks, until the printed command has copied them', async () => {
  const created = await run('lockholm key-store create old --secrets ~/lockholm-secrets', company);
  await waitFor('the problem', async () => (await problems()).includes('HsmSecretsNotCopied'));
  assert.match(await run('lockholm status --check', home, 1), /only known copy/);
  assert.match(await run('lockholm doctor', home, 1), /only known copy/);
  const [file = ''] = secretsFiles();
  assert.ok(created.includes(at(file)));
  cpSync(at(file), at(`disk/safe/${basename(file)}`));
  const advice = printedCommand(await run('lockholm status', home, 1), 'key-store unlock');
  await run(advice.replace('COPY', 'disk/safe'), company);
  await waitFor('its end', async () => !(await problems()).includes('HsmSecretsNotCopied'));
});

let secrets = '';

test('by default the secrets go to the recovery folder, where the custody report counts them', async () => {
  const earlier = secretsFiles();
  const output = await run('lockholm key-store create vault', company);
  [secrets = ''] = secretsFiles().filter((file) => !earlier.includes(file));
  assert.match(secrets, /^disk\/safe\//);
  assert.equal(secretsFiles().length, earlier.length + 1);
  assert.match(output, /that folder and the backup reveal every key.*separate copy/s);
  assert.match(output, /needs credentials of this account.*administrator’s profile/s);
  assert.doesNotMatch(await problems(), /HsmSecretsNotCopied/);
  await run('lockholm key create papers --key-store vault', company);
  const report = await run('lockholm custody report alias/papers', company);
  assert.match(report.replace(/\s+/g, ' '), /an unlock code and a password, saved on the machine/i);
});

const exportIn = (output: string): string =>
  /export AWS_SHARED_CREDENTIALS_FILE=.*/.exec(output)?.[0] ?? assert.fail(output);

/** Restarts the server with the recovery folder in its safe, and returns what `status --check` prints. */
async function reboot(): Promise<string> {
  await stop();
  disconnectDisk();
  await start();
  await waitFor('the problem', async () => (await problems()).includes('HsmsLocked'));
  return run('lockholm status --check', home, 1);
}

const unlockIn = (status: string, file: string): string =>
  printedCommand(status, `key-store unlock --region us-east-1 ${basename(file, '.txt')}`);

async function assertKeyWorks(alias: string, env: Readonly<Record<string, string>> = company): Promise<void> {
  const request = { KeyId: alias, NumberOfBytes: 32 };
  assert.equal((await (await open(env)).call(kms, 'GenerateDataKey', request)).Plaintext?.length, 32);
}

test('after a reboot, a copy of the secrets and an administrator’s profile unlock the store', async (t) => {
  cpSync(at(secrets), at('copy.txt'));
  const status = await reboot();
  t.after(connectDisk);
  assert.match(status, /Without that disk, add --profile .* and --secrets /);
  const { AWS_PROFILE: _, ...files } = company;
  await run(`${unlockIn(status, secrets)} --profile company-administrator --secrets copy.txt`, files);
  await assertKeyWorks('alias/papers');
  rmSync(at('copy.txt'));
});

test('the recovery disk unlocks the store, restarts nothing, and counts in the custody report', async () => {
  const data = at('machine/server/data');
  const askThief = async () => {
    const { Level, Steps } = await callOperator(data, 'AskCustody', {
      Who: 'stolen-server',
      Subject: 'option:customer-managed-key',
    });
    return { Level, isConnected: Steps.some((step) => step.startsWith('Take the recovery folder out')) };
  };
  const connected = await askThief();
  const status = await reboot();
  const { Started } = await callOperator(data, 'GetStatus', {});
  assert.equal((await askThief()).isConnected, false);
  connectDisk();
  assert.deepEqual((await callOperator(data, 'GetStatus', {})).Sandbox?.Refused, []);
  await run(`${exportIn(status)}\n${unlockIn(status, secrets)}`, home);
  await assertKeyWorks('alias/papers');
  assert.deepEqual(await askThief(), { ...connected, isConnected: true });
  assert.equal((await callOperator(data, 'GetStatus', {})).Started, Started);
  await run('lockholm key-store unlock old', company);
});

const waitAt = (url: string) => run('lockholm admin wait --timeout 10', { ...home, AWS_ENDPOINT_URL: url });

test('`admin wait` needs no CA for the server on this machine, however its URL is spelt', async () => {
  await waitAt(`https://localhost:${port}/`);
});

test('a secrets file that is missing from the connected recovery folder fails the checks', async () => {
  cpSync(at(secrets), at('moved.txt'));
  rmSync(at(secrets));
  const status = await run('lockholm status --check', home, 1);
  assert.match(status, /RecoveryFolderOutdated.*A restore needs the secrets of cluster-/);
  assert.match(await run('lockholm doctor', home, 1), /A restore needs the secrets of cluster-/);
  const [, command = ''] = /Run: (.*)/.exec(status) ?? assert.fail(status);
  await run(command.replace('COPY', 'moved.txt'), home);
  assert.doesNotMatch(await problems(), /RecoveryFolderOutdated/);
});

const loginWith = (file: string): string =>
  `--cluster-id ${basename(secrets, '.txt')} --user admin --password-file ${file}`;
const secretOf = (name: string) =>
  new RegExp(`^${name}: (.*)`, 'm').exec(readFileSync(at(secrets), 'utf8'))?.[1];

test('a new unlock code or password is saved in the recovery folder, beside the former one', async () => {
  const login = loginWith(secrets);
  const before = ['unlock-code', 'password'].map(secretOf);
  const replaced = await run(`lockholm hsm unlock-code replace ${login}`, company);
  const [, code] = /New unlock code: (.*)/.exec(replaced) ?? assert.fail(replaced);
  await run(`echo new-password | lockholm hsm user change-password ${login} --new-password-file -`, company);
  assert.deepEqual(['unlock-code', 'password'].map(secretOf), [code, 'new-password']);
  assert.deepEqual(['former-unlock-code', 'former-password'].map(secretOf), before);
  assert.doesNotMatch(await problems(), /HsmSecretsNotCopied/);
});

test('a password that the HSMs refuse is not saved', async () => {
  const before = readFileSync(at(secrets), 'utf8');
  await run(
    `echo its-password | lockholm hsm user create --username eve --role crypto-user ${loginWith(secrets)} --new-password-file -`,
    company,
  );
  const asEve = `--cluster-id ${basename(secrets, '.txt')} --user eve --password-file - --new-password-file -`;
  await run(
    `printf 'its-password\\nnot-allowed\\n' | lockholm hsm user change-password --username admin ${asEve}`,
    company,
    1,
  );
  assert.equal(readFileSync(at(secrets), 'utf8'), before);
});

test('without the recovery folder, a secret changes only if the user names another place', async () => {
  cpSync(at(secrets), at('moved.txt'));
  const login = loginWith('moved.txt');
  disconnectDisk();
  try {
    assert.match(await run(`lockholm hsm unlock-code replace ${login}`, company, 2), /--unlock-code-file/);
    const change = `echo other-password | lockholm hsm user change-password ${login} --new-password-file -`;
    assert.match(await run(change, company, 2), /not connected.*--new-password-file/s);
    await run(`lockholm hsm unlock-code replace ${login} --unlock-code-file code.txt`, company);
  } finally {
    connectDisk();
  }
  await waitFor('the problem', async () => (await problems()).includes('HsmSecretsNotCopied'));
  const advice = printedCommand(await run('lockholm status', home, 1), 'key-store unlock');
  const check = advice.replace('COPY', 'disk/safe');
  assert.match(await run(check, company, 3), /does not have the current/);
  const line = `unlock-code: ${readFileSync(at('code.txt'), 'utf8')}former-unlock-code: `;
  writeFileSync(at(secrets), readFileSync(at(secrets), 'utf8').replace(/^unlock-code: /m, line));
  await run(check, company);
  await waitFor('its end', async () => !(await problems()).includes('HsmSecretsNotCopied'));
});

test('the unlock code of a separate holder is not copied to the recovery folder', async (t) => {
  const complete = readFileSync(at(secrets), 'utf8');
  const withoutCode = complete.replace(/^.*unlock-code: .*\n/gm, '');
  writeFileSync(at(secrets), withoutCode);
  const replaced = await run(`lockholm hsm unlock-code replace ${loginWith(secrets)}`, company);
  const [, code] = /New unlock code: (.*)/.exec(replaced) ?? assert.fail(replaced);
  t.after(() => writeFileSync(at(secrets), complete.replace(/^unlock-code: .*/m, `unlock-code: ${code}`)));
  assert.equal(readFileSync(at(secrets), 'utf8'), withoutCode);
});

test('a tenant’s HSM host uses its own recovery folder, and its doctor reports secrets that stay on it', async (t) => {
  const host = { ...tenant, HOME: at('host') };
  mkdirSync(host.HOME);
  const flags = `--provider nobody --listen ${await freeAddress()} --recovery-folder disk/tenant`;
  const printed = await run(`lockholm init --as tenant-hsm-host --profile shop ${flags}`, host);
  const folder = at('host/lockholm-hsms');
  const machine = await spawnHsmMachine(['serve', '--config', join(folder, 'lockholm.yaml')], folder, host);
  t.after(() => machine.stop());
  const doctor = async () => (await runPrinted('lockholm doctor', { cwd, env: host })).output;
  const recoveryKeysIn = (name: string) =>
    globSync(`${name}/cluster-*.txt`, { cwd }).map((file) => readSecretsFile(at(file))?.recoveryKey);
  const { identity } = await readRecoveryKey(at('disk/tenant/recovery-key.txt'));

  await run(printedCommand(printed, 'key-store create'), host);
  assert.deepEqual(recoveryKeysIn('disk/tenant'), [identity]);
  assert.doesNotMatch(await doctor(), /only known copy/);

  await run('lockholm key-store create second --secrets host/secrets', host);
  assert.deepEqual(recoveryKeysIn('host/secrets'), [identity]);
  assert.match(await doctor(), /only known copy/);

  rmSync(at('disk/tenant'), { recursive: true });
  assert.match(await run('lockholm key-store create third', host, 2), /not connected.*--secrets/s);
});

test('the recovery folder and the backup alone bring back an object, with the printed commands', async () => {
  await run('lockholm key create older --key-store old', company);
  const api = await open();
  await api.s3({ method: 'PUT', bucket: 'papers' });
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': 'alias/papers',
  };
  await api.s3({ method: 'PUT', bucket: 'papers', key: 'plan', headers, body: 'the plan' });
  await stop();
  rmSync(at('machine'), { recursive: true });
  mkdirSync(at('machine/home'), { recursive: true });

  const restored = await run('lockholm init --folder machine/server --restore disk/safe', home);
  await start();
  const promoted = await run(`${printedCommand(restored, 'recover')} --yes`, home, 3);
  // A restored data folder has no profile that names the CA.
  await waitAt(`https://127.0.0.1:${port}`);
  await run(`${exportIn(promoted)}\n${printedCommand(promoted, at(secrets))}`, home);
  const owner = { ...company, AWS_SHARED_CREDENTIALS_FILE: at('disk/safe/credentials') };
  const reader = await open(owner);
  assert.equal(String((await reader.s3({ method: 'GET', bucket: 'papers', key: 'plan' })).body), 'the plan');
  assert.equal(existsSync(at('machine/home/lockholm-secrets')), false);
  // The commands in `lockholm status` work as well as those of the promotion.
  const status = await run('lockholm status --check', home, 1);
  await run(`${exportIn(status)}\n${printedCommand(status, 'key-store unlock')}`, home);
  await assertKeyWorks('alias/older', owner);
});
