/**
 * A colleague signs in with a real browser at an independent provider, works past the first hour, is
 * disabled, and is refused. The tests run in order, on a server that `init` has set up.
 */
import assert from 'node:assert/strict';
import { appendFileSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import type { Outcome } from '../support/command-line.ts';
import { launchBrowser } from '../support/console.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { reservePorts } from '../support/free-address.ts';
import { createColleague, createProviderTls, loginLineIn } from '../support/login.ts';
import { startOidcProvider } from '../support/oidc-provider.ts';
import { startProductionServer } from '../support/production-server.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { aws } from '../system/clients/environment.ts';

await requirePrograms('chromium', 'python-clients', 'bash');

const ACCOUNT = '111122223333';
const PROFILE = 'localhost-administrators';
const MINUTE_MS = 60_000;

const folder = await temporaryFolder();
const tls = await createProviderTls(join(folder.path, 'provider'));
const port = await reservePorts();
const provider = await startOidcProvider(tls, `http://localhost:4568/localhost:${port}/callback`);
const person = (name: string, groups: readonly string[]) => ({
  email: `${name}@example.com`,
  email_verified: true,
  groups,
});
provider.people.set('ana', person('ana', ['admins'])).set('ben', person('ben', ['/admins', 'sales']));
const url = `https://localhost:${port}`;
const [server, browser] = await Promise.all([
  startProductionServer(
    `--public-url ${url} --listen 127.0.0.1:${port} --account ${ACCOUNT} --sign-in ${provider.issuer} ` +
      `--sign-in-client lockholm --sign-in-ca ${tls.caFile} --sign-in-operator us --administrators admins`,
  ),
  launchBrowser(),
]);
after(async () => {
  provider.stop();
  await Promise.all([server.stop(), browser.close()]);
  await folder.remove();
});

const printedLine = loginLineIn(server.summary);
const firstLogin = [...printedLine, '--yes', '--port', '0'];
const ana = createColleague(join(folder.path, 'ana'), browser, dirname(aws));
const credentials = () => ana.run(`login ${url} --credentials ${ACCOUNT}/administrators`);

async function enterName(page: Page, name: string): Promise<void> {
  await page.getByPlaceholder('Enter any login').fill(name);
  await page.getByPlaceholder('and password').fill('any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
}

const signInAs = (name: string) => async (page: Page) => {
  await enterName(page, name);
  await page.getByText('You can close this page.').waitFor();
};

/**
 * Returns the standard output of a command, which must end with `expected`, and show no token of the
 * provider.
 */
async function outputOf(running: Promise<Outcome>, expected = 0): Promise<string> {
  const { code, stdout, stderr } = await running;
  assert.equal(code, expected, stdout + stderr);
  assert.ok(!provider.tokens.some((token) => (stdout + stderr).includes(token)));
  return expected === 0 ? stdout : stderr;
}

test('a private CA is trusted only by its fingerprint, and the provider only after a confirmation', async () => {
  assert.match(await outputOf(ana.run(`login ${url} --yes`), 1), /not trusted.*--fingerprint/);
  assert.match(await outputOf(ana.run(`login ${url} --yes --fingerprint ${'0'.repeat(64)}`), 1), /impostor/);
  assert.ok((await outputOf(ana.run(printedLine.join(' ')), 2)).includes(provider.issuer));
  assert.equal(ana.stateFile(), '');
  assert.ok(server.summary.includes(`http://localhost:4568/localhost:${port}/callback`));
});

test('a person without a role sees the groups in the token and whom to ask, and nothing is saved', async () => {
  const ben = createColleague(join(folder.path, 'ben'), browser);
  assert.match(
    await outputOf(ben.login(firstLogin, signInAs('ben')), 1),
    /trusts ben@example.com\..*groups: "\/admins", "sales".*Ask an admin/s,
  );
  assert.deepEqual(globSync(['.aws/*', '.local/**/*.json'], { cwd: ben.home }), []);
});

test('the line that init prints gives a profile without an access key, in files that are private', async () => {
  provider.tokenAge = 45 * 60;
  assert.match(await outputOf(ana.login(firstLogin, signInAs('ana'))), /as ana@example.com/);
  provider.tokenAge = 0;
  assert.match(readFileSync(join(ana.home, '.aws/config'), 'utf8'), /^\[profile localhost-administrators\]/);
  assert.deepEqual(globSync('.aws/credentials', { cwd: ana.home }), []);
  for (const path of [ana.stateFile(), dirname(ana.stateFile())])
    assert.equal(statSync(path).mode & 0o077, 0);
});

test('she works past the first hour, and two programs share one renewal', async () => {
  const firstHourEnds = (ana.readLogin().tokens?.issued ?? 0) + 60 * MINUTE_MS;
  assert.deepEqual(
    Object.values(ana.readLogin().sessions).map(({ expires }) => expires),
    [firstHourEnds],
  );
  const [first, second] = await Promise.all([outputOf(credentials()), outputOf(credentials())]);
  assert.equal(first, second);
  assert.equal(provider.refreshes, 1);
  assert.ok(Date.parse(JSON.parse(first).Expiration) >= firstHourEnds + 45 * MINUTE_MS);
});

test('the commands of the production guide upload under a KMS key, and the log names her', async () => {
  const block =
    shellBlocks('docs/deployment/production-setup.md').find((each) => each.startsWith('lockholm login')) ??
    '';
  const afterLogin = block.slice(block.indexOf('\n')).replaceAll('keys-administrators', PROFILE);
  writeFileSync(join(ana.home, 'plan.pdf'), 'plan');
  await outputOf(runShell(`${lockholmFunction}\n${afterLogin}`, { cwd: ana.home, env: ana.env }));
  const events = await outputOf(server.run(`audit tail --account ${ACCOUNT} --event GenerateDataKey --json`));
  assert.match(events, /assumed-role\/administrators\/ana@example.com/);
  assert.equal(provider.refreshes, 1);
});

test('commands assume a role from her profile or with a token file, at this server and not at AWS', async () => {
  const trust = { Statement: [{ Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'sts:AssumeRole' }] };
  const create = `aws iam create-role --profile ${PROFILE} --role-name idle --assume-role-policy-document`;
  await outputOf(runShell(`${create} '${JSON.stringify(trust)}'`, { cwd: ana.home, env: ana.env }));
  const config = join(ana.home, '.aws/config');
  const [caBundle] = /^ca_bundle.*$/m.exec(readFileSync(config, 'utf8')) ?? [];
  const common = `endpoint_url = ${url}\nregion = us-east-1\n${caBundle}\nrole_arn = arn:aws:iam::${ACCOUNT}:role`;
  const tokenFile = join(ana.home, 'token');
  writeFileSync(tokenFile, ana.readLogin().tokens?.idToken ?? '');
  appendFileSync(
    config,
    `[profile chained]\n${common}/idle\nsource_profile = ${PROFILE}\n` +
      `[profile web]\n${common}/administrators\nweb_identity_token_file = ${tokenFile}\n`,
  );
  assert.match(
    await outputOf(ana.run('audit tail --profile chained'), 1),
    /assumed-role\/idle\/.*not authorized/,
  );
  await outputOf(ana.run('audit tail --profile web'));
});

test('while the provider is down, her session serves for the rest of its hour', async () => {
  ana.ageSessions();
  const [session] = Object.values(ana.readLogin().sessions);
  provider.isDown = true;
  const printed = await outputOf(credentials()).finally(() => {
    provider.isDown = false;
  });
  assert.equal(JSON.parse(printed).AccessKeyId, session?.credentials.accessKeyId);
  assert.ok(ana.readLogin().tokens?.refreshToken);
});

test('once she is disabled at the provider, she is refused, and told how to sign in again', async () => {
  ana.ageSessions();
  provider.people.delete('ana');
  const refusal = await outputOf(ana.run(`audit tail --profile ${PROFILE}`), 1);
  assert.match(refusal, /^lockholm: \S+ has ended your login .* Run: lockholm login \S+ --port 0\n$/);
  assert.deepEqual([ana.readLogin().tokens, ana.readLogin().sessions], [undefined, {}]);
});

test('login without an address uses the pinned server, also with a code, and old tokens are revoked', async () => {
  provider.people.set('ana', person('ana', ['admins']));
  const config = readFileSync(join(ana.home, '.aws/config'), 'utf8');
  const withCode = async (page: Page, code: string) => {
    await page.getByPlaceholder('Enter code').fill(code);
    await page.getByRole('button', { name: 'Continue' }).click();
    await page.getByText('Confirm Device').waitFor();
    await page.getByRole('button', { name: 'Continue' }).click();
    await enterName(page, 'ana');
    await page.getByRole('heading', { name: 'Sign-in Success' }).waitFor();
  };
  await outputOf(ana.login(['login'], signInAs('ana')));
  const { refreshToken: replaced = '' } = ana.readLogin().tokens ?? {};
  assert.ok(await provider.isValid(replaced));
  await outputOf(ana.login(['login', '--device'], withCode));
  assert.ok(!(await provider.isValid(replaced)));
  assert.equal(readFileSync(join(ana.home, '.aws/config'), 'utf8'), config);
  const { refreshToken = '' } = ana.readLogin().tokens ?? {};
  assert.ok(await provider.isValid(refreshToken));
  // The unreadable login of another server is reported, and does not prevent this sign-out.
  const damaged = join(dirname(ana.stateFile()), 'damaged.json');
  writeFileSync(damaged, '{');
  assert.match(await outputOf(ana.run('logout'), 1), /neither deleted nor revoked/);
  rmSync(damaged);
  assert.ok(!(await provider.isValid(refreshToken)));
  assert.ok(!readFileSync(ana.stateFile(), 'utf8').includes(refreshToken));
  assert.match(await outputOf(credentials(), 1), /not signed in/);
});
