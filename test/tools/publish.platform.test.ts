/** `npm run release` in a small project with scripts of its own, and a bare repository as its remote. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { parse } from 'yaml';
import { inRoot } from '../../tools/bootstrap/project.mjs';
import { programEnvironment } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { createNodeDist, lockNode } from './node-dist.ts';
import { runTool } from './run-tool.ts';

await requirePrograms('bash', 'curl', 'git', 'gpg', 'gpgv', 'jq', 'openssl', 'script', 'ssh-keygen');

const dist = createNodeDist();
after(dist.remove);

const packageWith = (content: string) =>
  `mkdir release && cd release && echo ${content} > lockholm.tgz && sha256sum *.tgz > SHA256SUMS`;
const manifest = (scripts = {}) =>
  JSON.stringify({
    version: '1.2.0',
    scripts: { package: packageWith('official'), verify: 'true', 'test:platforms': 'true', ...scripts },
  });
const CHART = 'packaging/helm/lockholm/Chart.yaml';
const FILES = {
  '.gitignore': '/release/\n',
  'package.json': manifest(),
  'package-lock.json': dist.sh('cat package-lock.json'),
  'CHANGELOG.md': '# Release notes\n\n## 1.2.0\n\n## 1.1.0\n',
  'docs/getting-started/installation.md': 'lockholm-1.2.0-linux-x64.tgz',
  'test/vectors/1.2.0/README.md': '',
  'tools/release/botocore.ts': '',
  'tools/release/node-release-keys.txt': dist.trustedKeys,
  [CHART]: 'version: 1.2.0\nappVersion: 1.2.0\n',
};

function createProject(registry = 'http://127.0.0.1:9') {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-publish-'));
  const [cwd, key] = [join(folder, 'clone'), join(folder, 'key')];
  const env = {
    ...programEnvironment,
    ...dist.variablesFor(),
    HOME: folder,
    npm_config_registry: registry,
  };
  const sh = (line: string) =>
    execFileSync('sh', ['-ec', line], { cwd, env, encoding: 'utf8', stdio: 'pipe' });
  const commit = (files: Readonly<Record<string, string>>) => {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(cwd, name)), { recursive: true });
      writeFileSync(join(cwd, name), text);
    }
    sh('git add . && git commit -qm change && git push -q origin main');
  };
  mkdirSync(cwd);
  writeFileSync(join(folder, '.gitconfig'), '[user]\nname = Owner\nemail = owner@example.com\n');
  sh(`git init -qb main . && git init -qb main --bare ../remote && git remote add origin ../remote`);
  sh(`ssh-keygen -q -t ed25519 -N '' -f ${key}`);
  commit(FILES);
  return {
    cwd,
    sh,
    commit,
    release: (answer?: string, ...args: readonly string[]) =>
      runTool('tools/release/publish.ts', ['--key', key, ...args], { env, cwd, answer }),
    hasTag: () => sh('git tag --list v1.2.0; git -C ../remote tag --list v1.2.0') !== '',
    [Symbol.dispose]: () => rmSync(folder, { recursive: true }),
  };
}

test('the tag is pushed only after its name is typed, and the checksums are signed', async () => {
  using project = createProject();
  const { sh, release } = project;
  for (const answer of [undefined, 'yes']) {
    const { code, stdout, stderr } = await release(answer, '--tested');
    assert.equal(code, 1);
    assert.match(stdout + stderr, /Not checked.*--tested.*npm audit.*cannot be undone/s);
    assert.ok(!project.hasTag());
  }
  const { code, stdout } = await release('v1.2.0', '--tested');
  assert.equal(code, 0, stdout);
  assert.equal(sh('git -C ../remote rev-parse v1.2.0^{commit}'), sh('git rev-parse HEAD'));
  writeFileSync(join(project.cwd, '../signers'), `builder ${readFileSync(join(project.cwd, '../key.pub'))}`);
  sh(`cd release
      ssh-keygen -Y verify -n lockholm-release -f ../../signers -I builder -s SHA256SUMS.sig < SHA256SUMS
      sha256sum --check SHA256SUMS`);
  assert.match((await release('v1.2.0', '--tested')).stdout, /has the tag v1\.2\.0/);
});

test("the workflow publishes only the packages that the tag's message lists", async () => {
  using project = createProject();
  assert.equal((await project.release('v1.2.0', '--tested')).code, 0);
  const { jobs } = parse(readFileSync(inRoot('.github/workflows/build.yml'), 'utf8'));
  const firstScript = jobs.publish.steps.find((step: { run?: string }) => step.run !== undefined);
  // This function stands for GitHub's API, which returns the tag's message.
  const gh = `gh() { git tag --list --format='%(contents)' v1.2.0; }`;
  const compare = () => project.sh(`${gh}; cd ${firstScript['working-directory']}; ${firstScript.run}`);
  assert.equal(compare(), 'lockholm.tgz: OK\n');
  project.sh('echo hostile > release/lockholm.tgz');
  assert.throws(compare, { status: 1 });
  project.sh('cd release && sha256sum *.tgz > SHA256SUMS');
  assert.throws(compare, { status: 1 });
});

test('any advisory on a shipped library, or a high one on a tool, stops the release', async () => {
  const advisory = { id: 1, title: 'A defect', severity: 'low', vulnerable_versions: '*' };
  await using registry = createServer(async (request, response) => {
    if (!request.url?.endsWith('/advisories/bulk')) return void response.writeHead(404).end('{}');
    const asked = JSON.parse(gunzipSync(await buffer(request)).toString());
    response.end(JSON.stringify('flawed' in asked ? { flawed: [advisory] } : {}));
  }).listen(0, '127.0.0.1');
  await once(registry, 'listening');
  using project = createProject(`http://127.0.0.1:${(registry.address() as AddressInfo).port}`);
  for (const [kind, severity, expected] of [
    ['devDependencies', 'high', /npm audit in part\/ names flawed/],
    ['dependencies', 'low', /npm audit in part\/ names flawed/],
    ['devDependencies', 'low', /cannot be undone/],
  ] as const) {
    // npm caches each advisory by its id.
    advisory.id += 1;
    advisory.severity = severity;
    const root = { [kind]: { flawed: '1.0.0' } };
    const packages = {
      '': root,
      'node_modules/flawed': { version: '1.0.0', dev: kind === 'devDependencies' },
    };
    project.commit({
      'part/package.json': JSON.stringify(root),
      'part/package-lock.json': JSON.stringify({ lockfileVersion: 3, packages }),
    });
    assert.match((await project.release('no', '--tested')).stdout, expected);
  }
});

test('one run names all that is wrong with the commit', async () => {
  using project = createProject();
  project.sh('git rm -qr test && git tag v1.10.0 && git push -q origin v1.10.0');
  project.commit({ [CHART]: 'version: 1.2.0\nappVersion: 1.1.0\n', 'CHANGELOG.md': '## Next\n## 1.2.0\n' });
  project.sh('git commit -q --allow-empty -m unpushed && touch stray && rm ../key');
  const { code, stdout } = await project.release('v1.2.0', '--tested');
  assert.equal(code, 1);
  for (const part of ['Chart.yaml', 'CHANGELOG.md', 'test/vectors', 'v1.10.0', 'uncommitted', 'main', 'key'])
    assert.ok(stdout.includes(part), `${part} is not in:\n${stdout}`);
  assert.ok(!project.hasTag());
});

test('packages that differ, or a failed test, stop the release', async () => {
  using project = createProject();
  project.commit({ 'package.json': manifest({ package: packageWith('$PWD') }) });
  assert.match((await project.release('v1.2.0', '--tested')).stdout, /packages differ/);
  project.commit({ 'package.json': manifest({ 'test:platforms': 'false' }) });
  const { code, stdout } = await project.release('v1.2.0');
  assert.equal(code, 1);
  assert.match(stdout, process.getuid?.() === 0 ? /test:platforms failed/ : /need root/);
  assert.ok(!project.hasTag());
});

test('a locked Node that is not the official one stops the release', async () => {
  using project = createProject();
  project.commit({
    'package-lock.json': dist.sh(`${lockNode({ content: 'hostile', arch: 'arm64' })}; cat package-lock.json`),
  });
  const { code, stdout } = await project.release('v1.2.0', '--tested');
  assert.equal(code, 1);
  assert.match(stdout, /differs from the official Node/);
  assert.ok(!project.hasTag());
});

test('a failed comparison with botocore stops the release', async () => {
  using project = createProject();
  project.commit({ 'tools/release/botocore.ts': 'process.exit(1);' });
  assert.match((await project.release('v1.2.0', '--tested')).stdout, /botocore\.ts failed/);
  assert.ok(!project.hasTag());
});

test('a push that the remote refuses leaves no tag', async () => {
  using project = createProject();
  writeFileSync(join(project.cwd, '../remote/hooks/pre-receive'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  assert.equal((await project.release('v1.2.0', '--tested')).code, 1);
  assert.ok(!project.hasTag());
});
