/**
 * The commands and settings of docs/deployment/seal-and-auto-unseal.md, with a TPM, another KMS, two PKCS#11
 * modules and a quorum.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { anyCaller, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { freeAddress } from '../support/free-address.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { createToken, tokenPrograms } from '../support/tokens.ts';
import { root } from '../system/clients/environment.ts';
import { sealWhen, sendShares, shareHolders, shareOf, twoOfThree } from './commands.ts';

await requirePrograms('age', 'bash', 'python-clients', 'swtpm', 'tpm2_hmac', ...tokenPrograms);

const page = readFileSync(join(root, 'docs/deployment/seal-and-auto-unseal.md'), 'utf8');
const sections = page.split(/^##+ /m);
const blocks = (heading: string, kind: 'sh' | 'yaml'): string =>
  [
    ...(sections.find((text) => text.startsWith(`${heading}\n`)) ?? assert.fail(heading)).matchAll(
      /^```(\w+)\n([^`]*)```$/gm,
    ),
  ]
    .flatMap(([, found, text]) => (found === kind ? [text] : []))
    .join('');

/** A server with one ciphertext and a settings file. */
async function startSealed(
  t: TestContext,
  variables: Readonly<Record<string, string>> = {},
  settings = '{}',
) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-seal-'));
  const data = join(folder, 'data');
  const config = join(folder, 'lockholm.yaml');
  const PATH = [join(root, 'test/.cache/venv/bin'), process.env.PATH].join(delimiter);
  const env = { ...programEnvironment, PATH, ...variables };
  const configure = (text: string) => writeFileSync(config, text);
  const start = (...args: string[]) => startServer({ data, env, args: ['--config', config, ...args] });
  configure(settings);
  let server: TestServer = await start();
  t.after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  const kms = async (name: string, input = {}) =>
    JSON.parse(succeeded(await anyCaller(server)(`kms:${name}`, input)));
  const keyId: string = (await kms('CreateKey')).KeyMetadata.KeyId;
  const { CiphertextBlob } = await kms('Encrypt', {
    KeyId: keyId,
    Plaintext: 'a2VwdA==',
  });
  return {
    folder,
    data,
    keyId,
    configure,
    operator: (name: string, input = {}) => callUnchecked(data, name, input),
    async shell(script: string): Promise<string> {
      const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${script}`, { cwd: folder, env });
      assert.equal(code, 0, stderr);
      return stdout;
    },
    /**
     * Restarts the server, and checks the ciphertext. The callbacks run while it is stopped and while it
     * starts.
     */
    async restart(starting?: () => Promise<unknown>, stopped?: () => unknown, ...args: string[]) {
      await server.stop();
      await stopped?.();
      const started = start(...args);
      await starting?.().catch((error: unknown) => {
        process.kill(Number(readFileSync(join(data, 'lock.pid'), 'utf8')), 'SIGKILL');
        started.catch(() => undefined);
        throw error;
      });
      server = await started;
      assert.equal((await kms('Decrypt', { CiphertextBlob })).Plaintext, 'a2VwdA==');
    },
  };
}

const problemOf = async (data: string): Promise<string> =>
  (await sealWhen(data, ({ Slots }) => Slots[0]?.Problem)).Slots[0]?.Problem ?? '';

test('two of three share holders unseal a server, which is alive and not ready until then', async (t) => {
  const site = await startSealed(
    t,
    Object.fromEntries(shareHolders.map(({ Name, Recipient }) => [Name.toUpperCase(), Recipient])),
  );
  const { data, folder } = site;
  for (const { Name, identity } of shareHolders)
    writeFileSync(join(folder, `${Name}.key`), `# a comment\n${identity}\n`);
  assert.match(
    await site.shell(blocks('Manual unseal with Shamir shares', 'sh')),
    /has not been verified.*verified.*removed slot file/s,
  );
  for (const [mistake, advice] of [
    ['echo "$ANA" > ana.pub; lockholm seal unseal --identity ana.pub', /no unencrypted private key/],
    ['lockholm seal share ben | lockholm seal unseal', /age --decrypt/],
    ['lockholm seal add quorum "ana=$ANA" "ben=$BEN"', /needs --threshold/],
  ] as const)
    assert.match(await site.shell(`${mistake} 2>&1 || true`), advice);
  const old = await shareOf('cho', await sealWhen(data, () => true));
  await site.shell(blocks('Rotate the seal and the root key', 'sh'));
  const isOpenOnDisk = async () =>
    /Stolen server +Yes, permanently/.test(await site.shell(`lockholm custody report ${site.keyId}`));
  assert.ok(await isOpenOnDisk(), 'the earlier seal has a removed file slot');
  assert.match(
    await site.shell('lockholm status --details'),
    /an earlier seal with the slot file can still decrypt/,
  );
  assert.match(
    await site.shell(`lockholm custody ask "stolen disk" ${site.keyId} --steps || true`),
    /remove everything from the machine that can unseal the server.*mv DATA_FOLDER\/seal\.generation-1 /s,
  );
  const moved = join(folder, 'moved-seal');
  const open = async () => {
    await sealWhen(data, ({ Sealed }) => Sealed);
    assert.match(
      await site.shell('lockholm admin wait --timeout 0.1 2>&1 || true'),
      /waits for 2 more of ana/,
    );
    await sendShares(data, 'ana', 'ben');
  };
  await site.restart(open, () => cpSync(join(data, 'seal'), moved), '--seal', moved);
  assert.ok(await isOpenOnDisk(), 'the earlier seal has stayed in the data folder');
  rmSync(join(data, 'seal.generation-1'));
  assert.ok(!(await isOpenOnDisk()));
  const asTenant =
    'AWS_SHARED_CREDENTIALS_FILE=data/credentials AWS_CONFIG_FILE=data/config lockholm custody report';
  assert.match(await site.shell(asTenant), /share\s+of\s+the\s+seal\s+could\s+act\s+together/);

  const admin = await freeAddress();
  const unseal = async () => {
    await sealWhen(data, ({ Sealed }) => Sealed);
    const get = (path: string) => fetch(`http://${admin}${path}`);
    assert.deepEqual([(await get('/livez')).status, (await get('/readyz')).status], [200, 503]);
    assert.match(await (await get('/metrics')).text(), /lockholm_problem\{kind="Sealed"\} 1/);
    assert.match(await site.shell('lockholm seal unseal --identity ana.key'), /1 more of ben, cho/);
    await sendShares(data, 'ana');
    const wrong = await lockholm(['seal', 'unseal', '--data', data], { input: old });
    assert.match(wrong.stderr, /The share of cho is wrong/);
    const status = await lockholm(['status', '--details', '--data', data]);
    assert.equal(status.code, 1);
    assert.match(status.stderr, /sealed. It waits for 1 more of ben, cho/);
    assert.match(await site.shell('lockholm seal unseal --identity cho.key'), /The server is unsealed/);
  };
  await site.restart(unseal, undefined, '--admin-listen', admin);
  assert.match(
    await (await fetch(`http://${admin}/metrics`)).text(),
    /lockholm_seal_slots\{kind="quorum"\} 1/,
  );
  const journal = await site.shell('lockholm audit tail --json');
  assert.match(journal, /"SealOpened".*"holders":\["ana","cho"\]|"holders":\["ana","cho"\].*"SealOpened"/);
  assert.doesNotMatch(journal, /lockholm-share/);
});

for (const kind of ['softhsm-cbc', 'nss'] as const)
  test(`a key in ${kind} seals the data, and the quorum recovers it when the device is lost`, async (t) => {
    using token = createToken(kind);
    const { module, environment, parameters } = token.settings;
    const site = await startSealed(t, environment);
    const { data } = site;
    site.configure(
      blocks('Auto-unseal with a hardware HSM (PKCS#11)', 'yaml')
        .replace('token=seal', `token=${token.settings.token}`)
        .replace('/usr/lib/softhsm/libsofthsm2.so', module)
        .replace(
          '/var/lib/lockholm-pin',
          `${token.pinFile}${parameters ? `&x-parameters=${encodeURIComponent(parameters)}` : ''}`,
        ),
    );
    await site.shell(blocks('Auto-unseal with a hardware HSM (PKCS#11)', 'sh'));
    assert.match(
      token.tool('--list-objects'),
      /label: +lockholm-seal.*Usage: +encrypt, decrypt\n.*never extractable/s,
    );
    await site.operator('RemoveSealSlot', { Id: 'file' });
    await site.operator('AddSealSlot', twoOfThree);
    await site.operator('RotateSeal');
    await sealWhen(data, ({ Rotating }) => !Rotating);

    // The file gets the right PIN back but keeps its time, so any further attempt would open the seal.
    const setPin = (pin: string, time: number) => {
      writeFileSync(token.pinFile, pin);
      utimesSync(token.pinFile, time, time);
    };
    const correctPin = async () => {
      assert.match(await problemOf(data), /refused the PIN/);
      setPin(token.pin, 1);
      cpSync(join(data, 'seal'), join(site.folder, 'copy'));
      const drill = 'backup drill --config lockholm.yaml --data data --seal copy --backup none'.split(' ');
      assert.match(
        (await lockholm(drill, { cwd: site.folder, env: { ...environment } })).stderr,
        /refused the PIN/,
      );
      const marked = statSync(join(data, 'seal-pin-refused')).mtimeMs;
      await sendShares(data, 'ana', 'ben');
      await sealWhen(data, () => existsSync(join(data, 'api-lock.pid')));
      await waitFor('the server to answer', () =>
        site.operator('GetStatus').then(
          () => true,
          () => false,
        ),
      );
      await assert.rejects(site.operator('RotateSeal'), /refused the PIN/);
      assert.equal(statSync(join(data, 'seal-pin-refused')).mtimeMs, marked);
      setPin(token.pin, 2);
    };
    await site.restart(correctPin, () => setPin('a-wrong-pin', 1));
    await site.restart();

    const recover = async () => {
      assert.match(await problemOf(data), /no token|cannot be used/);
      await sendShares(data, 'ben', 'cho');
    };
    await site.restart(recover, token.unplug);
    await assert.rejects(
      site.operator('RemoveSealSlot', { Id: 'quorum-1' }),
      /no other slot has been verified/,
    );
    await site.operator('RemoveSealSlot', { Id: 'pkcs11' });
  });

test('a TPM seals the data, and a copy of the folder stays sealed without it', async (t) => {
  const state = mkdtempSync(join(tmpdir(), 'lockholm-tpm-'));
  const socket = join(state, 's');
  const tpm = spawn('swtpm', [
    'socket',
    '--tpm2',
    '--tpmstate',
    `dir=${state}`,
    '--flags',
    'startup-clear',
    '--server',
    `type=unixio,path=${socket}`,
    '--ctrl',
    `type=unixio,path=${socket}.ctrl`,
  ]);
  t.after(async () => {
    tpm.kill();
    await once(tpm, 'exit');
    rmSync(state, { recursive: true });
  });
  await waitFor('the sockets of the TPM', async () => existsSync(socket) && existsSync(`${socket}.ctrl`));
  const site = await startSealed(t, { TPM2TOOLS_TCTI: `swtpm:path=${socket}` });
  await site.shell(blocks('Auto-unseal with a TPM', 'sh'));
  site.configure(blocks('Auto-unseal with a TPM', 'yaml'));
  await site.shell(
    `${blocks('Auto-unseal with a command', 'sh')}lockholm seal remove file\nlockholm seal rotate --yes`,
  );
  assert.equal((await sealWhen(site.data, () => true)).Slots[0]?.Fixed, false);

  const copy = join(site.folder, 'copy');
  await site.restart(undefined, () => cpSync(site.data, copy, { recursive: true }));
  const stolen = startServer({ data: copy, args: ['--config', join(site.folder, 'lockholm.yaml')] });
  assert.match(await problemOf(copy), /its program exited/);
  process.kill(Number(readFileSync(join(copy, 'lock.pid'), 'utf8')), 'SIGTERM');
  await assert.rejects(stolen, /ended with 0.*It waits for the slot command/s);
});

test('another KMS seals the data, and the server opens when its key is enabled again', async (t) => {
  const other = await startServer();
  t.after(() => other.stop());
  const site = await startSealed(t, {
    AWS_SHARED_CREDENTIALS_FILE: other.credentialsFile,
    AWS_CONFIG_FILE: other.configFile,
  });
  const KeyId = (
    await site.shell(`${blocks('Auto-unseal with AWS KMS or another KMS', 'sh')}echo "$key"`)
  ).trim();
  site.configure(blocks('Auto-unseal with AWS KMS or another KMS', 'yaml'));
  await site.shell(`${blocks('Auto-unseal with a command', 'sh')}lockholm seal remove file`);
  await anyCaller(other)('kms:DisableKey', { KeyId });
  const failing = await site.shell('lockholm seal show --check || lockholm status --check || true');
  assert.match(failing, /command does not open.*SealSlotFailing/s);
  const enable = async () => {
    assert.match(await problemOf(site.data), /DisabledException/);
    succeeded(await anyCaller(other)('kms:EnableKey', { KeyId }));
  };
  await site.restart(enable);
});

test('a new folder on a mounted secret never has a file slot, and its seal may be a readable link', async (t) => {
  const mount = mkdtempSync(join(tmpdir(), 'lockholm-secret-'));
  t.after(() => rmSync(mount, { recursive: true }));
  writeFileSync(join(mount, '..key'), randomBytes(32));
  symlinkSync('..key', join(mount, 'key'));
  const site = await startSealed(
    t,
    {},
    blocks('Auto-unseal with a Kubernetes Secret', 'yaml').replace('/run/secrets/lockholm', mount),
  );
  const { Slots, RemovedSlots } = await sealWhen(site.data, () => true);
  assert.deepEqual([Slots.map(({ Id, Fixed }) => [Id, Fixed]), RemovedSlots], [[['command', true]], []]);
  await site.restart(undefined, () => {
    renameSync(join(site.data, 'seal'), join(mount, '..seal'));
    chmodSync(join(mount, '..seal'), 0o644);
    symlinkSync(join(mount, '..seal'), join(site.data, 'seal'));
  });
  await assert.rejects(site.operator('RotateSeal'), /cannot be changed: it is a symbolic link/);
});
