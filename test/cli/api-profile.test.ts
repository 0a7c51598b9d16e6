import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { connectProfile } from '../../src/aws-clients/profile.ts';
import { noProfiles } from '../../src/aws-profiles/files.ts';
import { resolveProfile } from '../../src/aws-profiles/resolve.ts';
import { findServer, loadProfile, untrustedAdvice } from '../../src/cli/client/api-profile.ts';
import { resolveSource } from '../../src/migration/source-profile.ts';

test('the advice for an unknown CA overwrites only a profile’s file with one certificate', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-ca-'));
  const path = join(folder.path, 'bundle.pem');
  writeFileSync(join(folder.path, 'config'), `[default]\nca_bundle = ${path}\n`);
  const adviceFor = async (certificates: number, env = {}) => {
    writeFileSync(path, `other content\n${rootCertificates.slice(0, certificates).join('\n')}`);
    const profile = resolveProfile(noProfiles(['config', 'credentials']), undefined, env);
    const { caFile } = await findServer({ data: folder.path }, env, profile);
    return untrustedAdvice({ code: 'SELF_SIGNED_CERT_IN_CHAIN' }, caFile) ?? '';
  };
  assert.match(await adviceFor(1), /cp ca\.pem/);
  assert.match(await adviceFor(2), /name it in the profile's ca_bundle\.$/);
  assert.match(await adviceFor(0), /name it in the profile's ca_bundle\.$/);
  // The variable may name an unrelated CA, such as that of a company's proxy.
  assert.match(
    await adviceFor(1, { AWS_CA_BUNDLE: path }),
    /unset AWS_CA_BUNDLE.*name it in AWS_CA_BUNDLE\.$/s,
  );
});

test('a missing CA file stops only a call over HTTPS', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-ca-'));
  const find = (scheme: string) => {
    const settings = `endpoint_url = ${scheme}://127.0.0.1:1\nca_bundle = ${join(folder.path, 'none.pem')}`;
    writeFileSync(join(folder.path, 'config'), `[default]\n${settings}\n`);
    const profile = resolveProfile(noProfiles(['config', 'credentials']), undefined, {});
    return findServer({ data: folder.path }, {}, profile);
  };
  assert.equal((await find('http')).url, 'http://127.0.0.1:1');
  await assert.rejects(find('https'), /none\.pem/);
});

const SERVER = 'endpoint_url = http://127.0.0.1:1\nregion = us-east-1\n';

/**
 * Returns a user's empty AWS files, a data folder, and a `credential_process` that prints the file `answer`.
 */
function createHome(t: TestContext) {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-profile-'));
  t.after(() => folder.remove());
  const at = (name: string) => join(folder.path, name);
  mkdirSync(at('data'));
  const answer = (AccessKeyId: string, minutes: number) => {
    const Expiration = new Date(Date.now() + minutes * 60_000).toISOString();
    const session = { Version: 1, AccessKeyId, SecretAccessKey: 's', SessionToken: 't', Expiration };
    writeFileSync(at('answer'), JSON.stringify(session));
  };
  answer('FIRST', 60);
  return {
    data: at('data'),
    env: { AWS_CONFIG_FILE: at('config'), AWS_SHARED_CREDENTIALS_FILE: at('credentials') },
    program: `credential_process = : > '${at('ran')}'; read -r line < '${at('answer')}'; echo "$line"\n`,
    hasRun: () => existsSync(at('ran')),
    write: (name: string, text: string) => writeFileSync(at(name), text),
    answer,
  };
}

test('a credential_process runs again only when its credentials are about to expire', async (t) => {
  const { data, env, program, write, answer } = createHome(t);
  write('config', `[profile work]\n${SERVER}${program}`);
  answer('FIRST', 1);
  const { credentials, renew } = await loadProfile({ data, profile: 'work' }, env);
  assert.deepEqual(credentials, { accessKeyId: 'FIRST', secretAccessKey: 's', sessionToken: 't' });
  answer('SECOND', 60);
  assert.equal((await renew?.())?.accessKeyId, 'SECOND');
  answer('THIRD', 60);
  assert.equal((await renew?.())?.accessKeyId, 'SECOND');
});

test('a credential_process that fails has its error shown, but never its output', async (t) => {
  const { data, env, write } = createHome(t);
  const failing = 'credential_process = echo secret; echo Sign in again. >&2; exit 1';
  write('config', `[profile a]\n${SERVER}${failing}\n[profile b]\n${SERVER}credential_process = echo secret`);
  await assert.rejects(loadProfile({ data, profile: 'a' }, env), /^(?!.*secret).*Sign in again\.$/s);
  await assert.rejects(loadProfile({ data, profile: 'b' }, env), /^(?!.*secret).*printed no credentials/s);
});

test("keys in the environment win over the profile's source", async (t) => {
  const { data, env, program, write, hasRun } = createHome(t);
  write('config', `[default]\n${SERVER}${program}sso_session = other\nrole_arn = role\n`);
  const keys = { AWS_ACCESS_KEY_ID: 'OWN', AWS_SECRET_ACCESS_KEY: 's' };
  assert.equal((await loadProfile({ data }, { ...env, ...keys })).credentials.accessKeyId, 'OWN');
  assert.ok(!hasRun());
});

test('the variables of a test server never override a named profile of another server', async (t) => {
  const { data, env, program, write } = createHome(t);
  write('config', `[profile work]\n${SERVER}${program}[profile aws]\n${program}`);
  const keys = { ...env, AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'test', AWS_REGION: 'eu-west-1' };
  const all = { ...keys, AWS_ENDPOINT_URL: 'http://127.0.0.1:2' };
  const chosen = async (given: Record<string, string>, profile?: string) => {
    const { credentials, endpoint, region } = await loadProfile({ data, profile }, given);
    return `${credentials.accessKeyId} ${endpoint.port} ${region}`;
  };
  assert.equal(await chosen({ ...keys, AWS_PROFILE: 'work' }), 'FIRST 1 us-east-1');
  assert.equal(await chosen(all, 'work'), 'FIRST 1 us-east-1');
  await assert.rejects(chosen({ ...all, AWS_PROFILE: 'work' }), /unset AWS_ENDPOINT_URL /);
  assert.equal(await chosen({ ...all, AWS_PROFILE: 'aws' }), 'test 2 eu-west-1');
  assert.equal(await chosen(all), 'test 2 eu-west-1');
});

test('profiles that are the source of each other are refused', async (t) => {
  const { data, env, write } = createHome(t);
  const role = (name: string, source: string) =>
    `[profile ${name}]\n${SERVER}role_arn = role\nsource_profile = ${source}\n`;
  write('config', role('a', 'b') + role('b', 'a'));
  await assert.rejects(loadProfile({ data, profile: 'a' }, env), /circle/);
});

test('the files of a data folder, which the API process can write, never make a command run a program', async (t) => {
  const { data, env, program, write, hasRun } = createHome(t);
  write('data/config', `[default]\n${SERVER}${program}`);
  write('data/credentials', `[default]\n${program}aws_access_key_id = HALF\n`);
  await assert.rejects(loadProfile({ data }, env), /No credentials/);
  write('data/credentials', `[default]\n${program}`);
  for (const named of [
    { AWS_CONFIG_FILE: join(data, 'config') },
    { AWS_SHARED_CREDENTIALS_FILE: join(data, 'credentials') },
  ])
    await assert.rejects(loadProfile({ data }, { ...env, ...named }), /the server can write/);
  assert.ok(!hasRun());
});

test('the API process cannot avoid that check by replacing its file with a link', async (t) => {
  const { data, env, program, write, hasRun } = createHome(t);
  mkdirSync(join(data, 'other'));
  write('data/other/config', `[default]\n${SERVER}${program}`);
  symlinkSync('other/config', join(data, 'config'));
  const named = { ...env, AWS_CONFIG_FILE: join(data, 'config') };
  await assert.rejects(loadProfile({ data }, named), /the server can write/);
  assert.ok(!hasRun());
});

test("the API process cannot have AWS's SDK run a program either", async (t) => {
  const { data, env, program, write, hasRun } = createHome(t);
  write('data/config', `[default]\n${SERVER}sso_session = any\nsso_role_name = any\n${program}`);
  const named = { ...env, AWS_CONFIG_FILE: join(data, 'config') };
  await assert.rejects(loadProfile({ data }, named), /the server can write/);
  assert.ok(!hasRun());
});

test('a token for a web identity never goes to an address that only the API process has written', async (t) => {
  const { data, env, write } = createHome(t);
  write('data/config', `[default]\n${SERVER}`);
  const pod = { AWS_ROLE_ARN: 'role', AWS_WEB_IDENTITY_TOKEN_FILE: join(data, 'config') };
  await assert.rejects(loadProfile({ data }, { ...env, ...pod }), /only to a server that you name/);
});

test("the API process cannot make a migration's source run a program", async (t) => {
  const { data, env, program, write } = createHome(t);
  write('data/config', `[profile old]\n${program}`);
  const named = { ...env, AWS_CONFIG_FILE: join(data, 'config') };
  await assert.rejects(resolveSource({ from: 'old', data }, 'NEW', named), /the server can write/);
});

test("the program of a migration's source does not inherit the destination's endpoint", async (t) => {
  const { data, env, write } = createHome(t);
  const output = '{"Version": 1, "AccessKeyId": "at:%s", "SecretAccessKey": "s"}';
  write('config', `[profile old]\ncredential_process = printf '${output}' "$AWS_ENDPOINT_URL"\n`);
  process.env.AWS_ENDPOINT_URL = 'http://127.0.0.1:1';
  t.after(() => delete process.env.AWS_ENDPOINT_URL);
  const { profile } = await resolveSource({ from: 'old', data }, 'NEW', { ...process.env, ...env });
  const { credentials } = await connectProfile(profile, undefined, async () => '');
  assert.equal((await credentials()).accessKeyId, 'at:');
});

test("a data folder's endpoint does not replace one that is ignored, or one in a services section", async (t) => {
  const { data, env, program, write } = createHome(t);
  write('data/config', `[default]\n${SERVER}`);
  write(
    'config',
    `[profile work]\n${program}services = a\n[services a]\nkms =\n  endpoint_url = http://127.0.0.1:2\n`,
  );
  assert.equal((await loadProfile({ data, profile: 'work' }, env)).endpoint.port, '2');
  const ignoring = { ...env, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' };
  await assert.rejects(loadProfile({ data, profile: 'work' }, ignoring), /address is ignored/);
});
