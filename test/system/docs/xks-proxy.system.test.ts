/** docs/kms/xks.md#serve-a-key-to-aws-kms, run as a reader would. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { EncryptCommand, GetKeyPolicyCommand, PutKeyPolicyCommand } from '@aws-sdk/client-kms';
import { s3Caller } from '../../s3/s3-raw.ts';
import { succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import {
  blockWith,
  lockholmFunction,
  readSection,
  runShell,
  sectionBlocks,
} from '../../support/documents.ts';
import { freeAddress } from '../../support/free-address.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { certificateFor } from '../../support/xks-proxy.ts';
import { clientEnvironment, kmsClient } from '../clients/environment.ts';

// Subjects: src/xks/ src/cli/commands/xks
await requirePrograms('python-clients', 'bash');

const PAGE = 'docs/kms/xks.md';
const SECTION = 'Serve a key to AWS KMS';

test('the commands of the page create, change and remove a proxy', async (t) => {
  const server = await startServer({ args: ['--xks-listen=127.0.0.1:0'] });
  t.after(server.stop);
  const cwd = dirname(server.data);
  const env = { ...clientEnvironment(server), XDG_STATE_HOME: cwd, LOCKHOLM_DATA: server.data };
  const script = [lockholmFunction, ...sectionBlocks(PAGE, SECTION)]
    .join('\n')
    .replace('$OLD_ID', () => "$(grep -o 'XKSA[A-Z2-7]*' aws.xks.json | head -1)");
  const { code, stdout, stderr } = await runShell(script, { cwd, env });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /payroll: arn:\S+, usage decrypt/);
  assert.match(stdout, /--xks-proxy-uri-endpoint https:\/\/HOST /);
  assert.match(stdout, /which was never used/);
  assert.match(stdout, /^Yes, until revoked\. AWS can /m);
  assert.doesNotMatch(stdout, /Other accounts/);
  assert.match(stdout, /The proxy aws was deleted/);
});

test('a second server runs the printed aws commands, each group in a new shell', async () => {
  await using closing = new AsyncDisposableStack();
  const cwd = closing.adopt(await temporaryFolder(), ({ remove }) => remove()).path;
  const start = async (...args: readonly string[]) =>
    closing.adopt(await startServer({ args: [...args] }), async (server) => void (await server.stop()));
  const page = readSection(PAGE, SECTION);
  const address = await freeAddress();
  const port = address.split(':')[1] ?? '';
  const { cert, key } = certificateFor('localhost');
  const allowed = /^localhost: .*$/m.exec(page)?.[0] ?? '';
  await writeFile(join(cwd, 'xks.pem'), cert);
  await writeFile(join(cwd, 'xks.key'), key, { mode: 0o600 });
  await writeFile(
    join(cwd, 'allow.yaml'),
    allowed.replace('5000', '60000').replace('port: 8443', `port: ${port}`),
  );
  const home = await start(
    `--xks-listen=${address}`,
    `--xks-url=https://localhost:${port}`,
    `--xks-tls-cert=${join(cwd, 'xks.pem')}`,
    `--xks-tls-key=${join(cwd, 'xks.key')}`,
  );
  const provider = await start(`--xks-allow-list=${join(cwd, 'allow.yaml')}`);
  const run = (...args: readonly string[]) =>
    lockholm([...args, '--data', home.data], { cwd, env: { XDG_STATE_HOME: cwd } });
  async function atHome(command: string): Promise<string> {
    const { code, stdout, stderr } = await run(...command.split(' '));
    assert.equal(code, 0, stderr);
    return stdout;
  }
  async function atProvider(printed: string): Promise<string> {
    const script = printed.match(/^ +(?:store=|aws |--).*$/gm)?.join('\n') ?? 'false';
    const { code, stdout, stderr } = await runShell(script, { cwd, env: clientEnvironment(provider) });
    assert.equal(code, 0, stderr);
    return stdout;
  }
  const keyIn = (text: string): string => /arn:aws:kms:[\w:/-]+/.exec(text)?.[0] ?? '';

  const created = await atHome('xks create aws');
  const homeKey = keyIn(created);
  const KeyId = keyIn(await atProvider(created));
  assert.match(await atProvider(await atHome('xks add-key aws payroll')), /"Id": "payroll"/);

  const homeKms = kmsClient(home);
  const providerKms = kmsClient(provider);
  const encrypt = () => providerKms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('a') }));
  await encrypt();
  const name = { KeyId: homeKey, PolicyName: 'default' };
  const policy = JSON.parse((await homeKms.send(new GetKeyPolicyCommand(name))).Policy ?? '');
  policy.Statement.push(JSON.parse(/^```json\n(.*?)^```/ms.exec(page)?.[1] ?? ''));
  await homeKms.send(new PutKeyPolicyCommand({ ...name, Policy: JSON.stringify(policy) }));
  await assert.rejects(encrypt(), /denied access/);
  const s3 = s3Caller(provider);
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': KeyId,
  };
  succeeded(await s3('PUT', '/data'));
  succeeded(await s3('PUT', '/data/a', { headers, body: 'a' }));

  // AWS's hosts switch to a new credential only after some time (XKS Proxy API specification, "SigV4
  // credentials rotation"). Until the provider is updated, it stands for a host that has not switched.
  const [rotate = '', list = '', revoke = ''] = blockWith(PAGE, 'xks rotate')
    .split(/\n?lockholm /)
    .slice(1);
  const rotated = await atHome(rotate);
  const [oldId = ''] = /XKSA\w+/.exec(rotated) ?? [];
  const lastUseOfOld = async () =>
    new RegExp(`${oldId}, last used (\\S+)`).exec(await atHome(list))?.[1] ?? assert.fail(list);
  const beforeCall = await lastUseOfOld();
  succeeded(await s3('GET', '/data/a'));
  assert.notEqual(await lastUseOfOld(), beforeCall);
  await atProvider(rotated);
  const afterSwitch = await lastUseOfOld();
  succeeded(await s3('GET', '/data/a'));
  assert.equal(await lastUseOfOld(), afterSwitch);
  const revoked = await atHome(revoke.replace('"$OLD_ID"', oldId));
  succeeded(await s3('GET', '/data/a'));

  const [, last] = /still accepts (\w+)\./.exec(revoked) ?? [];
  assert.match(await atHome(`xks revoke aws ${last}`), /its last credential/);
  assert.equal((await s3('GET', '/data/a')).status, 400);
  const { stdout } = await run('custody', 'ask', 'xks-provider', homeKey, '--steps');
  assert.match(stdout, /^Not known\. AWS may have kept.*delete it there/ms);

  const withPort = await run(
    'key-store',
    'create',
    'a',
    `--proxy=https://localhost:${port}`,
    '--proxy-file=new.xks.json',
  );
  assert.match(withPort.stderr, /a port other than 443 in the server's xks-allow-list/);
});
