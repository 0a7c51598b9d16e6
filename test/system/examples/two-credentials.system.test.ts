/** The example with two sets of credentials. A stub stands for SQS, and records which credentials it gets. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { S3 } from '@aws-sdk/client-s3';
import { authorityPath } from '../../../src/operator/tls/authority-files.ts';
import { programEnvironment } from '../../support/environment.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { sdkSettings } from '../../support/production-server.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { python, readCredentials, root } from '../clients/environment.ts';

await fileNeedsOneServer('uses the CA of one server');
// Subjects: examples/python/two_credentials.py
await requirePrograms('python-clients');

test("an application uses Lockholm's key and CA for S3, and its role at AWS for SQS", async (t) => {
  const server = await startServer({ args: ['--tls', 'auto'] });
  t.after(() => server.stop());
  const received: IncomingHttpHeaders[] = [];
  const sqs = createServer((request, response) => {
    received.push(request.headers);
    request.resume().once('end', () => response.end('{}'));
  });
  await once(sqs.listen(0, '127.0.0.1'), 'listening');
  t.after(() => sqs.close());
  const sqsUrl = `http://127.0.0.1:${(sqs.address() as AddressInfo).port}`;

  const credentials = readCredentials(server.credentialsFile);
  const caBundle = authorityPath(server.data);
  const settings = sdkSettings(server.endpoint, readFileSync(caBundle, 'utf8'), credentials);
  const s3 = new S3({ ...settings, forcePathStyle: true });
  t.after(() => s3.destroy());
  await s3.createBucket({ Bucket: 'reports' });
  const example = join(root, 'examples/python/two_credentials.py');
  await promisify(execFile)(python, [example, 'reports', example, `${sqsUrl}/111122223333/reports`], {
    env: {
      ...programEnvironment,
      HOME: server.data,
      // Lambda gives a function its role in these variables.
      AWS_DEFAULT_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: 'ASIAOFAWS',
      AWS_SECRET_ACCESS_KEY: 'secret',
      AWS_SESSION_TOKEN: 'token',
      AWS_ENDPOINT_URL_SQS: sqsUrl,
      APP_LOCKHOLM_ENDPOINT: server.endpoint,
      APP_LOCKHOLM_ACCESS_KEY_ID: credentials.accessKeyId,
      APP_LOCKHOLM_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      APP_LOCKHOLM_CA_BUNDLE: caBundle,
    },
  });

  const stored = await s3.getObject({ Bucket: 'reports', Key: 'two_credentials.py' });
  assert.equal(await stored.Body?.transformToString(), readFileSync(example, 'utf8'));
  assert.equal(stored.ServerSideEncryption, 'aws:kms');
  assert.equal(received.length, 1);
  assert.match(received[0]?.authorization ?? '', /Credential=ASIAOFAWS\//);
});
