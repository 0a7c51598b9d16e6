/** Signs in where AWS can be reached only through a proxy, and only with a private certificate authority. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';

import { loadProfile } from '../../src/cli/client/api-profile.ts';

import { connectToAws } from '../../src/custody-aws/collect/connection.ts';
import { lockholm } from '../support/command-line.ts';
import { certificateFor } from '../support/xks-proxy.ts';
import { OWN, REGION } from './support.ts';

const home = mkdtempSync(join(tmpdir(), 'lockholm-sign-in-'));
const certificate = certificateFor('aws.test');
const Expiration = new Date(Date.now() + 3_600_000).toISOString();
const session = `<Credentials><AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${Expiration}</Expiration></Credentials>`;

let lastKey: string | undefined;
const aws = createTlsServer(certificate, async (request, response) => {
  const form = new URLSearchParams(await text(request));
  const action = form.get('Action');
  lastKey = /Credential=(\w+)/.exec(request.headers.authorization ?? '')?.[1];
  if (request.url === '/container')
    return response.end(JSON.stringify({ AccessKeyId: 'CONTAINER', SecretAccessKey: 's', Expiration }));
  if (request.url?.startsWith('/federation')) {
    const key = { accessKeyId: 'SSO', secretAccessKey: 's', sessionToken: 't' };
    return response.end(JSON.stringify({ roleCredentials: { ...key, expiration: Date.parse(Expiration) } }));
  }
  if (form.has('SerialNumber') && form.get('TokenCode') !== '123456') return response.writeHead(403).end();
  const identity = `<Account>${OWN}</Account><Arn>arn:aws:iam::${OWN}:root</Arn>`;
  const result = action === 'GetCallerIdentity' ? identity : session;
  return response.end(`<${action}Response><${action}Result>${result}</${action}Result></${action}Response>`);
});
const proxy = createServer().on('connect', (request, socket) => {
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  aws.emit('connection', request.socket.unref());
});
await once(proxy.listen(0, '127.0.0.1').unref(), 'listening');
const HTTPS_PROXY = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
after(() => rmSync(home, { recursive: true, force: true }));

const bundle = join(home, 'ca.pem');
const role = `arn:aws:iam::${OWN}:role/audit`;
writeFileSync(bundle, certificate.cert);
writeFileSync(
  join(home, 'config'),
  `[profile keys]\naws_access_key_id = PROFILE\naws_secret_access_key = s\nca_bundle = ${bundle}
[profile mfa]\nrole_arn = ${role}\nsource_profile = keys\nmfa_serial = device
[profile container]\nrole_arn = ${role}\ncredential_source = EcsContainer
[profile onward]\nrole_arn = ${role}\nsource_profile = container\nmfa_serial = device
[profile near]\nrole_arn = ${role}\nsource_profile = keys\nendpoint_url = https://aws.test
[profile lockholm]\nendpoint_url = http://127.0.0.1:1
[profile web]\nrole_arn = ${role}\nweb_identity_token_file = ${bundle}
[profile sso]\nsso_start_url = start\nsso_region = ${REGION}\nsso_account_id = ${OWN}\nsso_role_name = audit\n`,
);
mkdirSync(join(home, '.aws', 'sso', 'cache'), { recursive: true });
writeFileSync(
  join(home, '.aws', 'sso', 'cache', `${hash('sha1', 'start')}.json`),
  JSON.stringify({ accessToken: 't', expiresAt: Expiration }),
);

/** Returns the id of the access key that signed the last request. */
async function signIn(
  env: object,
  profile?: string,
  askCode = async (): Promise<string> => '123456',
  assumed?: string,
) {
  process.env = {
    HOME: home,
    HTTPS_PROXY,
    AWS_CONFIG_FILE: join(home, 'config'),
    AWS_ENDPOINT_URL: 'https://aws.test',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_MAX_ATTEMPTS: '1',
    ...env,
  };
  await connectToAws({ profile, role: assumed, regions: [REGION], askCode, data: join(home, 'data') });
  return lastKey;
}
const trusting = { AWS_CA_BUNDLE: bundle };
const keys = { AWS_ACCESS_KEY_ID: 'ENV', AWS_SECRET_ACCESS_KEY: 's' };

test('every source of credentials uses the proxy and the CA bundle', async () => {
  await assert.rejects(signIn(keys), /not trusted.*AWS_CA_BUNDLE/);
  assert.equal(await signIn({ ...trusting, ...keys }), 'ENV');
  assert.equal(await signIn({}, 'keys'), 'PROFILE');
  assert.equal(await signIn(trusting, 'web'), 'ROLE');
  assert.equal(await signIn(trusting, 'sso'), 'SSO');
  assert.equal(
    await signIn({ ...trusting, AWS_ROLE_ARN: role, AWS_WEB_IDENTITY_TOKEN_FILE: bundle }),
    'ROLE',
  );
  const container = { AWS_CONTAINER_CREDENTIALS_FULL_URI: 'https://aws.test/container' };
  assert.equal(await signIn({ ...trusting, ...container }), 'CONTAINER');
  for (const profile of ['container', 'onward'])
    assert.equal(await signIn({ ...trusting, ...container }, profile), 'ROLE');
  await assert.rejects(
    signIn({ ...trusting, ...container }, 'onward', async () => 'wrong'),
    /Signing in to AWS failed/,
  );
  await assert.rejects(signIn({ ...trusting, ...container, AWS_PROFILE: 'misspelt' }), /no profile misspelt/);
});

test('keys in the environment win over AWS_PROFILE, but not over --profile', async () => {
  assert.equal(await signIn({ ...keys, AWS_PROFILE: 'keys' }), 'ENV');
  assert.equal(await signIn(keys, 'keys'), 'PROFILE');
});

test('the endpoint is that of --profile, and not that of AWS_PROFILE', async () => {
  const env = { ...trusting, AWS_ENDPOINT_URL: '', AWS_PROFILE: 'lockholm' };
  assert.equal(await signIn(env, 'near'), 'ROLE');
  // This call goes to AWS's own host, for which the proxy has no certificate.
  await assert.rejects(signIn(env, 'keys'), /ALTNAME_INVALID/);
});

test("a variable for another service does not send the calls to AWS_PROFILE's endpoint", async () => {
  const env = { ...trusting, AWS_ENDPOINT_URL: '', AWS_PROFILE: 'lockholm' };
  assert.equal(await signIn({ ...env, AWS_ENDPOINT_URL_DYNAMODB: 'http://127.0.0.1:1' }, 'near'), 'ROLE');
  const onlySts = { ...env, AWS_PROFILE: '', AWS_ENDPOINT_URL_STS: 'https://aws.test' };
  assert.equal(await signIn(onlySts, 'keys'), 'PROFILE');
});

test('the endpoint of --profile is ignored if the environment says so', async () => {
  const env = { ...trusting, AWS_ENDPOINT_URL: '', AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' };
  await assert.rejects(signIn(env, 'near'), /ALTNAME_INVALID/);
});

test('a command for a Lockholm server does not send it a token of IAM Identity Center', async () => {
  assert.equal(await signIn(trusting, 'sso'), 'SSO');
  // With the same environment, this call goes to AWS's own host, for which the proxy has no certificate.
  await assert.rejects(
    loadProfile({ data: join(home, 'data'), profile: 'sso', region: REGION }),
    /portal\.sso\./,
  );
});

test('a profile with MFA asks for one code, however many roles it assumes', async (t) => {
  const askCode = t.mock.fn(async () => '123456');
  for (const each of [undefined, role, role])
    assert.equal(await signIn(trusting, 'mfa', askCode, each), 'ROLE');
  assert.equal(askCode.mock.callCount(), 1);
});

test('an unreadable CA bundle, or a container that returns no key, ends the sign-in', async () => {
  const missing = { AWS_CA_BUNDLE: join(home, 'missing.pem') };
  await assert.rejects(signIn({ ...keys, ...missing }), /missing\.pem cannot be read \(ENOENT\)/);
  const container = { AWS_CONTAINER_CREDENTIALS_FULL_URI: 'https://aws.test/other' };
  await assert.rejects(signIn({ ...trusting, ...container }), /answered with status 200, and no key/);
});

test('a container’s endpoint without TLS is asked without the proxy', async () => {
  const key = { AccessKeyId: 'LOCAL', SecretAccessKey: 's', Token: 't', Expiration };
  await using local = createServer((_request, response) => response.end(JSON.stringify(key)));
  await once(local.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(local.address() as AddressInfo).port}/`;
  const env = { ...trusting, HTTP_PROXY: '127.0.0.1:1', AWS_CONTAINER_CREDENTIALS_FULL_URI: url };
  assert.equal(await signIn(env), 'LOCAL');
});

test('a blank MFA code is refused before it is sent', async () => {
  const env = { HOME: home, AWS_CONFIG_FILE: join(home, 'config'), AWS_ENDPOINT_URL: 'http://127.0.0.1:1' };
  const { stderr } = await lockholm(['custody', 'aws', '--profile', 'mfa'], { env, cwd: home, input: ' \n' });
  assert.match(stderr, /needs the MFA code of device: use a terminal/);
});

test("a file in a server's data folder cannot make the command run a program", async () => {
  const [config, ran] = [join(home, 'data', 'config'), join(home, 'ran')];
  mkdirSync(join(home, 'data'));
  writeFileSync(config, `[default]\ncredential_process = : > '${ran}'\n`);
  const env = { HOME: home, AWS_CONFIG_FILE: config, AWS_ENDPOINT_URL: 'http://127.0.0.1:1' };
  const { stderr } = await lockholm(['custody', 'aws'], { env, cwd: home });
  assert.ok(!existsSync(ran));
  assert.match(stderr, /the server can write/);
});
