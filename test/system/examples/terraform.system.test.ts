/**
 * Runs examples/terraform with the files that the server writes for clients, and no settings of the provider.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, suite, type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { freeAddress } from '../../support/free-address.ts';
import { waitFor } from '../../support/polling.ts';
import { findOnPath, requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { clientEnvironment, root } from '../clients/environment.ts';

// Subjects: examples/terraform/ src/cloudhsm/ src/ebs/ src/iam/ src/kms/ src/s3/ src/tagging/
await requirePrograms('terraform', 'terraform-provider-aws', 'prometheus');

const admin = await freeAddress();
const server = await startServer({ args: [`--admin-listen=${admin}`] });
const folder = mkdtempSync(join(tmpdir(), 'lockholm-terraform-'));
/** The method and status of each call of S3 Control for tags. */
const tagCalls = new Set<string>();

/** Stands in for the line in /etc/hosts, because not every machine resolves subdomains of `localhost`. */
const proxy = createServer((incoming, outgoing) => {
  const { method, headers, url = '' } = incoming;
  const { hostname, port, origin } = new URL(url);
  if (hostname !== '000000000000.localhost') return void outgoing.writeHead(403).end();
  const path = url.slice(origin.length);
  const forwarded = request({ host: '127.0.0.1', port, method, path, headers, agent: false }, (response) => {
    if (path.includes('/tags/')) tagCalls.add(`${method} ${response.statusCode}`);
    response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
  });
  incoming.pipe(forwarded).on('error', () => outgoing.destroy());
});
await once(proxy.listen(0, '127.0.0.1'), 'listening');

after(async () => {
  proxy.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});

/**
 * Terraform takes the provider from its folder, and needs no `init`. An installed provider would be hashed by
 * every command, which takes longer than the command.
 */
const settings = join(folder, 'terraformrc');
const providerFolder = dirname(realpathSync(findOnPath('terraform-provider-aws') ?? ''));
writeFileSync(
  settings,
  `provider_installation {\n dev_overrides { "hashicorp/aws" = "${providerFolder}" }\n}`,
);

/** Prepares a copy of an example, and returns the function that runs `terraform` on it. */
function prepare(example: string) {
  const cwd = mkdtempSync(join(folder, 'example-'));
  copyFileSync(join(root, example, 'main.tf'), join(cwd, 'main.tf'));
  const env = {
    ...clientEnvironment(server),
    HOME: folder,
    HTTP_PROXY: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    CHECKPOINT_DISABLE: '1',
    TF_CLI_ARGS: '-no-color -input=false',
    TF_CLI_CONFIG_FILE: settings,
  };
  return async (...args: readonly string[]) =>
    (await promisify(execFile)(findOnPath('terraform') ?? '', args, { cwd, env })).stdout;
}

// The provider spends most of its time in fixed pauses.
suite('Terraform', { concurrency: true }, () => {
  test('the example applies, plans no changes, updates its tags, and is destroyed', async () => {
    const terraform = prepare('examples/terraform');
    assert.match(await terraform('apply', '-auto-approve'), /8 added, 0 changed, 0 destroyed/);
    assert.match(await terraform('plan'), /No changes/);
    assert.match(await terraform('apply', '-auto-approve', '-var=tags={team="audit"}'), /0 added, 2 changed/);
    // The provider falls back to S3's own operations after some errors, which would hide a failure.
    assert.deepEqual([...tagCalls].sort(), ['DELETE 204', 'GET 200', 'POST 204']);
    assert.match(await terraform('destroy', '-auto-approve'), /8 destroyed/);
  });

  test('a volume is created, attached, grown and destroyed', async () => {
    const terraform = prepare('examples/terraform/volume');
    assert.match(await terraform('apply', '-auto-approve'), /5 added, 0 changed, 0 destroyed/);
    const volumes = succeeded(await anyCaller(server)('ec2:DescribeVolumes', {}));
    assert.deepEqual(volumes.match(/(?<=<encrypted>)\w+/g), ['true', 'true']);
    assert.match(
      await terraform('apply', '-auto-approve', '-var=size=20'),
      /0 added, 1 changed, 0 destroyed/,
    );
    assert.match(await terraform('plan', '-var=size=20'), /No changes/);
    assert.match(await terraform('destroy', '-auto-approve'), /5 destroyed/);
  });
});

/** Starts Prometheus with the shipped rules, and returns a function that waits until a query has a result. */
async function startPrometheus(t: TestContext) {
  const rules = readFileSync(join(root, 'packaging/prometheus-alerts.yaml'), 'utf8');
  // test/operator/monitoring/rules.system.test.ts tests the delays.
  writeFileSync(join(folder, 'rules.yaml'), rules.replaceAll(/for: \d+m/g, 'for: 0m'));
  const configuration = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: ['rules.yaml'],
    scrape_configs: [{ job_name: 'lockholm', static_configs: [{ targets: [admin] }] }],
  };
  writeFileSync(join(folder, 'prometheus.yml'), JSON.stringify(configuration));
  const address = await freeAddress();
  const args = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=series',
    `--web.listen-address=${address}`,
  ];
  const child = spawn('prometheus', args, { cwd: folder, stdio: 'ignore' });
  const exited = once(child, 'exit');
  t.after(() => child.kill() && exited);
  return (query: string) =>
    waitFor(query, async () => {
      const url = `http://${address}/api/v1/query?query=${encodeURIComponent(query)}`;
      const reply = await fetch(url).catch(() => undefined);
      return (await reply?.text())?.includes('"value"');
    });
}

test('destroying a key that holds data fires an alert, and cancelling the deletion clears it', async (t) => {
  const holds = await startPrometheus(t);
  const alert = 'ALERTS{alertname="LockholmKeyAtRisk",alertstate="firing"}';
  const isQuiet = `absent(${alert}) and on() lockholm_problem{kind="KeyAtRisk"} == 0`;
  const terraform = prepare('test/system/examples/lone-key');
  const [, key = ''] = /key = "(.+)"/.exec(await terraform('apply', '-auto-approve')) ?? [];
  const s3 = s3Caller(server);
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': key,
  };
  succeeded(await s3('PUT', '/archive'));
  succeeded(await s3('PUT', '/archive/a', { headers, body: 'text' }));
  await holds(isQuiet);
  await terraform('destroy', '-auto-approve');
  await holds(alert);
  await lockholm(['key', 'enable', key], { env: clientEnvironment(server) });
  await holds(isQuiet);
  assert.equal(succeeded(await s3('GET', '/archive/a')), 'text');
});
