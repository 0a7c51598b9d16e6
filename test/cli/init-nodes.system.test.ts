/**
 * `lockholm init` for nodes on PostgreSQL, as in docs/deployment/high-availability.md, with an interruption.
 */
import assert from 'node:assert/strict';
import {
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { shellBlocks } from '../support/documents.ts';
import { startKeyHost } from '../support/key-host.ts';
import { machinesFlag } from '../support/machines-setting.ts';
import { POSTGRES_PASSWORD, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { openTestAuthority } from '../support/test-authority.ts';

await requirePrograms('postgres');
const cwd = mkdtempSync(join(tmpdir(), 'lockholm-init-'));
const at = (path: string): string => join(cwd, path);
const [postgres, store] = await Promise.all([startPostgres(), startLockholmStore()]);
after(async () => {
  await Promise.all([postgres.destroy(), store.stop()]);
  rmSync(cwd, { recursive: true, force: true });
});

const { cert, key } = (await openTestAuthority(cwd)).issue(['keys.test']);
writeFileSync(at('tls.pem'), cert + key);
writeFileSync(at('password'), POSTGRES_PASSWORD);
const url = postgres.url.replace(`:${POSTGRES_PASSWORD}`, '');
const [firstNode = [], anotherNode = []] = shellBlocks('docs/deployment/high-availability.md').map((block) =>
  block
    .replace('lockholm init', '')
    .replace(/postgres:\S+/, url)
    .trim()
    .split(' '),
);
const newBuckets = () =>
  ['objects', 'backup'].flatMap((name) => {
    const bucket = store.newPrefix();
    return [`--${name}`, bucket.url, ...bucketFlags(name, bucket)];
  });
const answers = [
  ...'--allow-single-disk yes --jurisdiction DE --provider nobody --public-url https://keys.test:4566 --tls-cert tls.pem --tls-key tls.pem'.split(
    ' ',
  ),
  ...['--listen', '127.0.0.1:0', '--admin-listen', '127.0.0.1:0'],
  ...firstNode,
  ...['--store-password-file', 'password'],
  ...newBuckets(),
];

async function init(code: number, folder: string, ...flags: readonly string[]): Promise<string> {
  const run = await lockholm(['init', '--folder', folder, ...flags], { cwd, env: { HOME: cwd } });
  assert.equal(run.code, code, run.stdout + run.stderr);
  return run.stdout + run.stderr;
}

test('an interrupted run continues with the same seal and access key', async () => {
  // This file makes the step before the last fail.
  writeFileSync(at('.config'), '');
  assert.match(await init(1, 'first', ...answers), /link .*repeat the command/s);
  const secrets = () =>
    ['seal/seal', 'recovery/seal', 'recovery/credentials'].map((name) =>
      readFileSync(at(`first/${name}`), 'utf8'),
    );
  const before = secrets();
  renameSync(at('.config'), at('obstacle'));
  assert.match(await init(0, 'first', ...answers), /--another-node.*Keep one thing/s);
  assert.deepEqual(secrets(), before);
  assert.equal(readFileSync(at('first/recovery/store-password-file'), 'utf8'), POSTGRES_PASSWORD);
});

test('a database in use, and a certificate for another name, are refused', async () => {
  assert.match(await init(2, 'second', ...answers), /already belongs to a server/);
  assert.match(await init(2, 'second', ...answers, '--public-url', 'https://other.test:4566'), /is for DNS:/);
  assert.equal(existsSync(at('second')), false);
});

test('another node gets a service from the settings of the first', async () => {
  mkdirSync(at('second'));
  copyFileSync(at('first/lockholm.yaml'), at('second/lockholm.yaml'));
  await init(0, 'second', ...anotherNode);
  assert.match(
    readFileSync(at('second/lockholm.service'), 'utf8'),
    /serve --config \S+second\/lockholm.yaml/,
  );
  const checksOf = (node: string) => readFileSync(at(`${node}/lockholm-check.service`), 'utf8');
  assert.deepEqual(
    ['first', 'second'].map((node) => checksOf(node).includes('doctor --another-node')),
    [false, true],
  );
});

test('nodes that share a key host get no seal', async (t) => {
  const host = await startKeyHost();
  t.after(() => host.stop());
  const database = (await postgres.createDatabase()).replace(`:${POSTGRES_PASSWORD}`, '');
  mkdirSync(at('key-disk'));
  copyFileSync(host.keyFile, at('key-disk/key'));
  const keyHost = machinesFlag({ kind: 'key-host', address: host.address, key: at('key-disk/key') });
  const own = ['--store', database, ...newBuckets(), ...keyHost];
  assert.match(await init(0, 'third', ...answers, ...own), /the pre-shared key and the other files/);
  mkdirSync(at('fourth'));
  copyFileSync(at('third/lockholm.yaml'), at('fourth/lockholm.yaml'));
  await init(0, 'fourth', ...anotherNode);
  assert.deepEqual(globSync('{third,fourth}/**/seal', { cwd }), []);
});
