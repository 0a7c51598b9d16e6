/** Renders the Helm chart and the Compose file, and runs their containers as processes: docs/operate/kubernetes.md. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { parse, parseAllDocuments } from 'yaml';
import { lockholmVersion } from '../../src/platform/files/version.ts';
import { until } from '../backup/site.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { freeAddress } from '../support/free-address.ts';
import { POSTGRES_PASSWORD, sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { endpointOf } from '../support/server.ts';
import { startVolumeHost } from '../support/volume-host.ts';

await requirePrograms('postgres', 'helm', 'docker-compose', 'openssl');
const project = join(import.meta.dirname, '..', '..');
const chart = join(project, 'packaging', 'helm', 'lockholm');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-k8s-'));
const postgres = await startPostgres();
after(async () => {
  await postgres.destroy();
  rmSync(folder, { recursive: true });
});

const program = `#!/bin/sh\nexec '${process.execPath}' '${lockholmMain}' "$@"\n`;
writeFileSync(join(folder, 'lockholm'), program, { mode: 0o755 });
const environment = { ...programEnvironment, HOME: folder, PATH: `${folder}:${programEnvironment.PATH}` };
const run = async ([file = '', ...args]: readonly string[], env = {}) =>
  (await promisify(execFile)(file, args, { cwd: folder, env: { ...environment, ...env } })).stdout;
const read = (name: string) => readFileSync(join(folder, name), 'utf8');
const newDatabase = async () => (await postgres.createDatabase()).replace(`:${POSTGRES_PASSWORD}`, '');
const set = (...values: readonly string[]) => values.flatMap((value) => ['--set', value]);
const template = (...args: readonly string[]) => run(['helm', 'template', 'lockholm', chart, ...args]);
await run(['lockholm', 'seal', 'create', 'seal']);

type Files = Readonly<Record<string, string>>;
interface Container {
  readonly command: readonly string[];
  readonly env: Files;
  /** The files of each mount. An empty one is writable. */
  readonly mounts: Readonly<Record<string, Files>>;
}

/** Lays the mounts out under a new folder as the kubelet does, and runs the command with its paths and ports moved. */
async function start(t: TestContext, { command, env, mounts }: Container) {
  const root = mkdtempSync(join(folder, 'root-'));
  for (const [path, files] of Object.entries(mounts)) {
    mkdirSync(join(root, path), { recursive: true });
    chmodSync(join(root, path), 0o2777);
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(join(root, path, '..data'), { recursive: true });
      writeFileSync(join(root, path, '..data', name), content, { mode: 0o440 });
      symlinkSync(join('..data', name), join(root, path, name));
    }
  }
  const admin = await freeAddress();
  const listen = await freeAddress();
  const move = (text: string) =>
    text
      .replaceAll(/(?<=^| )\//g, `${root}/`)
      .replace('0.0.0.0:4566', listen)
      .replace('0.0.0.0:4568', admin);
  const moved = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, move(value)]));
  const [file = '', ...args] = command.map(move);
  const child = spawn(file, args, {
    cwd: root,
    env: { ...environment, ...moved },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const exited = once(child, 'exit');
  const stop = async () => {
    child.kill('SIGTERM');
    return (await exited)[0];
  };
  t.after(stop);
  return {
    endpoint: await endpointOf(child),
    admin,
    stop,
    exec: (line: readonly string[]) => run(line, moved),
  };
}

/** A host records its owner once a node has authenticated with its key. */
async function startHost(t: TestContext, name: string) {
  const { address, stop } = await startVolumeHost(join(folder, name), '127.0.0.1:0');
  t.after(() => stop('SIGTERM'));
  return {
    address,
    secret: { 'volume-host-key': read(`${name}/volume-host-key`) },
    connected: () => until(async () => existsSync(join(folder, name, 'volume-host-owner'))),
  };
}

const HOST_KEY = '/run/lockholm/private/volume-host-key';
const FIRST_KEY = ['lockholm', 'account', 'create-access-key', '000000000000'];

test('the chart passes the linter, and refuses unsafe values', async () => {
  const page = readFileSync(join(project, 'docs', 'operate', 'kubernetes.md'), 'utf8');
  writeFileSync(join(folder, 'values.yaml'), page.split('```yaml')[1]?.split('```')[0] ?? '');
  const least = set(
    'image=lockholm',
    'database.url=postgres://lockholm@db:5432/lockholm',
    'database.size=100GiB',
    'tls.secret=tls',
  );
  await run(['helm', 'lint', '--strict', chart, ...least, '--values', 'values.yaml']);
  assert.match(
    await template(...least, '--values', 'values.yaml'),
    /mountPath: \/secrets\/extra\/lockholm-objects/,
  );
  assert.equal(parse(readFileSync(join(chart, 'Chart.yaml'), 'utf8')).appVersion, lockholmVersion());
  await assert.rejects(template(...least, ...set('tls.secret=')), /set tls.secret/);
  await assert.rejects(template(...least, ...set('database.size=')), /set database.size/);
  await assert.rejects(template(...least, ...set('database.size=100')), /such as 100GiB/);
  assert.match(await template(...least, ...set('database.size=2Ti')), /STORE_SIZE\s+value: "2TiB"/);
  await assert.rejects(
    template(...least, ...set('database.url=postgres://a:b@db/c')),
    /must not contain the password/,
  );
  await assert.rejects(template(...least, ...set('settings.seal=/data/seal')), /is set by the chart/);
});

test('the pod of the chart serves, passes its probes, gives a first key, and leaves cleanly', async (t) => {
  const pem = ['-keyout', 'tls.key', '-out', 'tls.crt', '-subj', '/CN=localhost', '-nodes'];
  await run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', ...pem]);
  const url = await newDatabase();
  const host = await startHost(t, 'chart-host');
  const { files, settings } = parse(read('values.yaml'));
  writeFileSync(
    join(folder, 'values.json'),
    JSON.stringify({
      files,
      settings: {
        init: settings.init,
        'key-quota': 1_000_000,
        'volume-host': host.address,
        'volume-host-key': HOST_KEY,
      },
    }),
  );
  const rendered = await template(
    '--values',
    'values.json',
    ...set('image=lockholm', `database.url=${url}`, 'database.size=100GiB', 'tls.secret=lockholm-tls'),
  );
  const objects = Object.fromEntries(
    parseAllDocuments(rendered).map((each) => [each.get('kind'), each.toJS()]),
  );
  const { metadata, spec: pod } = objects.StatefulSet.spec.template;
  const [container] = pod.containers;
  assert.deepEqual(objects.PodDisruptionBudget.spec.selector.matchLabels, metadata.labels);
  assert.deepEqual(objects.Service.spec.selector, metadata.labels);
  assert.ok(pod.securityContext.runAsNonRoot && container.securityContext.readOnlyRootFilesystem);

  const sources: Record<string, Files> = {
    lockholm: objects.ConfigMap.data,
    'lockholm-seal': { seal: read('seal'), ...host.secret },
    'lockholm-database': { password: POSTGRES_PASSWORD },
    'lockholm-tls': { 'tls.crt': read('tls.crt'), 'tls.key': read('tls.key') },
  };
  const mounts: Record<string, Files> = {};
  for (const { name, secret, configMap } of pod.volumes)
    for (const mount of container.volumeMounts)
      if (mount.name === name) mounts[mount.mountPath] = sources[secret?.secretName ?? configMap?.name] ?? {};
  const env: Record<string, string> = {};
  for (const { name, value } of container.env) env[name] = value;
  const node = await start(t, { command: container.command, env, mounts });
  assert.match(node.endpoint, /^https:/);
  await host.connected();
  for (const probe of [container.startupProbe, container.livenessProbe, container.readinessProbe])
    assert.equal((await fetch(`http://${node.admin}${probe.httpGet.path}`)).status, 200);
  assert.match(await node.exec(FIRST_KEY), /AKIA[A-Z0-9]{16}/);
  assert.equal(await node.stop(), 0);
  const withPassword = url.replace('@', `:${POSTGRES_PASSWORD}@`);
  assert.deepEqual(await sql(withPassword, "SELECT FROM lockholm.stored_row WHERE tbl = 'node'"), []);
});

test('a node of the Compose file serves, passes its health check, and gives a first key', async (t) => {
  const file = join(project, 'packaging', 'compose.yaml');
  const render = ['docker-compose', '--file', file, 'config', '--format', 'json'];
  await assert.rejects(run(render), /STORE_SIZE.*the disk space that the database may use/);
  const { services } = JSON.parse(await run(render, { STORE_SIZE: '20GiB' }));
  const { entrypoint, environment: env, healthcheck } = services['node-1'];
  const host = await startHost(t, 'compose-host');
  const secrets = { seal: read('seal'), ...host.secret, 'database-password': `${POSTGRES_PASSWORD}\n` };
  const node = await start(t, {
    command: entrypoint,
    env: {
      ...env,
      LOCKHOLM_VOLUME_HOST: host.address,
      LOCKHOLM_VOLUME_HOST_KEY: HOST_KEY,
      LOCKHOLM_STORE: env.LOCKHOLM_STORE.replace(/^[^?]+/, await newDatabase()),
    },
    mounts: { '/data': {}, '/run/lockholm': {}, '/run/secrets': secrets },
  });
  await node.exec(healthcheck.test.slice(1));
  await host.connected();
  assert.match(await node.exec(FIRST_KEY), /AKIA[A-Z0-9]{16}/);
  assert.equal(await node.stop(), 0);
});
