/** `lockholm init` with sign-in, by the commands of docs/deployment/production-setup.md. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { globSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import type { JWTPayload } from 'jose';
import { parse } from 'yaml';
import { createFetch } from '../../src/base/net/fetch.ts';
import { DIRECT } from '../../src/base/net/outgoing.ts';
import { landlockAbi } from '../../src/base/processes/landlock.ts';
import { createCompany } from '../../src/cli/setup/company.ts';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { credentialsIn, parseSection } from '../../src/platform/bucket/aws-files.ts';
import { lockholm } from '../support/command-line.ts';
import { establishCustodians, runFile, signedBy } from '../support/custodians.ts';
import { shellBlocks } from '../support/documents.ts';
import { freeAddress } from '../support/free-address.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { type ProductionServer, startProductionServer } from '../support/production-server.ts';
import { openTestAuthority } from '../support/test-authority.ts';
import { certificateFor } from '../support/xks-proxy.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-provider-'));
after(() => rmSync(folder, { recursive: true, force: true }));
const provider = await startOidcIssuer((await openTestAuthority(folder)).issue([]));
after(provider.stop);

const [first = '', later = ''] = shellBlocks('docs/deployment/production-setup.md').flatMap((block) =>
  (block.match(/--sign-in .*admins/) ?? []).map((flags) =>
    flags.replace('https://id.example.com', `${provider.url}/honest --sign-in-ca ${authorityPath(folder)}`),
  ),
);
const providerFlags = later.replace(' --administrators admins', '');

/** Returns the ARN of the session that a token with these claims gets, or else the error. */
async function signIn(url: string, { ca }: ProductionServer, account: string, claims: JWTPayload) {
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `arn:aws:iam::${account}:role/administrators`,
    RoleSessionName: 'chosen',
    WebIdentityToken: await provider.token({ email: 'ana@example.com', email_verified: true, ...claims }),
  });
  const response = await createFetch({ ...DIRECT, ca })(url, { method: 'POST', body });
  const text = await response.text();
  return /<Arn>([^<]+)/.exec(text)?.[1] ?? text;
}

test('after one init, the members of one group administer the company’s account', async (t) => {
  const url = `https://${await freeAddress()}`;
  const account = '111122223333';
  const server = await startProductionServer(`--public-url ${url} --account ${account} ${first}`);
  t.after(server.stop);
  const fingerprint = new X509Certificate(server.ca).fingerprint256.replaceAll(':', '').toLowerCase();
  assert.ok(server.summary.endsWith(`lockholm login ${url} --fingerprint ${fingerprint}\n`), server.summary);
  assert.equal(
    await signIn(url, server, account, { groups: ['staff', 'admins'] }),
    `arn:aws:sts::${account}:assumed-role/administrators/ana@example.com`,
  );
  for (const claims of [{ groups: ['staff'] }, { groups: [] }, {}])
    assert.match(await signIn(url, server, account, claims), /AccessDenied/);

  // This is the way in while the provider is down.
  const env = { AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile };
  const created = await lockholm(['key', 'create', 'papers', '--profile', 'company', '--json'], { env });
  assert.match(created.stdout, new RegExp(`:${account}:key/`), created.stderr);

  const unit = readFileSync(join(dirname(server.config), 'lockholm-check.service'), 'utf8');
  const [, weekly = ''] = /^ExecStart=\S+ (audit .*)/m.exec(unit) ?? [];
  await server.run('audit checkpoint');
  const verified = await lockholm(weekly.split(' '), { env: { XDG_STATE_HOME: folder } });
  assert.equal(verified.code, 0, verified.stderr);
  // It parses what the API process writes, so it must be unable to read the seal.
  const [saved = ''] = globSync(join(folder, 'lockholm/checkpoints/*'));
  rmSync(saved);
  symlinkSync(parse(readFileSync(server.config, 'utf8')).seal, saved);
  const linked = await lockholm(weekly.split(' '), { env: { XDG_STATE_HOME: folder } });
  assert.equal(linked.code, 1);
  if (landlockAbi() > 0) assert.match(linked.stderr, /EACCES|permission/i);

  // This stands for a systemd whose timer runs, and whose last check has failed.
  const states = 'case "$*" in *.timer*) echo ActiveState=active;; *) echo ActiveState=failed;; esac';
  writeFileSync(join(folder, 'systemctl'), `#!/bin/sh\n${states}\n`, { mode: 0o755 });
  const { stdout } = await lockholm(['doctor', '--config', server.config], { env: { PATH: folder } });
  assert.match(stdout, /^PROBLEM timer: .*\n +systemctl --user start lockholm-check$/m);

  // Offboarding advises revoking the access key that emergency access needs.
  const findAdvice = async () =>
    /^PROBLEM recovery\S*: .*\n +lockholm (.*)/m.exec((await server.run('doctor')).stdout)?.[1];
  const profiles = readFileSync(server.credentialsFile, 'utf8');
  const revoked = credentialsIn(parseSection(profiles, 'company')) ?? assert.fail(profiles);
  assert.doesNotMatch(stdout, /^PROBLEM recovery/m);
  assert.equal((await server.run(`account access-key deactivate ${revoked.accessKeyId}`)).code, 0);
  const advice = (await findAdvice()) ?? assert.fail('doctor passes a revoked key');
  const replaced = await lockholm(advice.split(' '));
  const printedValue = (name: string) => new RegExp(`${name} = (\\S+)`).exec(replaced.stdout)?.[1] ?? '';
  writeFileSync(
    server.credentialsFile,
    profiles
      .replace(revoked.accessKeyId, printedValue('aws_access_key_id'))
      .replace(revoked.secretAccessKey, printedValue('aws_secret_access_key')),
  );
  assert.equal(await findAdvice(), undefined);
  assert.equal((await lockholm(['key', 'list', '--profile', 'company'], { env })).code, 0);
});

test('a running server gets sign-in without a restart, and no role is overwritten', async (t) => {
  const url = `https://${await freeAddress()}`;
  const server = await startProductionServer(`--public-url ${url}`);
  t.after(server.stop);
  const safe = dirname(server.credentialsFile);
  const init = (flags: string, env = {}) =>
    lockholm(`init --folder ${dirname(server.config)} ${providerFlags} ${flags}`.split(' '), { env });
  const people = '--administrators admins,Ben@Example.com';

  const added = await init(people);
  assert.equal(added.code, 0, added.stderr);
  assert.match(added.stdout, /group admins .*user Ben@Example\.com /s);
  assert.equal(readFileSync(join(safe, 'lockholm.yaml'), 'utf8'), readFileSync(server.config, 'utf8'));
  const ben = { sub: 'ben', email: 'ben@example.com' };
  assert.match(await signIn(url, server, '000000000000', ben), /administrators\/ben@example\.com$/);

  const env = { AWS_SHARED_CREDENTIALS_FILE: join(folder, 'credentials') };
  renameSync(server.credentialsFile, env.AWS_SHARED_CREDENTIALS_FILE);
  assert.match((await init(people)).stderr, /give --profile/);
  const other = await init('--administrators staff --profile default', env);
  assert.match(other.stderr, /exists with another trust policy/);
  assert.match(await signIn(url, server, '000000000000', { groups: ['staff'] }), /AccessDenied/);

  const doctor = async () =>
    /^PROBLEM sign-in: .*\n +lockholm (.*)/m.exec(
      (await lockholm(['doctor', '--config', server.config])).stdout,
    );
  assert.equal(await doctor(), null);
  const role = 'arn:aws:iam::000000000000:role/administrators';
  await lockholm(['policy', 'remove-statement', role, '0', '1', '--config', server.config], { env });
  const [, printed = ''] = (await doctor()) ?? assert.fail('doctor passes, although no one can sign in');
  const repair = printed.replace('GROUP', 'staff').replace('PROFILE', 'default');
  const repaired = await lockholm(repair.split(' '), { env });
  assert.match(repaired.stderr, /add --replace-trust yes/);
  const replaced = await lockholm(`${repair} --replace-trust yes`.split(' '), { env });
  assert.equal(replaced.code, 0, replaced.stderr);
  assert.match(await signIn(url, server, '000000000000', { groups: ['staff'] }), /assumed-role/);

  // For a company, the command also repeats its jurisdictions, and so changes no declaration.
  const company = '--sign-in-operator Acme --sign-in-jurisdiction IE,US';
  assert.equal((await init(`--administrators staff --profile default ${company}`, env)).code, 0);
  const declared = readFileSync(server.config, 'utf8');
  await lockholm(['policy', 'remove-statement', role, '0', '--config', server.config], { env });
  const again = (await doctor())?.[1]?.replace('GROUP', 'staff').replace('PROFILE', 'default');
  const followed = await lockholm(`${again} --replace-trust yes`.split(' '), { env });
  assert.equal(followed.code, 0, followed.stderr);
  const undated = (text: string) => text.replaceAll(/\d{4}-\d\d-\d\d/g, '');
  assert.equal(undated(readFileSync(server.config, 'utf8')), undated(declared));
});

test('under custodians, added sign-in waits for their approval, and init says all that remains', async (t) => {
  const url = `https://${await freeAddress()}`;
  const account = '111122223333';
  const server = await startProductionServer(`--public-url ${url} --account ${account}`);
  t.after(server.stop);
  // A run that was interrupted before it saved the company's keys continues with a new one.
  const { credentialsFile } = server;
  writeFileSync(credentialsFile, readFileSync(credentialsFile, 'utf8').split('\n[company]')[0] ?? '');
  await createCompany(server.data, account, credentialsFile, '');
  await establishCustodians(server.data);
  const init = () => lockholm(`init --folder ${dirname(server.config)} ${later}`.split(' '));
  const admin = { groups: ['admins'] };

  const added = await init();
  assert.equal(added.code, 0, added.stderr);
  assert.match(added.stdout, /lockholm admin reload --request .*lockholm login/s);
  assert.match(await signIn(url, server, account, admin), /<Code>/);

  const request = join(folder, 'sign-in.json');
  const drafted = await server.run(`admin reload --request ${request} --by ana --reason test`);
  assert.equal(drafted.code, 0, drafted.stderr);
  await runFile(server.data, signedBy(JSON.parse(readFileSync(request, 'utf8')), 'ana', 'ben'));
  assert.match(await signIn(url, server, account, admin), /assumed-role\/administrators/);
  const repeated = await init();
  assert.equal(repeated.code, 0, repeated.stderr);
  assert.doesNotMatch(repeated.stdout, /custodians/);
});

test('an interrupted run that had only the flags for sign-in asks for its other answers again', async () => {
  const interrupted = mkdtempSync(join(folder, 'interrupted-'));
  const settings = `data: data\nsign-in: ${provider.url}/honest\nsign-in-client: lockholm\n`;
  writeFileSync(join(interrupted, 'lockholm.yaml'), settings);
  const { stderr } = await lockholm(`init --folder ${interrupted} ${later}`.split(' '));
  assert.match(stderr, /no terminal.*--jurisdiction/s);
});

test('init prints how it has interpreted each administrator, and asks for the claim of Entra ID', async () => {
  const site = `--folder ${join(folder, 'planned')} --allow-single-disk yes --jurisdiction DE --provider nobody --dry-run`;
  const ports = '--listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --console-listen off';
  const init = (flags: string) => lockholm(`init ${site} ${ports} ${providerFlags} ${flags}`.split(' '));
  const planned = await init('--administrators admins,ana@example.com,group:ops@example.com,user:ben');
  assert.match(
    planned.stdout + planned.stderr,
    /group admins .*claim groups.*user ana@example.com .*claim email.*group ops@example.com .*user ben /s,
  );
  assert.match((await init('--administrators group:')).stderr, /group: has no name/);
  const entra =
    'https://login.microsoftonline.com/1/v2.0 --sign-in-operator Microsoft --sign-in-jurisdiction US';
  assert.match(
    (await init(`--sign-in ${entra} --administrators admins`)).stderr,
    /--sign-in-claim preferred_username/,
  );
});

test('doctor names an expired sign-in-ca, and an issuer whose other clients need no person', async () => {
  const issuer = `${provider.url}/honest`;
  const env = {
    LOCKHOLM_SIGN_IN: issuer,
    LOCKHOLM_SIGN_IN_CLIENT: 'lockholm',
    LOCKHOLM_SIGN_IN_CA: new X509Certificate(certificateFor('127.0.0.1', -0.01).cert).raw.toString('base64'),
    LOCKHOLM_WEB_IDENTITY_ISSUERS: issuer,
  };
  const { stdout } = await lockholm(['doctor', '--json', '--data', join(folder, 'stopped')], { env });
  const findings: { Check: string; Level: string }[] = JSON.parse(stdout).Findings;
  const levels = findings.filter(({ Check }) => Check === 'sign-in').map(({ Level }) => Level);
  // The account can be checked only while the server runs. That CA also fails to verify the provider.
  assert.deepEqual(levels, ['skipped', 'problem', 'problem', 'note']);
});
