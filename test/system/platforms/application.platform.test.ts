/**
 * An application gets in by the guides alone. The tests run in order.
 *
 * The server is from `init`, has custodians, and is behind the real nginx. The application is the stock SDK
 * in a process that has only the environment of the guide's pod, and its token is from a real kube-apiserver.
 * Every command, setting, policy and manifest is read from a guide. The test adds what a reader brings: DNS,
 * a certificate, and the custodians' keys. It stands in for systemd, the kubelet and GitHub.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { parse, parseAllDocuments } from 'yaml';
import { authorityPath } from '../../../src/operator/tls/authority-files.ts';
import { loadSettings } from '../../../src/settings/settings.ts';
import { read, root } from '../../architecture/source.ts';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { startNginx } from '../../support/nginx.ts';
import { requireNamespaces } from '../../support/programs.ts';
import { openTestAuthority } from '../../support/test-authority.ts';
import { python } from '../clients/environment.ts';
import { startApiServer, startDns } from './containers/kubernetes.ts';
import { enterNamespaces } from './containers/namespaces.ts';
import { shell, startDaemon } from './containers/shell.ts';

await requireNamespaces(
  'etcd',
  'kube-apiserver',
  'kubectl',
  'helm',
  'coredns',
  'nginx',
  'openssl',
  'ssh-keygen',
  'curl',
  'jq',
  'python-clients',
);
await enterNamespaces();
// These variables would override the profile that `init` writes.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];

const GUIDE = 'docs/identity/workload-identity.md';
const SETTINGS = '/etc/lockholm/lockholm.yaml';
const ADDRESS = 'https://keys.example.com';
const GITHUB = 'token.actions.githubusercontent.com';

/** Returns the first block of a page that has this text. */
const block = (text: string, page = GUIDE): string =>
  [...read(page).matchAll(/^```\w+\n([^`]*)^```$/gm)].find(([, each]) => each?.includes(text))?.[1] ??
  assert.fail(`${page} has no block with ${text}`);
/** A custodian confirms at a terminal, which the test lacks. */
const confirmed = (script: string): string => script.replaceAll(' --key ', ' --yes --key ');

const folder = mkdtempSync(join(tmpdir(), 'reader-'));
const at = (name: string): string => join(folder, name);
/** The `aws` of other tests would run outside the namespaces. */
const prelude = `${lockholmFunction}\naws() { '${python}' -m awscli "$@"; }\n`;
const asOperator = (script: string) => shell(prelude + script, folder);
/** The last two variables stand for the public authorities, which a profile's `ca_bundle` would replace. */
const administrator = `export AWS_SHARED_CREDENTIALS_FILE=/var/media/safe/lockholm/credentials
  export REQUESTS_CA_BUNDLE=ca.pem NODE_EXTRA_CA_CERTS=ca.pem\n`;
const asAdministrator = (script: string) => asOperator(administrator + script);

/** Adds a block of the guide to the settings, and applies it with the custodians' approval. */
async function addSettings(text: string): Promise<string> {
  appendFileSync(SETTINGS, block(text));
  await assert.rejects(asOperator(block('admin reload')), /approval: web-identity/);
  return asOperator(`rm -f cluster-request.json; exec 2>&1\n${confirmed(block('admin reload --request'))}`);
}

const environmentOf = (container: { env: readonly { name: string; value: string }[] }) =>
  Object.fromEntries(container.env.map(({ name, value }) => [name, value]));

/** Writes the files of the guide's pod as the kubelet would, and returns the environment of its container. */
async function preparePod(): Promise<Record<string, string>> {
  const { spec } = JSON.parse(await asOperator('kubectl get pod orders --output json'));
  const [container] = spec.containers;
  const [{ mountPath }] = container.volumeMounts;
  const [{ serviceAccountToken: token }, { configMap }] = spec.volumes[0].projected.sources;
  await asOperator(`mkdir -p ${mountPath}
    kubectl create token ${spec.serviceAccountName} --audience ${token.audience} \\
      --bound-object-kind Pod --bound-object-name orders | tr -d '\\n' > ${mountPath}/${token.path}
    kubectl get configmap ${configMap.name} --output 'jsonpath={.data.ca\\.pem}' > ${mountPath}/ca.pem`);
  return environmentOf(container);
}

/**
 * Writes an object, and reads it and an earlier one, until its input ends. Then it reads them all. It prints
 * the number of objects after each round, and any failure ends it.
 */
const WORKLOAD = `import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { load, save } from './application.mjs';
let isOver = false;
process.stdin.on('end', () => { isOver = true; }).resume();
const check = async (number) => assert.equal(await load('2026/' + number), 'order ' + number);
let count = 0;
for (; !isOver; await sleep(200)) {
  await save('2026/' + count, 'order ' + count);
  for (const number of [count, count >> 1]) await check(number);
  console.log(++count);
}
while (count > 0) await check(--count);`;

function startApplication(env: Record<string, string>) {
  symlinkSync(join(root, 'node_modules'), at('node_modules'));
  writeFileSync(at('application.mjs'), block('@aws-sdk/client-s3'));
  writeFileSync(at('workload.mjs'), WORKLOAD);
  const child = spawn(process.execPath, [at('workload.mjs')], { env, stdio: ['pipe', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const rounds = createInterface(child.stdout);
  const failed = closed.then(() => new Error('The application has ended.'));
  return {
    kill: () => child.kill(),
    /** Resolves when a round has completed that began after this call. */
    async works(): Promise<void> {
      for (const _ of ['the present round', 'the next'])
        assert.ifError(await Promise.race([once(rounds, 'line').then(() => undefined), failed]));
    },
    async stop(): Promise<void> {
      child.stdin.end();
      assert.deepEqual(await closed, [0, null]);
    },
  };
}

/**
 * Stands in for GitHub's issuer, and for the runner's source of tokens. Returns its authority's file. The
 * subject is that of a new repository (GitHub's "OpenID Connect reference", "Immutable subject claims").
 */
async function startGitHub(): Promise<string> {
  mkdirSync(at('github'));
  const { publicKey, privateKey } = await generateKeyPair('RS256');
  const issuer = `https://${GITHUB}`;
  const token = (aud: string) =>
    new SignJWT({ iss: issuer, aud, sub: 'repo:example@123/shop@456:ref:refs/heads/main' })
      .setProtectedHeader({ alg: 'RS256' })
      .setIssuedAt()
      .setExpirationTime('10m')
      .sign(privateKey);
  const tls = (await openTestAuthority(at('github'))).issue([GITHUB]);
  const server = createServer(tls, async ({ url = '' }, response) => {
    const audience = new URL(url, issuer).searchParams.get('audience');
    const published = { issuer, jwks_uri: `${issuer}/keys`, keys: [await exportJWK(publicKey)] };
    response.end(JSON.stringify(audience === null ? published : { value: await token(audience) }));
  });
  await once(server.listen(443, '127.0.0.2').unref(), 'listening');
  appendFileSync('/etc/hosts', `127.0.0.2 ${GITHUB}\n`);
  return authorityPath(at('github'));
}

startDns('127.0.0.1');
const githubCa = await startGitHub();
process.env.NODE_EXTRA_CA_CERTS = githubCa;

/**
 * Runs docs/deployment/multi-tenancy.md, with the flags for a proxy. The disks of that page are below /var.
 */
async function setUpServer(): Promise<void> {
  const [setUp = '', sign = '', finish = ''] = shellBlocks('docs/deployment/multi-tenancy.md');
  const forProxy = /`(--public-url [^`]+ --trusted-proxies [^`]+)`/.exec(
    read('docs/deployment/tls-and-proxies.md'),
  )?.[1];
  const init = setUp
    .replace(
      /--public-url \S+/,
      `${forProxy} --folder /etc/lockholm --data /var/lib/lockholm/data --allow-single-disk yes`,
    )
    .replace(/\/(?:mnt|media)\//g, '/var$&')
    .replace(/^systemctl .*/m, '');
  await asOperator(`for name in ana ben cho; do ssh-keygen -q -t ed25519 -N '' -f $name; done\n${init}`);
  startDaemon(process.execPath, [lockholmMain, 'serve', '--config', SETTINGS]);
  await asOperator(`lockholm admin wait --timeout 120\n${confirmed(sign)}\n${finish.split('\n')[0]}`);
}

await Promise.all([setUpServer(), startApiServer()]);
const nginx = await startNginx({
  publicUrl: ADDRESS,
  listen: '127.0.0.1:4566',
  data: '/var/lib/lockholm/data',
});
after(() => nginx.stop());
copyFileSync(nginx.caFile, at('ca.pem'));

test("the custodians approve the fingerprint of the cluster's keys, which the cluster does not publish", async () => {
  const anonymous = 'curl --insecure --silent https://127.0.0.1:6443/openid/v1/jwks | jq .code';
  assert.match(await asOperator(anonymous), /^40[13]$/);
  const { issuer } = JSON.parse(await asOperator(block('/openid/v1/jwks')));
  assert.equal(issuer, parse(block('web-identity-keys:'))['web-identity-keys'][0].issuer);
  const compare = /`(kubectl [^`]+sha256sum)`/.exec(read(GUIDE))?.[1] ?? '';
  const fingerprint = (await asOperator(compare)).slice(0, 64);
  assert.match(await addSettings('web-identity-keys:'), new RegExp(`"sha256":"${fingerprint}"`));
});

test('the chart gives its pods the same setting, and the same bytes in the file', async () => {
  const page = 'docs/deployment/kubernetes.md';
  const values = { ...parse(block('image:', page)), ...parse(block('web-identity-keys:', page)) };
  writeFileSync(at('values.yaml'), JSON.stringify(values));
  symlinkSync(join(root, 'packaging'), at('packaging'));
  const [fetchKeys, upgrade = ''] = block('--set-file', page).split('\n');
  const rendered = await asOperator(`${fetchKeys}\n${upgrade.replace('upgrade', 'template')}`);
  const resources = parseAllDocuments(rendered).map((each) => each.toJS());
  const find = (kind: string) => resources.find((each) => each.kind === kind);
  assert.equal(find('ConfigMap').data['cluster.json'], readFileSync('/etc/lockholm/cluster.json', 'utf8'));
  const [container] = find('StatefulSet').spec.template.spec.containers;
  // Kubernetes gives no swap to a container whose memory request equals its limit.
  assert.deepEqual([container.resources.requests.memory, container.resources.limits.memory], ['2Gi', '2Gi']);
  const env = environmentOf(container);
  assert.deepEqual(
    loadSettings({ flags: {}, env, cwd: '/' }).webIdentityKeys,
    loadSettings({ flags: { config: SETTINGS }, env: {}, cwd: '/' }).webIdentityKeys,
  );
});

test("doctor's commands put the file into the recovery folder", async () => {
  const copies = async (): Promise<readonly string[]> =>
    (await asOperator('lockholm doctor || true')).match(/install -m 600 .*/g) ?? [];
  const commands = await copies();
  assert.match(commands.join('\n'), /cluster\.json/);
  await asOperator(commands.join('\n'));
  assert.deepEqual(await copies(), []);
});

let pod: Record<string, string>;
let application: ReturnType<typeof startApplication>;
after(() => application?.kill());
const asPod = (script: string, env = {}) =>
  runShell(prelude + script, { cwd: folder, env: { ...programEnvironment, ...pod, ...env } });
const keyOf = (name: string) =>
  asAdministrator(`aws s3api head-object --bucket orders --key ${name} --query SSEKMSKeyId --output text`);

test('the application writes and reads under the key of its bucket', async () => {
  await asAdministrator(block('--role-name orders --assume-role') + block('aws s3 mb'));
  writeFileSync(at('orders.yaml'), block('kind: Pod'));
  await asOperator(block('kubectl apply'));
  pod = await preparePod();
  application = startApplication(pod);
  await application.works();
  assert.match(await keyOf('2026/0'), /^arn:aws:kms:/);
});

test('it can do nothing else, and no other pod gets its role', async () => {
  for (const command of ['ls s3://orders', 'rm s3://orders/2026/0', 'cp ca.pem s3://orders --sse AES256'])
    assert.match((await asPod(`aws s3 ${command}`)).stderr, /AccessDenied/, command);
  await asOperator(`kubectl create serviceaccount other
    kubectl create token other --audience lockholm > other.token
    kubectl create token orders > cluster.token`);
  for (const [file, refusal] of [
    ['other.token', /AccessDenied/],
    ['cluster.token', /Incorrect token audience/],
  ] as const) {
    const { stderr } = await asPod('aws sts get-caller-identity', { AWS_WEB_IDENTITY_TOKEN_FILE: file });
    assert.match(stderr, refusal);
  }
});

test('the bucket is rekeyed by the printed steps, and no call of the application fails', async () => {
  const printedSteps = (output: string): string[] => output.match(/^ {2}(?:aws|lockholm key) .*/gm) ?? [];
  const [create, rekey] = block('key rekey').trim().split('\n');
  const oldKey = await keyOf('2026/0');
  const warning = await asAdministrator(`${create}\n! ${rekey} 2>&1`);
  assert.match(warning, /role\/orders/);
  assert.equal(await keyOf('2026/0'), oldKey);
  const steps = printedSteps(warning);
  assert.ok(steps.length > 1, warning);
  // The last step prints further ones, and the loop reaches those too.
  for (const step of steps) {
    steps.push(...printedSteps(await asAdministrator(step)));
    await application.works();
  }
  assert.notEqual(await keyOf('2026/0'), oldKey);
  const underOldKey = await asPod(`aws s3 cp ca.pem s3://orders --sse aws:kms --sse-kms-key-id ${oldKey}`);
  assert.match(underOldKey.stderr, /AccessDenied/);
  // If any object were still under the old key, the application's last pass would fail.
  await asAdministrator(`aws kms disable-key --key-id ${oldKey}`);
  await application.works();
  await application.stop();
});

test("the guide's CI job gets its role", async () => {
  await addSettings('web-identity-issuers:');
  await asAdministrator(block('--role-name release'));
  const { env, steps } = parse(block('id-token: write')).jobs.release;
  const runner = {
    RUNNER_TEMP: folder,
    ACTIONS_ID_TOKEN_REQUEST_URL: `https://${GITHUB}/token?api-version=2.0`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'of-the-runner',
    CURL_CA_BUNDLE: githubCa,
    AWS_CA_BUNDLE: 'ca.pem',
  };
  const options = { cwd: folder, env: { ...programEnvironment, ...runner, ...env } };
  const { stdout, stderr } = await runShell(prelude + steps[0].run, options);
  assert.match(stdout, /assumed-role\/release\//, stderr);
});
