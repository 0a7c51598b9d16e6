/** HTTPS of a running server, with a configured certificate and with --tls auto. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { connect, type SecureVersion } from 'node:tls';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  ListBucketsCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { filesBeside } from '../../src/cli/installation/layout.ts';
import { whileServing } from '../../src/cli/setup/child-commands.ts';
import { apiCertificate } from '../../src/operator/tls/tls.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor } from '../support/polling.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { openTestAuthority } from '../support/test-authority.ts';
import { readCredentials } from '../system/clients/environment.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-tls-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const object = { Bucket: 'bucket', Key: 'key' };

const s3Client = (server: TestServer, httpsAgent: Agent): S3Client =>
  new S3Client({
    endpoint: server.endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: readCredentials(server.credentialsFile),
    requestHandler: { httpsAgent },
  });

/** Whether a bucket policy that asks for TLS 1.3 lets a client read that uses `maxVersion`. */
async function canRead(server: TestServer, ca: string, maxVersion: SecureVersion): Promise<boolean> {
  const s3 = s3Client(server, new Agent({ ca, maxVersion }));
  try {
    const { Body } = await s3.send(new GetObjectCommand(object));
    await Body?.transformToByteArray();
    return true;
  } catch (error) {
    assert.equal((error as Error).name, 'AccessDenied');
    return false;
  } finally {
    s3.destroy();
  }
}

/** Sends a short request and moves objects through node:http, all on one connection. */
async function useIt(server: TestServer, ca: string): Promise<void> {
  const s3 = s3Client(server, new Agent({ ca, keepAlive: true, maxSockets: 1 }));
  await s3.send(new CreateBucketCommand({ Bucket: 'bucket' }));
  assert.equal((await s3.send(new ListBucketsCommand())).Buckets?.length, 1);
  const Body = Buffer.alloc(300_000, 'text');
  await s3.send(new PutObjectCommand({ ...object, Body }));
  const { Body: read } = await s3.send(new GetObjectCommand(object));
  assert.ok(Body.equals((await read?.transformToByteArray()) ?? Buffer.alloc(0)));
  assert.equal((await s3.send(new ListBucketsCommand())).Buckets?.length, 1);
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand(object));
  const { ETag } = await s3.send(new UploadPartCommand({ ...object, UploadId, PartNumber: 1, Body }));
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
  const done = await s3.send(new CompleteMultipartUploadCommand({ ...object, UploadId, MultipartUpload }));
  assert.equal(done.Location, `${server.endpoint}/bucket/key`);
  s3.destroy();
}

/** The serial number of the server's certificate. Rejects if `ca` has not signed it. */
async function shown(server: TestServer, ca: string): Promise<string> {
  const { hostname: host, port } = new URL(server.endpoint);
  const socket = connect({ host, port: Number(port), ca });
  await once(socket, 'secureConnect');
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

test('a configured certificate is used, and reloaded when it changes', async () => {
  const authority = await openTestAuthority(folder);
  const ca = readFileSync(join(folder, 'tls', 'ca.pem'), 'utf8');
  const cert = join(folder, 'server.pem');
  const key = join(folder, 'server.key');
  const issue = () => {
    const made = authority.issue([]);
    writeFileSync(key, made.key);
    writeFileSync(cert, made.cert);
  };
  issue();
  const server = await startServer({ args: ['--tls-cert', cert, '--tls-key', key] });
  try {
    await useIt(server, ca);
    const first = await shown(server, ca);
    writeFileSync(cert, 'no certificate');
    await waitFor('the report of the failed renewal', () => server.logged().includes('was not renewed'));
    assert.equal(await shown(server, ca), first);
    issue();
    await waitFor('the new certificate', async () => (await shown(server, ca)) !== first);
  } finally {
    await server.stop();
  }
  writeFileSync(cert, 'no certificate');
  await assert.rejects(
    startServer({ args: ['--tls-cert', cert, '--tls-key', key] }),
    /--tls-cert .* cannot be used/,
  );
});

test('a first start names a missing certificate or repository in one line, and creates nothing', async () => {
  const data = join(folder, 'refused');
  const missing = join(folder, 'missing');
  for (const [args, expected] of [
    [
      ['--tls-cert', missing, '--tls-key', missing],
      /^lockholm: --tls-cert \S+missing .* does not exist.*\n$/,
    ],
    [['--backup', missing], /^lockholm: backup \S+missing: .* lockholm backup init.*\n$/],
  ] as const) {
    assert.match((await lockholm(['serve', '--data', data, ...args])).stderr, expected);
    assert.ok(!existsSync(data));
  }
});

test('with --tls auto, clients get a CA certificate to trust', async () => {
  const server = await startServer({ args: ['--tls', 'auto'] });
  try {
    const bundle = /^ca_bundle = (.*)$/m.exec(readFileSync(server.configFile, 'utf8'))?.[1] ?? '';
    const ca = readFileSync(bundle, 'utf8');
    await useIt(server, ca);
    const s3 = s3Client(server, new Agent({ ca }));
    const Policy = JSON.stringify({
      Statement: {
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: 'arn:aws:s3:::bucket/*',
        Condition: { NumericLessThan: { 's3:TlsVersion': '1.3' } },
      },
    });
    await s3.send(new PutBucketPolicyCommand({ Bucket: 'bucket', Policy }));
    s3.destroy();
    assert.equal(await canRead(server, ca, 'TLSv1.2'), false);
    assert.equal(await canRead(server, ca, 'TLSv1.3'), true);
  } finally {
    await server.stop();
  }
});

test('the certificate of --tls auto names the server, its accounts and the console', async (t) => {
  const data = mkdtempSync(join(tmpdir(), 'lockholm-names-'));
  t.after(() => rmSync(data, { recursive: true }));
  const urls = { publicUrl: 'https://keys.example.com:4566', consoleUrl: 'https://console.example.com:4567' };
  const source = await apiCertificate(
    loadSettings({ flags: { data, tls: 'auto', ...urls }, env: {}, cwd: data }),
  );
  const certificate = new X509Certificate(source?.read().cert ?? '');
  for (const name of ['keys', '111122223333.keys', 'console'])
    assert.ok(certificate.checkHost(`${name}.example.com`), name);
  assert.equal(certificate.checkHost('other.example.com'), undefined);
});

test('a CA that a temporary server of init creates has the address of the setting listen', async () => {
  const config = join(folder, 'lockholm.yaml');
  writeFileSync(config, 'data: first\ntls: auto\nlisten: 127.0.0.2:4566\n');
  const settings = loadSettings({ flags: { config }, env: {}, cwd: folder });
  await whileServing({ layout: filesBeside(config), settings }, async () => undefined);
  const source = await apiCertificate(settings);
  assert.ok(new X509Certificate(source?.read().cert ?? '').checkIP('127.0.0.2'));
});

test('contradictory TLS settings are refused', () => {
  const load = (flags: Record<string, string>) => loadSettings({ flags, env: {}, cwd: folder });
  assert.throws(() => load({ tlsCert: 'a.pem' }), /must be set together/);
  assert.throws(() => load({ tls: 'auto', tlsCert: 'a.pem', tlsKey: 'a.key' }), /do not combine it/);
});
