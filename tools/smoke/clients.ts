/**
 * node tools/smoke/clients.ts LAUNCHER [AWS]: checks the client commands of an installed package on this
 * operating system. AWS is an `aws` command, which then also uses the profile from `login`.
 *
 * The GitHub workflow runs this on Windows and macOS. A server needs Linux, so a stub answers for the server
 * and for the identity provider. The script imports only Node's own modules.
 */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';

const [launcher, aws] = process.argv.slice(2);
assert.ok(launcher, 'Give the path of bin/lockholm or bin/lockholm.cmd.');

const account = '111122223333';
const now = Math.floor(Date.now() / 1000);
const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString('base64url');

function replyTo(path: string, operation: string, origin: string): object | string {
  const claims = { iss: origin, aud: 'lockholm', sub: 'ana', iat: now, exp: now + 3600 };
  const end = new Date(claims.exp * 1000).toISOString();
  const session = `<AccessKeyId>ASIASMOKE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${end}</Expiration>`;
  const action = 'AssumeRoleWithWebIdentity';
  const replies: Record<string, object | string> = {
    '/.well-known/lockholm': {
      version: 1,
      issuer: origin,
      clientId: 'lockholm',
      nameClaim: 'email',
      account,
      region: 'us-east-1',
    },
    '/.well-known/lockholm/roles': {
      account,
      person: { issuer: origin, subject: 'ana', name: 'ana' },
      roles: [{ arn: `arn:aws:iam::${account}:role/a`, name: 'a' }],
    },
    '/.well-known/openid-configuration': {
      issuer: origin,
      token_endpoint: `${origin}/token`,
      device_authorization_endpoint: `${origin}/device`,
    },
    '/device': { device_code: 'd', user_code: 'u', verification_uri: origin, expires_in: 600, interval: 1 },
    '/token': {
      access_token: 'a',
      token_type: 'Bearer',
      id_token: `${encode({ alg: 'RS256' })}.${encode(claims)}.AA`,
    },
    '/': `<${action}Response><${action}Result><Credentials>${session}</Credentials></${action}Result></${action}Response>`,
    CreateSignInLink: { Url: `${origin}/console`, Expiration: claims.exp },
    ListKeys: { Keys: [] },
    ListKeysAtRisk: { Keys: [] },
    ListAliases: { Aliases: [] },
  };
  return replies[operation || path] ?? {};
}

await using server = createServer(async (request, response) => {
  await text(request);
  const { pathname, origin } = new URL(request.url ?? '', `http://${request.headers.host}`);
  const reply = replyTo(
    pathname,
    String(request.headers['x-amz-target'] ?? '')
      .split('.')
      .at(-1) ?? '',
    origin,
  );
  response.setHeader('x-amzn-requestid', 'smoke');
  if (typeof reply === 'string') response.end(reply);
  else response.setHeader('content-type', 'application/json').end(JSON.stringify(reply));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

// The space checks the quoting of credential_process.
using home = mkdtempDisposableSync(join(tmpdir(), 'lockholm smoke '));
const env = {
  ...process.env,
  XDG_STATE_HOME: home.path,
  AWS_CONFIG_FILE: join(home.path, 'config'),
  AWS_SHARED_CREDENTIALS_FILE: join(home.path, 'credentials'),
};
async function run(program: string, args: string): Promise<string> {
  const { stdout } = await promisify(exec)(`${program} ${args}`, { env, cwd: home.path });
  console.log(`Passed: ${args}`);
  return stdout;
}
const lockholm = (args: string) => run(`"${resolve(launcher)}"`, args);

assert.match(await lockholm(`login ${url} --device --yes`), /lockholm-a/);
assert.match(await lockholm('console --profile lockholm-a'), /\/console/);
await lockholm('key list --profile lockholm-a');
if (aws) assert.match(await run(aws, 'kms list-keys --profile lockholm-a'), /Keys/);
await lockholm('custody aws --demo');
assert.match(await lockholm('--help'), /audit.*migrate|migrate.*audit/s);
assert.match(await lockholm('logout'), /signed out/);
await assert.rejects(lockholm('console --profile lockholm-a'), /not signed in/);
if (process.platform === 'win32') await assert.rejects(lockholm('serve'), /needs Linux/);
