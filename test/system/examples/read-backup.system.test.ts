/** The Python example decrypts a fresh backup of a server from `init`, after that server is gone. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import {
  cpSync,
  globSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { type CreateMultipartUploadRequest, S3 } from '@aws-sdk/client-s3';
import { assertDefined } from '../../../src/base/ids.ts';
import { freeAddress } from '../../support/free-address.ts';
import { sdkSettings, startProductionServer } from '../../support/production-server.ts';
import { requirePrograms } from '../../support/programs.ts';
import { python, root } from '../clients/environment.ts';

// Subjects: examples/read-backup/ src/backup/repository/ src/s3/envelope/
// Subjects: src/keys/engine/ src/keys/seal/ src/cli/setup/recovery-readme.ts
await requirePrograms('python-clients');

const folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-read-backup-'));
after(() => folder.remove());
const at = (path: string): string => join(folder.path, path);

const Bucket = 'papers';
const PART_SIZE = 5 * 1024 * 1024;
const secret = randomBytes(100);
/** The plaintext of each readable object, by its key. */
const objects = new Map<string, Buffer>();

type Encryption = Pick<
  CreateMultipartUploadRequest,
  'ServerSideEncryption' | 'SSEKMSKeyId' | 'SSEKMSEncryptionContext' | 'BucketKeyEnabled'
>;

async function put(s3: S3, Key: string, size: number, encryption: Encryption = {}): Promise<void> {
  const Body = randomBytes(size);
  await s3.putObject({ Bucket, Key, Body, ...encryption });
  objects.set(Key, Body);
}

async function putMultipart(s3: S3, Key: string, encryption: Encryption = {}): Promise<void> {
  const bodies = [randomBytes(PART_SIZE), randomBytes(1000)];
  const { UploadId } = await s3.createMultipartUpload({ Bucket, Key, ...encryption });
  const Parts = await Promise.all(
    bodies.map(async (Body, index) => {
      const { ETag } = await s3.uploadPart({ Bucket, Key, UploadId, PartNumber: index + 1, Body });
      return { ETag, PartNumber: index + 1 };
    }),
  );
  await s3.completeMultipartUpload({ Bucket, Key, UploadId, MultipartUpload: { Parts } });
  objects.set(Key, Buffer.concat(bodies));
}

before(async () => {
  const url = `https://${await freeAddress()}`;
  await using stack = new AsyncDisposableStack();
  const server = await startProductionServer(`--public-url ${url}`);
  stack.defer(server.stop);
  const settings = sdkSettings(url, server.ca, server.credentials);
  const s3 = stack.adopt(new S3(settings), (client) => client.destroy());
  const kms = stack.adopt(new KMS(settings), (client) => client.destroy());
  const run = async (line: string) => {
    const { code, stdout, stderr } = await server.run(line);
    assert.equal(code, 0, stdout + stderr);
  };
  const encryptWithNewKey = async (file: string, MultiRegion: boolean) => {
    const KeyId = (await kms.createKey({ MultiRegion })).KeyMetadata?.Arn;
    const EncryptionContext = { year: '2026', city: 'Zürich' };
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: secret, EncryptionContext });
    writeFileSync(at(file), assertDefined(CiphertextBlob, 'ciphertext'));
    return KeyId;
  };
  const sseKms: Encryption = {
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: await encryptWithNewKey('old.bin', false),
    SSEKMSEncryptionContext: btoa('{"team":"legal"}'),
  };
  const home = dirname(dirname(server.config));

  await s3.createBucket({ Bucket });
  await put(s3, 'old/small', 100);
  await put(s3, 'old/managed-key', 200_000, { ServerSideEncryption: 'aws:kms' });
  await put(s3, 'retagged', 100, sseKms);
  await put(s3, 'overwritten', 100);
  await putMultipart(s3, 'old/multipart');
  await s3.putObject({ Bucket, Key: 'deleted', Body: 'text' });
  await run(`backup create ${join(home, 'backup-on-demand/first')}`);
  cpSync(join(home, 'backup-on-demand/first'), at('before-rotation'), { recursive: true });

  await run('seal rotate --yes');
  await encryptWithNewKey('new.bin', true);
  await put(s3, 'new/empty', 0);
  await put(s3, 'new/bücket key', 65_536, { ...sseKms, BucketKeyEnabled: true });
  await put(s3, 'overwritten', 200);
  await putMultipart(s3, 'new/multipart', sseKms);
  await s3.putObjectTagging({ Bucket, Key: 'retagged', Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] } });
  await s3.putObject({ Bucket, Key: 'two-layers', Body: 'text', ServerSideEncryption: 'aws:kms:dsse' });
  await s3.deleteObject({ Bucket, Key: 'deleted' });

  // A hand-over completes the backup and stops all writes to it.
  await run('backup hand-over');
  for (const name of ['backup', 'safe']) cpSync(join(home, name), at(name), { recursive: true });
  cpSync(join(home, 'server/seal/seal'), at('seal'));
});

const TARGET = 'TARGET';
const object = (key: string) => ['object', `${Bucket}/${key}`, TARGET];
const ciphertext = (file: string, year = 2026) => [
  'ciphertext',
  'us-east-1',
  file,
  TARGET,
  `year=${year}`,
  'city=Zürich',
];

/** Runs the example, and returns its outcome with the content of each file that it has left. */
function runExample(command: readonly string[], { backup = 'backup', seal = 'seal' } = {}) {
  using output = mkdtempDisposableSync(at('output-'));
  const words = command.map((word) => (word === TARGET ? join(output.path, 'plaintext') : word));
  const script = join(root, 'examples/read-backup/read_backup.py');
  const outcome = spawnSync(python, ['-X', 'utf8', script, backup, seal, ...words], {
    cwd: folder.path,
    encoding: 'utf8',
  });
  return { ...outcome, files: readdirSync(output.path).map((name) => readFileSync(join(output.path, name))) };
}
type Outcome = ReturnType<typeof runExample>;

function assertDecrypted({ status, stderr, files }: Outcome, plaintext: Buffer): void {
  assert.equal(status, 0, stderr);
  assert.deepEqual(
    files.map((file) => hash('sha256', file)),
    [hash('sha256', plaintext)],
  );
}

function assertRefused({ status, stderr, files }: Outcome, reason: RegExp): void {
  assert.match(stderr, reason);
  assert.deepEqual([status, files.length], [1, 0]);
}

/** Changes the files until the result is disposed. */
function tamper(paths: readonly string[], change: (bytes: Buffer) => void): Disposable {
  assert.notEqual(paths.length, 0);
  const undo = new DisposableStack();
  for (const path of paths.map(at)) {
    const original = readFileSync(path);
    const changed = Buffer.from(original);
    change(changed);
    writeFileSync(path, changed);
    undo.defer(() => writeFileSync(path, original));
  }
  return undo;
}

/** Flips one bit. A negative offset counts from the end. */
const flip = (offset: number) => (bytes: Buffer) => {
  const index = offset < 0 ? bytes.length + offset : offset;
  bytes.writeUInt8(bytes.readUInt8(index) ^ 1, index);
};

test('it lists the current objects', () => {
  const names = [...objects.keys(), 'two-layers'].map((key) => `${Bucket}/${key}\n`);
  assert.equal(runExample(['list']).stdout, names.sort().join(''));
});

test('it decrypts objects and ciphertexts from before and after a rotation of the seal', () => {
  for (const [key, plaintext] of objects) assertDecrypted(runExample(object(key)), plaintext);
  for (const file of ['old.bin', 'new.bin']) assertDecrypted(runExample(ciphertext(file)), secret);
});

test('the first seal opens only the backup from before the rotation', () => {
  const seal = 'safe/seal.generation-1';
  assertDecrypted(runExample(ciphertext('old.bin'), { backup: 'before-rotation', seal }), secret);
  assertRefused(
    runExample(ciphertext('old.bin'), { seal }),
    /is this the right seal\?\) failed authentication/,
  );
});

test('it reports what it cannot read, and overwrites no file', () => {
  assertRefused(runExample(object('two-layers')), /DSSE-KMS is not supported/);
  assertRefused(runExample(object('deleted')), /has no object papers\/deleted/);
  assertRefused(runExample(['object', 'papers/old/small', 'seal']), /already exists/);
});

test('it detects a wrong encryption context and a changed ciphertext', () => {
  assertRefused(runExample(ciphertext('old.bin', 2027)), /context failed authentication/);
  using _ = tamper(['old.bin'], flip(80));
  assertRefused(runExample(ciphertext('old.bin')), /context failed authentication/);
});

test('it detects changed content, and leaves no partial plaintext', () => {
  const parts = globSync('backup/files/*/*', { cwd: folder.path }).filter(
    (path) => statSync(at(path)).size > PART_SIZE,
  );
  for (const [offset, reason] of [
    [50, /key commitment is wrong/],
    [PART_SIZE, /chunk 79 failed authentication/],
    [-40, /manifest failed authentication/],
  ] as const) {
    using _ = tamper(parts, flip(offset));
    assertRefused(runExample(object('new/multipart')), reason);
  }
});

test('it detects a changed snapshot, even if the attacker has recomputed its hashes', () => {
  const name = `snapshots/${readdirSync(at('backup/snapshots')).sort().at(-1)}`;
  const paths = [`backup/${name}`];
  // The version of this row is not encrypted, so only the archive's hash and MAC protect it.
  const head = '["row","domain","state",';
  using _changed = tamper(paths, (bytes) => {
    const version = bytes.indexOf(head) + head.length;
    bytes.write(bytes.toString('latin1', version, version + 1) === '9' ? '8' : '9', version);
  });
  assertRefused(runExample(['list']), /snapshots\S+ is damaged/);

  using _rehashed = tamper(paths, (bytes) => {
    // An archive ends with its summary, a MAC of 33 bytes, a checksum of 32, and the summary's size.
    const summaryAt = bytes.length - 69 - bytes.readUInt32BE(bytes.length - 4);
    const { records } = JSON.parse(bytes.subarray(summaryAt, -69).toString());
    bytes.write(hash('sha256', bytes.subarray(0, summaryAt)), bytes.lastIndexOf(records.sha256));
    const checked = Buffer.concat([Buffer.from(name), bytes.subarray(summaryAt, -36)]);
    hash('sha256', checked, 'buffer').copy(bytes, bytes.length - 36);
  });
  assertRefused(runExample(['list']), /snapshots\S+ has a wrong MAC/);
});

test('the README of the recovery folder explains each file, and names the example', () => {
  const readme = readFileSync(at('safe/README.txt'), 'utf8');
  assert.deepEqual(
    readdirSync(at('safe')).filter((name) => !readme.includes(`\n  ${name} `)),
    ['README.txt', 'seal.generation-1'],
  );
  assert.match(readme, /\n {2}seal\.\* /);
  assert.match(readme, /lockholm init --restore.*examples\/read-backup/s);
});
