import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { appendFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { temporaryFolder } from '../s3/object-file.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { startServer } from '../support/server.ts';

await fileNeedsOneServer('restarts a development server');

test('a second start accepts an imported key, but not an access key that another user has', async () => {
  await using folder = await temporaryFolder();
  const init = folder.path('init.yaml');
  const start = () => startServer({ args: ['--dev', '--init', init], data: folder.path('data') });
  const user = (name: string) => `  - {name: ${name}, access-keys: [AKIAAPP0000000000000]}\n`;
  const keys = `keys: [{aliases: [alias/own], material: ${randomBytes(32).toString('base64')}}]`;
  writeFileSync(init, `${keys}\nusers:\n${user('first')}`);
  await (await start()).kill();
  appendFileSync(init, user('second'));
  const output = await start().then((server) => server.stop().then(() => 'it started'), String);
  assert.match(output, /users\.1: EntityAlreadyExists.*AKIAAPP0000000000000/);
  assert.doesNotMatch(output, /keys\.0/);
});
