/**
 * A colleague signs in at Keycloak, which has the settings of docs/identity/single-sign-on.md and a private
 * CA. She uses her profile with the SDK and Terraform, is disabled, and is refused. Another colleague
 * comes from an upstream identity provider, for which Keycloak is the broker.
 */
// Subjects: src/cli/commands/login src/server/api-process/sign-in/ src/iam/sts/
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import { createFetch } from '../../../src/base/net/fetch.ts';
import { DIRECT } from '../../../src/base/net/outgoing.ts';
import type { Outcome } from '../../support/command-line.ts';
import { launchBrowser } from '../../support/console.ts';
import { runShell } from '../../support/documents.ts';
import { reservePorts } from '../../support/free-address.ts';
import { createColleague, createProviderTls, loginLineIn } from '../../support/login.ts';
import { waitFor } from '../../support/polling.ts';
import { startProductionServer } from '../../support/production-server.ts';
import { keycloakArchive, requirePrograms } from '../../support/programs.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { root } from '../clients/environment.ts';

await requirePrograms('bash', 'chromium', 'java', 'keycloak', 'tar', 'terraform');

const PROFILE = 'localhost-administrators';
const port = await reservePorts();
const [keycloakPort, redirectPort] = [port + 1, port + 2];
const keycloakUrl = `https://localhost:${keycloakPort}`;
const url = `https://localhost:${port}`;
const folder = await temporaryFolder();
const tls = await createProviderTls(join(folder.path, 'ca'));

const person = (name: string) => ({
  username: name,
  enabled: true,
  firstName: name,
  lastName: name,
  email: `${name}@example.com`,
  emailVerified: name !== 'ben',
});
const password = { credentials: [{ type: 'password', value: 'password' }] };
const administrator = { groups: ['admins'], realmRoles: ['default-roles-acme'] };

const upstreamUrl = `${keycloakUrl}/realms/upstream/protocol/openid-connect`;
const upstreamRealm = {
  realm: 'upstream',
  enabled: true,
  clients: [
    {
      clientId: 'broker',
      secret: 'secret',
      redirectUris: [`${keycloakUrl}/realms/acme/broker/upstream/endpoint`],
    },
  ],
  users: [{ id: 'upstream-cleo', ...person('cleo'), ...password }],
};

const realm = {
  realm: 'acme',
  enabled: true,
  groups: [{ name: 'admins' }],
  clients: [
    {
      clientId: 'lockholm',
      publicClient: true,
      redirectUris: [`http://localhost:${redirectPort}/localhost:${port}/callback`],
      attributes: {
        'pkce.code.challenge.method': 'S256',
        'oauth2.device.authorization.grant.enabled': 'true',
      },
      protocolMappers: [
        {
          name: 'groups',
          protocol: 'openid-connect',
          protocolMapper: 'oidc-group-membership-mapper',
          config: { 'claim.name': 'groups', 'full.path': 'false', 'id.token.claim': 'true' },
        },
      ],
    },
  ],
  identityProviders: [
    {
      alias: 'upstream',
      providerId: 'oidc',
      config: {
        clientId: 'broker',
        clientSecret: 'secret',
        clientAuthMethod: 'client_secret_post',
        authorizationUrl: `${upstreamUrl}/auth`,
        tokenUrl: `${upstreamUrl}/token`,
        prompt: 'login',
      },
    },
  ],
  users: [
    ...['ana', 'ben'].map((name) => ({ id: name, ...person(name), ...administrator, ...password })),
    {
      id: 'cleo',
      ...person('cleo'),
      ...administrator,
      federatedIdentities: [{ identityProvider: 'upstream', userId: 'upstream-cleo', userName: 'cleo' }],
    },
  ],
};

/** Resolves with a function that stops it. */
async function startKeycloak(home: string): Promise<() => Promise<unknown>> {
  mkdirSync(join(home, 'data/import'), { recursive: true });
  execFileSync('tar', ['xzf', keycloakArchive, '--strip-components=1'], { cwd: home });
  for (const each of [realm, upstreamRealm])
    writeFileSync(join(home, `data/import/${each.realm}-realm.json`), JSON.stringify(each));
  writeFileSync(join(home, 'cert.pem'), tls.cert);
  writeFileSync(join(home, 'key.pem'), tls.key);
  const flags = [
    ...['--import-realm', '--db=dev-mem', '--http-host=127.0.0.1', '--http-enabled=false'],
    ...[`--https-port=${keycloakPort}`, `--https-certificate-file=${home}/cert.pem`],
    ...[`--https-certificate-key-file=${home}/key.pem`, `--truststore-paths=${tls.caFile}`],
  ];
  const child = spawn(join(home, 'bin/kc.sh'), ['start-dev', ...flags], {
    env: {
      ...process.env,
      KC_BOOTSTRAP_ADMIN_USERNAME: 'admin',
      KC_BOOTSTRAP_ADMIN_PASSWORD: 'admin',
      // The optimising compiler would only slow down so short a run.
      JAVA_OPTS_APPEND: '-XX:TieredStopAtLevel=1',
    },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  process.once('exit', () => child.kill());
  const exited = once(child, 'exit');
  let output = '';
  await new Promise((resolve, reject) => {
    child.stdout.on('data', (chunk) => {
      output += chunk;
      if (output.includes('Listening on')) resolve(undefined);
    });
    exited.then(() => reject(new Error(`Keycloak has ended:\n${output}`)), reject);
  });
  // It may listen before it has imported the realms.
  const send = createFetch({ ...DIRECT, ca: readFileSync(tls.caFile, 'utf8') });
  for (const name of ['acme', 'upstream'])
    await waitFor('Keycloak to start', async () => (await send(`${keycloakUrl}/realms/${name}`)).ok, {
      timeoutMs: 900_000,
    });
  return () => (child.kill() ? exited : Promise.resolve());
}

const stopKeycloak = await startKeycloak(join(folder.path, 'keycloak'));
after(stopKeycloak);
const [server, browser] = await Promise.all([
  startProductionServer(
    `--public-url ${url} --listen 127.0.0.1:${port} --sign-in ${keycloakUrl}/realms/acme ` +
      `--sign-in-client lockholm --sign-in-ca ${tls.caFile} --sign-in-operator us --administrators admins`,
  ),
  launchBrowser(),
]);
after(async () => {
  await Promise.all([server.stop(), browser.close()]);
  await folder.remove();
});

const line = [...loginLineIn(server.summary), '--yes'];
const ana = createColleague(join(folder.path, 'ana'), browser);
const credentials = (colleague = ana) =>
  colleague.run(`login ${url} --credentials 000000000000/administrators`);

async function enterPassword(page: Page, name: string): Promise<void> {
  await page.locator('#username').fill(name);
  await page.locator('#password').fill('password');
  await page.locator('#kc-login').click();
}

const signInAs = (name: string) => async (page: Page) => {
  await enterPassword(page, name);
  const done = page.getByText('You can close this page.');
  const consent = page.getByRole('button', { name: 'Yes' });
  await done.or(consent).waitFor();
  if (await consent.isVisible()) await consent.click();
  await done.waitFor();
};

async function outputOf(running: Promise<Outcome>, expected = 0): Promise<string> {
  const { code, stdout, stderr } = await running;
  assert.equal(code, expected, stdout + stderr);
  return expected === 0 ? stdout : stderr;
}

test('a person whose address is not verified is refused', async () => {
  const ben = createColleague(join(folder.path, 'ben'), browser);
  assert.match(
    await outputOf(ben.login([...line, '--port', `${redirectPort}`], signInAs('ben')), 1),
    /verif/,
  );
});

test('she signs in with a code, and logout revokes the token', async () => {
  const withCode = async (page: Page, code: string) => {
    await page.locator('[name=device_user_code]').fill(code);
    await page.locator('[name=device_user_code]').press('Enter');
    await enterPassword(page, 'ana');
    await page.getByRole('button', { name: 'Yes' }).click();
    await page.getByText('Device Login Successful').waitFor();
  };
  await outputOf(ana.login([...line, '--device'], withCode));
  ana.ageSessions();
  const stolen = readFileSync(ana.stateFile());
  await outputOf(ana.run('logout'));
  writeFileSync(ana.stateFile(), stolen);
  assert.match(await outputOf(credentials(), 1), /has ended your login/);
});

test('she signs in with the browser, and her session is renewed', async () => {
  await outputOf(ana.login([...line, '--port', `${redirectPort}`], signInAs('ana')));
  ana.ageSessions();
  const { Expiration } = JSON.parse(await outputOf(credentials()));
  assert.ok(Date.parse(Expiration) > Date.now() + 30 * 60_000);
});

test('the SDK for JavaScript and Terraform work with her profile', async () => {
  const caFile = join(ana.home, 'ca.pem');
  writeFileSync(caFile, server.ca);
  const env = { ...ana.env, AWS_PROFILE: PROFILE };
  const program = `new (require('@aws-sdk/client-s3').S3)({ forcePathStyle: true }).createBucket({ Bucket: 'state' })`;
  await outputOf(
    runShell(`NODE_EXTRA_CA_CERTS=${caFile} '${process.execPath}' --eval "${program}"`, { cwd: root, env }),
  );
  const backend =
    'backend "s3" {\nbucket = "state"\nkey = "state"\nregion = "us-east-1"\nuse_path_style = true\n}';
  writeFileSync(join(ana.home, 'main.tf'), `terraform {\n${backend}\n}\noutput "a" { value = 1 }\n`);
  const terraform = 'export CHECKPOINT_DISABLE=1; terraform init; terraform apply -auto-approve';
  await outputOf(runShell(terraform, { cwd: ana.home, env }));
});

async function disable(realmName: string, id: string): Promise<void> {
  const send = createFetch({ ...DIRECT, ca: readFileSync(tls.caFile, 'utf8') });
  const form = { grant_type: 'password', client_id: 'admin-cli', username: 'admin', password: 'admin' };
  const tokenUrl = `${keycloakUrl}/realms/master/protocol/openid-connect/token`;
  const response = await send(tokenUrl, { method: 'POST', body: new URLSearchParams(form) });
  const { access_token: token } = JSON.parse(await response.text());
  const disabled = await send(`${keycloakUrl}/admin/realms/${realmName}/users/${id}`, {
    method: 'PUT',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ enabled: false }),
  });
  assert.equal(disabled.status, 204);
}

test('once she is disabled at Keycloak, she is refused', async () => {
  await disable('acme', 'ana');
  await outputOf(credentials());
  ana.ageSessions();
  assert.match(await outputOf(credentials(), 1), /has ended your login/);
});

test('a person who is disabled only upstream can renew, until she is disabled in Keycloak too', async () => {
  const cleo = createColleague(join(folder.path, 'cleo'), browser);
  const signInUpstream = async (page: Page) => {
    await page.locator('#social-upstream').click();
    await page.waitForURL(`${upstreamUrl}/auth*`);
    await signInAs('cleo')(page);
  };
  await outputOf(cleo.login([...line, '--port', `${redirectPort}`], signInUpstream));
  const renew = (expected?: number) => {
    cleo.ageSessions();
    return outputOf(credentials(cleo), expected);
  };
  const before = JSON.parse(await renew());

  await disable('upstream', 'upstream-cleo');
  assert.notEqual(JSON.parse(await renew()).AccessKeyId, before.AccessKeyId);

  await disable('acme', 'cleo');
  assert.match(await renew(1), /has ended your login/);
});
