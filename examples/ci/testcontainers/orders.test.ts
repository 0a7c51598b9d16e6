import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { DescribeKeyCommand, KMSClient } from '@aws-sdk/client-kms';
import { GenericContainer, Wait } from 'testcontainers';

const source = fileURLToPath(new URL('../init.yaml', import.meta.url));

test('the server has the key of the init file', async () => {
  await using lockholm = await new GenericContainer('registry.example.com/lockholm:0.9.0')
    .withEnvironment({ LOCKHOLM_DEV_OPEN: '1', LOCKHOLM_INIT: '/init.yaml' })
    .withCopyFilesToContainer([{ source, target: '/init.yaml' }])
    .withExposedPorts(4566)
    .withWaitStrategy(Wait.forHttp('/healthz', 4566))
    .start();
  const kms = new KMSClient({
    endpoint: `http://${lockholm.getHost()}:${lockholm.getMappedPort(4566)}`,
    region: 'us-east-1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
  });
  const { KeyMetadata } = await kms.send(new DescribeKeyCommand({ KeyId: 'alias/orders' }));
  assert.equal(KeyMetadata?.Enabled, true);
});
