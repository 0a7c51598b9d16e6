/** A server whose objects are in SeaweedFS, behind a proxy that can fail. The tests build on each other. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { databasePath } from '../../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { BucketClient } from '../../../src/platform/bucket/client.ts';
import { defaultLimits } from '../../../src/platform/bucket/retries.ts';
import type { BucketSettings } from '../../../src/platform/bucket/settings.ts';
import { scanAll } from '../../../src/platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../../src/platform/database/sqlite/inspect.ts';
import { unusedContentTable } from '../../../src/s3/content/bucket/bucket-store.ts';
import { encodeMarker, MARKER_KEY, readMarker } from '../../../src/s3/content/bucket/marker.ts';
import { type S3Options, s3Caller } from '../../s3/s3-raw.ts';
import { scrub } from '../../scrub/estate.ts';
import { element, succeeded } from '../../support/any-service.ts';
import { bucketFlags, searchBucket, startSeaweedFs } from '../../support/buckets.ts';
import { lockholm } from '../../support/command-line.ts';
import { establishCustodians, runFile, signedBy } from '../../support/custodians.ts';
import { lockholmFunction, runShell, sectionBlocks } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { isCompletion, SLOW_COMPLETIONS, startFaultyProxy, usualFaults } from '../../support/faulty-proxy.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';

await requirePrograms('weed', 'restic', 'rclone');

const MIB = 1024 * 1024;
const NAME = 'name-of-the-merger';
const METADATA = 'value-of-the-metadata';
const PLAINTEXT = 'the plaintext of the merger ';

const cwd = mkdtempSync(join(tmpdir(), 'lockholm-objects-'));
const data = join(cwd, 'data');
const repository = join(cwd, 'repository');
const store = await startSeaweedFs();
const proxy = await startFaultyProxy(store.endpoint);
proxy.choose = () => undefined;
const bucket = store.newPrefix();
const upstream = new BucketClient(bucket);
const flagsOf = (settings: BucketSettings) => [
  '--objects',
  settings.url,
  ...bucketFlags('objects', settings),
];
const flags = flagsOf({ ...bucket, endpoint: proxy.endpoint });
await lockholm(['backup', 'init', repository]);
const start = (...more: string[]) => startServer({ data, args: [...flags, '--backup', repository, ...more] });
let server = await start();
after(async () => {
  await server.stop();
  upstream.close();
  await proxy.stop();
  await store.stop();
  rmSync(cwd, { recursive: true });
});

const s3 = (method: string, path: string, options?: S3Options) =>
  s3Caller(server)(method, `/confidential${path}`, options);
const kms = (name: string, input: object) =>
  s3Caller(server)('POST', '/', {
    service: 'kms',
    headers: { 'Content-Type': 'application/x-amz-json-1.1', 'X-Amz-Target': `TrentService.${name}` },
    body: JSON.stringify(input),
  });
const status = async (folder = data) => (await lockholm(['status', '--details', '--data', folder])).stdout;
const contentKeys = async () => new Set(await Array.fromAsync(upstream.list('content/'), ({ key }) => key));
const bodyOf = (size: number) => Buffer.alloc(size, `${PLAINTEXT}${randomBytes(5).toString('hex')}`);
mkdirSync(join(cwd, 'files'));
for (const size of [1000, 6 * MIB])
  writeFileSync(join(cwd, 'files', `${NAME}-${size}`), Buffer.concat([bodyOf(size), randomBytes(size)]));
const written = new Map<string, Buffer>();

async function put(path: string, body: Buffer, encryption = 'AES256'): Promise<void> {
  const headers = { 'x-amz-server-side-encryption': encryption, 'x-amz-meta-note': METADATA };
  succeeded(await s3('PUT', path, { body, headers }));
  written.set(path, body);
}

/** Uploads the bodies as parts, and completes the upload with the first `used`. */
async function putInParts(path: string, bodies: readonly Buffer[], used = bodies.length): Promise<void> {
  const upload = `${path}?uploadId=${element(succeeded(await s3('POST', `${path}?uploads`)), 'UploadId')}`;
  const listed: string[] = [];
  for (const [i, body] of bodies.entries()) {
    const { headers } = await s3('PUT', `${upload}&partNumber=${i + 1}`, { body });
    listed.push(`<Part><PartNumber>${i + 1}</PartNumber><ETag>${headers.etag}</ETag></Part>`);
  }
  const body = `<CompleteMultipartUpload>${listed.slice(0, used).join('')}</CompleteMultipartUpload>`;
  succeeded(await s3('POST', upload, { body }));
  written.set(path, Buffer.concat(bodies.slice(0, used)));
}

async function assertAllReadable(): Promise<void> {
  for (const [path, body] of written) {
    assert.ok((await s3('GET', path)).bytes.equals(body), path);
    const from = Math.floor(body.length / 3);
    const headers = { range: `bytes=${from}-` };
    if (from > 0) assert.ok((await s3('GET', path, { headers })).bytes.equals(body.subarray(from)), path);
  }
}

/** The database can be read only while the server is stopped. */
async function unusedKeys(): Promise<ReadonlySet<string>> {
  await server.stop();
  await using _ = {
    async [Symbol.asyncDispose]() {
      server = await start();
    },
  };
  using rows = openUnverifiedRows(databasePath(data));
  const found = await Array.fromAsync(scanAll(rows, unusedContentTable, ''));
  return new Set(found.flatMap(({ value }) => value.generations.map((name) => `content/${name}`)));
}

test('an upload of 9 MiB succeeds although the store takes long to complete it', async () => {
  succeeded(await s3('PUT', ''));
  // This is longer than the limits of other requests, including their retries.
  proxy.completionMs = defaultLimits.stallMs + defaultLimits.giveUpMs + 1000;
  const faults = new Map<string | undefined, (typeof SLOW_COMPLETIONS)[number] | undefined>();
  proxy.choose = (request) =>
    isCompletion(request)
      ? faults.getOrInsertComputed(request.url, () => SLOW_COMPLETIONS[faults.size])
      : undefined;
  await Promise.all(SLOW_COMPLETIONS.map((_, i) => put(`/slow-${i}`, bodyOf(9 * MIB))));
  proxy.choose = () => undefined;
  assert.deepEqual(new Set(proxy.faults.splice(0)), new Set(SLOW_COMPLETIONS));
  await assertAllReadable();
});

test('through a faulty proxy and a kill, nothing acknowledged is lost and no wrong byte is returned', async () => {
  proxy.choose = usualFaults();
  for (const encryption of ['AES256', 'aws:kms', 'aws:kms:dsse'])
    await Promise.all(
      [0, 100, 65_536, 200_000, MIB + 1, 3 * MIB].map((size) =>
        put(`/${NAME}-${encryption.replaceAll(':', '-')}-${size}`, bodyOf(size), encryption),
      ),
    );
  await put('/large', bodyOf(20 * MIB));
  await putInParts('/parts', [bodyOf(5 * MIB), bodyOf(100)]);
  await server.kill();
  server = await start();
  await assertAllReadable();
  proxy.choose = () => undefined;
  assert.equal(new Set(proxy.faults).size, 5);
});

test('exactly the content that no object needs is due for deletion', async () => {
  const before = await contentKeys();
  await put('/gone', bodyOf(10));
  await putInParts('/gone', [bodyOf(10), bodyOf(20)], 1);
  assert.equal(
    (await s3('PUT', '/gone', { body: 'refused', headers: { 'if-none-match': '*' } })).status,
    412,
  );
  await s3('DELETE', '/gone');
  written.delete('/gone');
  const upload = `/gone?uploadId=${element(succeeded(await s3('POST', '/gone?uploads')), 'UploadId')}`;
  for (const body of ['replaced', 'aborted']) await s3('PUT', `${upload}&partNumber=1`, { body });
  await s3('DELETE', upload);
  const added = (await contentKeys()).difference(before);
  assert.ok(added.size >= 6);
  await waitFor('the rows', async () => (await unusedKeys()).symmetricDifference(added).size === 0);
});

test('restic and rclone work, and the store has no plaintext, names or metadata', async () => {
  const { accessKeyId, secretAccessKey } = readCredentials(server.credentialsFile);
  const env = {
    PATH: process.env.PATH ?? '',
    HOME: cwd,
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    RESTIC_REPOSITORY: `s3:${server.endpoint}/confidential/restic`,
    RESTIC_PASSWORD: 'password',
    RCLONE_S3_PROVIDER: 'Other',
    RCLONE_S3_ENV_AUTH: 'true',
    RCLONE_S3_ENDPOINT: server.endpoint,
  };
  const script = `restic init; restic backup files; restic check --read-data; restic restore latest --target restored
    diff -r files restored/files
    rclone copy files :s3:confidential/rclone --s3-upload-cutoff 5M; rclone check --download files :s3:confidential/rclone`;
  const { code, stdout, stderr } = await runShell(script, { cwd, env });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /no errors were found/);
  const secrets = [PLAINTEXT, NAME, METADATA, 'confidential', 'arn:aws:kms', accessKeyId];
  assert.deepEqual(await searchBucket(store, bucket, secrets), []);
  assert.deepEqual(
    proxy.requests.filter((line) => secrets.some((secret) => line.includes(secret))),
    [],
  );
});

test('the custody report has the provider as a party that cannot read', async () => {
  const { stdout } = await lockholm(['custody', 'report', 's3://confidential', '--data', data]);
  assert.match(
    stdout.replace(/\s+/g, ' '),
    /storage provider at http:\S+ has had .* may keep whatever it ever saw/,
  );
  const asked = await lockholm([
    'custody',
    'ask',
    'the storage provider',
    's3://confidential',
    '--data',
    data,
  ]);
  assert.match(asked.stdout, /^No\b/i, asked.stdout + asked.stderr);
});

test('during an outage S3 answers 503, monitoring shows it, and keys are created and backed up', async () => {
  // The stop below waits this long for the bucket, because the backup lacks an object.
  await server.stop();
  server = await start('--backup-stop-timeout', '2');
  // The backup now has to read an object, and cannot.
  proxy.choose = ({ method }) => (method === 'GET' ? 'fail' : undefined);
  await put('/before-outage', bodyOf(100));
  proxy.choose = () => 'fail';
  const replies = await Promise.all([
    s3('GET', '/large'),
    s3('PUT', '/new', { body: bodyOf(3 * MIB) }),
    s3('DELETE', '/parts'),
  ]);
  assert.deepEqual(
    replies.map((reply) => reply.status),
    [503, 503, 503],
  );
  await waitFor('the alert', async () => (await status()).includes('ObjectBucketFailing'));
  assert.ok((await status()).includes(`${bucket.url} at ${proxy.endpoint}\n`));
  succeeded(await kms('CreateKey', {}));
  const check = await lockholm(['admin', 'scrub', '--data', data]);
  assert.match(check.stderr, /ended early/);
  assert.doesNotMatch(check.stdout, /DAMAGED|No damage/);
  await server.stop();
  server = await start();
  succeeded(await kms('CreateKey', {}));
  succeeded(await s3('GET', '?list-type=2'));
  proxy.choose = () => undefined;
  await waitFor('the backup', async () => (await lockholm(['backup', 'verify', repository])).code === 0);
  await waitFor('the end of the alert', async () => !(await status()).includes('ObjectBucketFailing'));
});

test('the start refuses a prefix of another server, wrong access, and a change of place', async () => {
  const refused = (folder: string, args: readonly string[], reason: RegExp) =>
    assert.rejects(
      startServer({ data: join(cwd, folder), args }).then((started) => started.stop()),
      reason,
    );
  const before = await contentKeys();
  await refused('other', flags, /is not empty, and may have the objects of another server/);
  const wrong = join(cwd, 'wrong');
  writeFileSync(wrong, readFileSync(bucket.credentials ?? '', 'utf8').replace(/.\n$/, 'x\n'));
  await refused('other', flagsOf({ ...store.newPrefix(), credentials: wrong }), /SignatureDoesNotMatch/);

  const restored = join(cwd, 'restored-data');
  assert.equal(
    (
      await lockholm([
        'backup',
        'restore',
        repository,
        '--seal',
        join(data, 'seal'),
        '--data',
        restored,
        ...flags,
      ])
    ).code,
    1,
  );
  assert.equal(
    (await lockholm(['backup', 'restore', repository, '--seal', join(data, 'seal'), '--data', restored]))
      .code,
    0,
  );
  await refused('restored-data', [...flags, '--seal', join(data, 'seal')], /are in its data folder/);

  await server.stop();
  await refused('data', [], /Name it with --objects/);
  await refused('data', flagsOf(store.newPrefix()), /does not have the objects of this server/);
  assert.deepEqual(await contentKeys(), before);
});

test('a known bucket that refuses the access key does not stop the start', async () => {
  const wrong = flagsOf({ ...bucket, endpoint: proxy.endpoint, credentials: join(cwd, 'wrong') });
  const refused = await startServer({ data, args: [...wrong, '--backup', repository] });
  try {
    await waitFor('the problem', async () => (await status(data)).includes('ObjectBucketFailing'));
  } finally {
    await refused.stop();
  }
});

test('the lease of a copy stops all deletions until the operator chooses this server', async () => {
  const marker = (await readMarker(upstream)) ?? assert.fail('no marker');
  await upstream.put(MARKER_KEY, encodeMarker({ ...marker, lease: 'of-a-copy' }));
  server = await start();
  await waitFor('the dispute', async () => (await status(data)).includes('ObjectBucketDisputed'));
  assert.match(
    (await lockholm(['recover', '--yes', '--claim-bucket', '--data', data])).stdout,
    /Another copy of this server/,
  );
  assert.notEqual((await readMarker(upstream))?.lease, 'disputed');
});

test('changed, swapped and missing content is refused, and named by the check', async () => {
  const keys: string[] = [];
  const names = ['changed', 'cut', 'missing', 'swapped'];
  for (const name of names) {
    const before = await contentKeys();
    await put(`/${name}`, bodyOf(200_000));
    written.delete(`/${name}`);
    keys.push(...(await contentKeys()).difference(before));
  }
  const [changed = '', cut = '', missing = '', swapped = ''] = keys;
  const bytesOf = async (key: string) => (await upstream.get(key, MIB)) ?? assert.fail(key);
  await upstream.put(swapped, await bytesOf(missing));
  await upstream.put(changed, (await bytesOf(changed)).fill(0, 70_000, 70_010));
  await upstream.put(cut, (await bytesOf(cut)).subarray(0, 100_000));
  await upstream.remove(missing);
  const codes = await Promise.all(names.map(async (name) => (await s3('GET', `/${name}`)).code));
  assert.deepEqual(codes, ['ObjectAltered', 'ObjectAltered', 'ObjectContentMissing', 'ObjectAltered']);
  const { Damage, Repairs } = await scrub(data);
  assert.deepEqual(
    [...Damage, ...Repairs].map(({ Name }) => Name).sort(),
    names.map((name) => `object confidential/${name}`),
  );
});

test('with custodians, a disputed bucket is claimed only with their approval', async () => {
  await establishCustodians(data);
  await server.stop();
  const marker = (await readMarker(upstream)) ?? assert.fail('no marker');
  await upstream.put(MARKER_KEY, encodeMarker({ ...marker, lease: 'disputed' }));
  server = await start();
  await waitFor('the dispute', async () => (await status()).includes('ObjectBucketDisputed'));
  const claim = (...more: string[]) => lockholm(['recover', '--claim-bucket', '--data', data, ...more]);
  assert.match((await claim('--yes')).stderr, /alone/);
  const { stdout } = await claim('--request', '-', '--by', 'ana', '--reason', 'the copy is erased');
  assert.equal((await readMarker(upstream))?.lease, 'disputed');
  await runFile(data, await signedBy(JSON.parse(stdout), 'ana', 'ben'));
  assert.notEqual((await readMarker(upstream))?.lease, 'disputed');
  await waitFor('the end of the dispute', async () => !(await status()).includes('ObjectBucketDisputed'));
});

test('the page’s server moves objects to a folder and back, and those of packs survive a backup of the bucket', async () => {
  const helpers = `stop() { if [ -n "\${pid:-}" ]; then kill $pid; wait $pid; pid=; fi; }; trap stop EXIT
    serve() { stop; '${process.execPath}' '${lockholmMain}' serve "$@" & pid=$!; }
    fill() { RCLONE_S3_ENDPOINT=$(lockholm status --data $1 | grep -om1 'http://[0-9.:]*') \\
      AWS_SHARED_CREDENTIALS_FILE=$PWD/first/credentials \\
      rclone copy files :s3:moved/$1 --s3-upload-cutoff 5M --s3-provider Other --s3-env-auth; }`;
  const moves = `cp '${bucket.credentials}' store-credentials
    mkdir snapshots; export LOCKHOLM_ON_DEMAND_BACKUPS=$PWD/snapshots
    ${sectionBlocks('docs/deployment/external-object-storage.md', 'Store objects in a bucket').join('\n').replace('lockholm serve', 'serve')}
    lockholm admin wait --data first; fill first
    lockholm backup create snapshots/1 --data first; lockholm backup restore snapshots/1 --seal first/seal --data second
    cp -p first/seal second/seal
    serve --data second; lockholm admin wait --data second; lockholm admin scrub --data second
    lockholm backup promote --data second; lockholm account resume $ACCOUNT --yes --data second; fill second
    OBJECTS="--objects s3://$BUCKET/third --objects-endpoint $STORE_ENDPOINT --objects-credentials store-credentials"
    lockholm backup create snapshots/2 --data second; lockholm backup restore snapshots/2 --seal second/seal --data third $OBJECTS
    cp -p second/seal third/seal
    serve --data third $OBJECTS; lockholm admin wait --data third; lockholm admin scrub --data third`;
  const back = `lockholm backup create snapshots/3 --data third; lockholm backup restore snapshots/3 --seal third/seal --data fourth
    serve --data fourth --seal third/seal; lockholm admin wait --data fourth; lockholm admin scrub --data fourth
    lockholm custody report s3://moved --data fourth`;
  const env = {
    ...programEnvironment,
    PATH: process.env.PATH ?? '',
    HOME: cwd,
    LOCKHOLM_LISTEN: '127.0.0.1:0',
    ACCOUNT: FIRST_ACCOUNT,
    BUCKET: 'upstream',
    STORE_ENDPOINT: store.endpoint,
  };
  const { code, stdout, stderr } = await runShell([lockholmFunction, helpers, moves, back].join('\n'), {
    cwd,
    env,
  });
  assert.equal(code, 0, stderr);
  const checked = [...stdout.matchAll(/^objects +checked (\d+)/gm)].map(([, files]) => Number(files));
  const [ofOneFill = 0] = checked;
  assert.deepEqual(checked, [ofOneFill, 2 * ofOneFill, 2 * ofOneFill], stdout);
  assert.match(stdout.replace(/\s+/g, ' '), /may keep whatever it ever saw/);
});
