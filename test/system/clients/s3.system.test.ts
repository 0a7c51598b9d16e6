/** The S3 endpoint with stock clients: boto3, the `aws` command, the AWS SDK for JavaScript. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  createReadStream,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { after, before, describe, test } from 'node:test';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetBucketEncryptionCommand,
  GetObjectAttributesCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutBucketEncryptionCommand,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { requirePrograms } from '../../support/programs.ts';
import { folderOnly, startServer, type TestServer } from '../../support/server.ts';
import { aws, clientEnvironment, readCredentials } from './environment.ts';
import { runPythonSuite } from './python-suite.ts';

// Subjects: src/s3/ src/platform/api/ src/platform/auth/
// Subjects: test/system/clients/boto3_s3.py
await requirePrograms('python-clients');

let server: TestServer;
let folder: string;
before(async () => {
  server = await startServer();
  folder = mkdtempSync(join(tmpdir(), 'lockholm-s3-'));
});
after(async () => {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});

test('boto3 works with buckets and objects', () => runPythonSuite('boto3_s3', server, 10));

describe('the aws command', () => {
  const run = (args: readonly string[]) =>
    new Promise<{ code: unknown; output: string; errors: string }>((resolve) => {
      const options = { env: { ...clientEnvironment(server), AWS_DEFAULT_OUTPUT: 'json' }, cwd: folder };
      execFile(aws, args, options, (error, output, errors) =>
        resolve({ code: error?.code ?? 0, output, errors }),
      );
    });
  const works = async (...args: readonly string[]): Promise<string> => {
    const { code, output, errors } = await run(args);
    assert.equal(code, 0, `${args.join(' ')}: ${errors}`);
    return output;
  };

  test('copies, lists and removes files', async () => {
    mkdirSync(join(folder, 'in', 'deep'), { recursive: true });
    const files = { 'in/a.txt': 'a', 'in/deep/b.bin': 'b'.repeat(3_000_000), 'in/leer': '' };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    // Listed times are whole seconds, so a file written in the second of its upload would seem newer.
    for (const name of Object.keys(files)) utimesSync(join(folder, name), 1e9, 1e9);
    await works('s3', 'mb', 's3://aws-command');
    await works('s3', 'cp', 'in', 's3://aws-command/in', '--recursive');
    assert.match(await works('s3', 'ls', 's3://aws-command/in/'), /PRE deep\/.* 1 a\.txt.* 0 leer/s);
    await works('s3', 'sync', 's3://aws-command/in', 'out');
    for (const name of Object.keys(files)) {
      const copy = readFileSync(join(folder, name.replace('in/', 'out/')));
      assert.ok(copy.equals(readFileSync(join(folder, name))), name);
    }
    assert.equal(await works('s3', 'sync', 'in', 's3://aws-command/in'), '');
    assert.equal(await works('s3', 'sync', '--exact-timestamps', 's3://aws-command/in', 'out'), '');
    assert.equal(await works('s3', 'cp', 's3://aws-command/in/a.txt', '-'), 'a');
    await works('s3', 'rm', 's3://aws-command', '--recursive');
    await works('s3', 'rb', 's3://aws-command');
  });

  test('sends large files in parts, copies and moves them', async () => {
    const large = randomBytes(20_000_000);
    writeFileSync(join(folder, 'large.bin'), large);
    await works('s3', 'mb', 's3://aws-large');
    await works('s3', 'cp', 'large.bin', 's3://aws-large/a', '--checksum-algorithm', 'SHA256');
    await works('s3', 'mv', 's3://aws-large/a', 's3://aws-large/b', '--sse', 'aws:kms');
    assert.match(await works('s3', 'ls', 's3://aws-large'), /^[^\n]* 20000000 b\n$/);
    await works('s3', 'cp', 's3://aws-large/b', 'back.bin');
    assert.ok(readFileSync(join(folder, 'back.bin')).equals(large));
    const head = JSON.parse(await works('s3api', 'head-object', '--bucket', 'aws-large', '--key', 'b'));
    assert.equal(head.ServerSideEncryption, 'aws:kms');
  });

  test('encrypts under KMS keys', async () => {
    await works('s3', 'mb', 's3://aws-kms');
    writeFileSync(join(folder, 'file'), 'under a key');
    const key = JSON.parse(await works('kms', 'create-key')).KeyMetadata.Arn;
    await works('s3', 'cp', 'file', 's3://aws-kms/a', '--sse', 'aws:kms', '--sse-kms-key-id', key);
    assert.equal(await works('s3', 'cp', 's3://aws-kms/a', '-'), 'under a key');
    const head = JSON.parse(await works('s3api', 'head-object', '--bucket', 'aws-kms', '--key', 'a'));
    assert.deepEqual([head.ServerSideEncryption, head.SSEKMSKeyId], ['aws:kms', key]);
    await works('kms', 'disable-key', '--key-id', key);
    const { errors } = await run(['s3api', 'get-object', '--bucket', 'aws-kms', '--key', 'a', 'out']);
    assert.match(errors, /\(KMS\.DisabledException\)/);
    const torrent = await run(['s3api', 'get-object-torrent', '--bucket', 'aws-kms', '--key', 'a', 'out']);
    assert.match(torrent.errors, /\(NotImplemented\)/);
  });
});

describe('the AWS SDK for JavaScript', () => {
  let s3: S3Client;
  before(async () => {
    const credentials = readCredentials(server.credentialsFile);
    s3 = new S3Client({ endpoint: server.endpoint, region: 'us-east-1', credentials });
    await s3.send(new CreateBucketCommand({ Bucket: 'javascript' }));
  });
  after(() => s3.destroy());
  const object = (Key: string) => ({ Bucket: 'javascript', Key });

  test('puts texts, bytes and streams, and gets them', async () => {
    const large = Buffer.alloc(2_500_000, 'stream');
    writeFileSync(join(folder, 'large'), large);
    const bodies = {
      text: 'text ü',
      bytes: Buffer.from([0, 255, 1]),
      stream: Readable.from([Buffer.from('a '), Buffer.from('stream')]),
      file: createReadStream(join(folder, 'large')),
    };
    const lengths: Record<string, number> = { stream: 8, file: large.length };
    for (const [Key, Body] of Object.entries(bodies)) {
      const length = lengths[Key];
      const more = length === undefined ? {} : { ContentLength: length };
      await s3.send(new PutObjectCommand({ ...object(Key), Body, ...more, Metadata: { kind: Key } }));
    }
    const read = async (Key: string) => {
      const { Body, Metadata } = await s3.send(new GetObjectCommand(object(Key)));
      assert.equal(Metadata?.kind, Key);
      return Buffer.from((await Body?.transformToByteArray()) ?? []);
    };
    assert.equal((await read('text')).toString(), 'text ü');
    assert.deepEqual(await read('bytes'), bodies.bytes);
    assert.equal((await read('stream')).toString(), 'a stream');
    assert.ok((await read('file')).equals(large));
    const part = await s3.send(new GetObjectCommand({ ...object('file'), Range: 'bytes=1000000-1000005' }));
    assert.equal(await part.Body?.transformToString(), large.toString('latin1', 1_000_000, 1_000_006));
    const { Contents } = await s3.send(new ListObjectsV2Command({ Bucket: 'javascript' }));
    assert.deepEqual(
      Contents?.map(({ Key, Size }) => [Key, Size]),
      [
        ['bytes', 3],
        ['file', 2_500_000],
        ['stream', 8],
        ['text', 7],
      ],
    );
  });

  test('sends a stream of unknown length in parts', async () => {
    const pieces = Array.from({ length: 12 }, () => randomBytes(1_000_000));
    const upload = new Upload({
      client: s3,
      params: { ...object('upload'), Body: Readable.from(pieces), ContentType: 'text/x' },
      queueSize: 3,
    });
    const { ETag, Location } = await upload.done();
    assert.match(ETag ?? '', /-3"$/);
    assert.equal(Location, `${server.endpoint}/javascript/upload`);
    const { Body, ContentType } = await s3.send(
      new GetObjectCommand({ ...object('upload'), ChecksumMode: 'ENABLED' }),
    );
    assert.equal(ContentType, 'text/x');
    assert.ok(Buffer.concat(pieces).equals((await Body?.transformToByteArray()) ?? Buffer.alloc(0)));
    const ObjectAttributes = ['ObjectParts', 'Checksum', 'ObjectSize'] as const;
    const about = await s3.send(
      new GetObjectAttributesCommand({ ...object('upload'), ObjectAttributes: [...ObjectAttributes] }),
    );
    assert.deepEqual([about.ObjectSize, about.ObjectParts?.TotalPartsCount], [12_000_000, 3]);
    assert.equal(about.Checksum?.ChecksumType, 'COMPOSITE');
  });

  test('encrypts with a context, and by a bucket’s default', async () => {
    const context = Buffer.from(JSON.stringify({ purpose: 'test' })).toString('base64');
    const kms = { ServerSideEncryption: 'aws:kms', SSEKMSEncryptionContext: context } as const;
    const put = await s3.send(new PutObjectCommand({ ...object('context'), Body: 'x', ...kms }));
    assert.match(put.SSEKMSKeyId ?? '', /^arn:aws:kms:us-east-1:000000000000:key\//);
    const got = await s3.send(new GetObjectCommand(object('context')));
    assert.equal(await got.Body?.transformToString(), 'x');
    const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' } }] as const;
    const configuration = { ServerSideEncryptionConfiguration: { Rules: [...Rules] } };
    await s3.send(new PutBucketEncryptionCommand({ Bucket: 'javascript', ...configuration }));
    const found = await s3.send(new GetBucketEncryptionCommand({ Bucket: 'javascript' }));
    const [rule] = found.ServerSideEncryptionConfiguration?.Rules ?? [];
    assert.equal(rule?.ApplyServerSideEncryptionByDefault?.SSEAlgorithm, 'aws:kms');
    const defaulted = await s3.send(new PutObjectCommand({ ...object('default'), Body: 'x' }));
    assert.equal(defaulted.ServerSideEncryption, 'aws:kms');
  });

  test('recognises the errors', async () => {
    const fails = (call: Promise<unknown>, name: string, status: number) =>
      assert.rejects(call, (error: unknown) => {
        assert.ok(error instanceof S3ServiceException, String(error));
        assert.deepEqual([error.name, error.$metadata.httpStatusCode], [name, status]);
        assert.match(error.$metadata.requestId ?? '', /^[0-9a-f-]{36}$/);
        return true;
      });
    await fails(s3.send(new GetObjectCommand(object('none'))), 'NoSuchKey', 404);
    await fails(s3.send(new HeadObjectCommand(object('none'))), 'NotFound', 404);
    const nowhere = { Bucket: 'nowhere', Key: 'x' };
    await fails(s3.send(new DeleteObjectCommand(nowhere)), 'NoSuchBucket', 404);
    const open = new PutObjectCommand({ ...object('x'), Body: 'x', ACL: 'public-read' });
    await fails(s3.send(open), 'AccessControlListNotSupported', 400);
  });

  test('does not retry an object that was altered on disk', folderOnly, async () => {
    await s3.send(new PutObjectCommand({ ...object('altered'), Body: 'a'.repeat(123_456) }));
    const objects = join(server.data, 'objects');
    const path = readdirSync(objects, { recursive: true })
      .map((name) => join(objects, String(name)))
      .find((each) => (statSync(each, { throwIfNoEntry: false })?.size ?? 0) >> 10 === 120);
    assert.ok(path);
    truncateSync(path, 100_000);
    await assert.rejects(s3.send(new GetObjectCommand(object('altered'))), (error: unknown) => {
      assert.ok(error instanceof S3ServiceException, String(error));
      const { attempts, httpStatusCode } = error.$metadata;
      assert.deepEqual([error.name, httpStatusCode, attempts], ['ObjectAltered', 422, 1]);
      return true;
    });
  });
});
