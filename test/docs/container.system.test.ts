import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateKeyCommand, KMSClient } from '@aws-sdk/client-kms';
import { buildImage, type Image, stopEntryPoint } from '../support/containerfile.ts';
import { canMakeDebian, debianIn } from '../support/debian.ts';
import { freeAddress } from '../support/free-address.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('git', 'unshare');

const LISTEN = await freeAddress();
const root = join(import.meta.dirname, '..', '..');
const work = mkdtempSync(join(tmpdir(), 'lockholm-image-'));
const skip = canMakeDebian ? false : 'needs root rights on Debian';

let image: Image;
before(async () => {
  if (!skip) image = await buildImage(root, work, debianIn(work));
});
after(() => rmSync(work, { recursive: true, force: true }));

/** Starts the image, makes a key once it is healthy, and stops it. */
async function serves(env: Readonly<Record<string, string>>, user?: string): Promise<void> {
  const server = image.run({ LOCKHOLM_DEV_OPEN: '1', LOCKHOLM_LISTEN: LISTEN, ...env }, undefined, user);
  let log = '';
  for (const stream of [server.stdout, server.stderr])
    stream?.on('data', (chunk) => {
      log += chunk;
    });
  try {
    for (let code = -1; code !== 0 && server.exitCode === null; )
      [code] = await once(
        image.run({ AWS_ENDPOINT_URL: `http://${LISTEN}` }, image.healthCheck, user),
        'exit',
      );
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const kms = new KMSClient({ endpoint: `http://${LISTEN}`, region: 'us-east-1', credentials });
    assert.ok((await kms.send(new CreateKeyCommand())).KeyMetadata?.Enabled, log);
    kms.destroy();
  } finally {
    assert.equal(await stopEntryPoint(server), 0, log);
  }
}

test('the image is built from its Containerfile, and serves from its volume', { skip }, async () => {
  assert.deepEqual([image.volumes, image.ports], [['/data'], ['4566', '4567', '10809']]);
  await serves({});
});

test('the container runs under a user id that has no name', { skip }, () =>
  serves({ LOCKHOLM_DATA: ':memory:' }, '12345:12345'),
);
