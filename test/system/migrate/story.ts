/**
 * The whole guide, from a source that has KMS and IAM. Stock clients fill the source, and the reader follows
 * steps 3 to 9. Then the source is stopped, and the same clients read everything from Lockholm.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describeBucket, type Store } from '../../support/migration.ts';
import { servedPython } from '../clients/environment.ts';
import { blockOf, blocksOf, EXAMPLE_KEY_ID, startReader, withArguments } from './guide.ts';
import { applicationEnvironment, s3Of, storeWith } from './sides.ts';

const Bucket = 'invoices';
const APPLICATION = `'${servedPython}' '${join(import.meta.dirname, 'application.py')}'`;
const SOPS_FILES = {
  'secrets.yaml': 'password: swordfish\n',
  'secrets.json': '{"password": "swordfish"}',
  'secrets.env': 'PASSWORD=swordfish\n',
  'secrets.ini': '[database]\npassword = swordfish\n',
};

export interface StorySource extends Store {
  /** The value of the tag `lockholm:source`. */
  readonly name: string;
  stop(): Promise<unknown>;
}

export async function runStory({ name, stop, ...source }: StorySource, options = { comparesOutput: false }) {
  await using reader = await startReader(source, options);
  const { administrator, follow, run } = reader;
  const atSource = applicationEnvironment(source);
  const key = (await run(`mkdir deploy; ${APPLICATION} build`, atSource)).trim();
  for (const [file, text] of Object.entries(SOPS_FILES)) {
    reader.write(`deploy/${file}`, text);
    // In dotenv and INI, SOPS 3.13 stores an address in place of a context's value, and loses the file.
    const context = /yaml|json/.test(file) ? '--encryption-context stage:live' : '';
    await run(`sops --encrypt --in-place --kms ${key} ${context} deploy/${file}`, atSource);
  }
  reader.names.set(EXAMPLE_KEY_ID, key.split('/')[1] ?? '').set('TagValue=aws', `TagValue=${name}`);
  // The commands record a source as AWS only if it has one of AWS's endpoints.
  const { host } = new URL(source.endpoint);
  reader.names.set('AWS had data', `${host} had data`);

  for (const block of ['3.', '4.', '5.'].flatMap(blocksOf)) await follow(block);
  const leastPrivileged = [
    await reader.createUser(source, 'ReadSourceObjects'),
    await reader.createUser(administrator, 'WriteCopies'),
  ] as const;
  reader.useProfiles(...leastPrivileged);
  for (const block of ['6.', '7.'].flatMap(blocksOf)) await follow(block);

  reader.useProfiles(source, administrator);
  const [whoCan = '', report = ''] = await Array.fromAsync(blocksOf('8.'), (block) => follow(block));
  assert.equal(whoCan.match(/:user\/billing +directly/g)?.length, 2, whoCan);
  assert.ok(report.replace(/\s+/g, ' ').includes(`${host} had data that was migrated on`), report);
  const accessKey = JSON.parse(await follow(blockOf('9.', 'create-access-key')));

  // The application has kept working at the source.
  const old = s3Of(source);
  const { Versions: [draft] = [] } = await old.listObjectVersions({ Bucket, Prefix: 'draft' });
  await old.deleteObject({ Bucket, Key: 'draft', VersionId: draft?.VersionId });
  await run(`${APPLICATION} write`, atSource);
  reader.useProfiles(...leastPrivileged);
  await follow(withArguments(blockOf('9.', '--delete'), '--yes'));
  reader.names
    .set('https://s3.us-east-1.amazonaws.com', source.endpoint)
    .set('https://keys.example.com:4566', administrator.endpoint);
  const compare = blockOf('9.', 'rclone check');
  await follow(compare);
  // The comparison must notice other content of the same size.
  const probe = { Bucket, Key: 'probe' };
  const sides = [old, s3Of(administrator)];
  const written = await Array.fromAsync(sides, (s3, i) => s3.putObject({ ...probe, Body: String(i) }));
  assert.match(await follow({ ...compare, sample: '' }, {}, 1), /probe: contents differ/);
  for (const [i, s3] of sides.entries())
    await s3.deleteObject({ ...probe, VersionId: written[i]?.VersionId });
  for (const { script } of blocksOf('7.')) await follow({ script, sample: '' });
  const expected = await describeBucket(old, Bucket);
  await stop();

  assert.deepEqual(await describeBucket(s3Of(administrator), Bucket), expected);
  const billing = applicationEnvironment(storeWith(administrator.endpoint, accessKey));
  await follow(blockOf('9.', 'sops --decrypt'), billing);
  assert.deepEqual(JSON.parse(await run(`${APPLICATION} read ${key}`, billing)), {
    'messages/v1': 'messages/v1',
    'messages/v2': 'messages/v2',
    database: ['first card', 'last card'],
  });
  for (const file of Object.keys(SOPS_FILES))
    assert.match(await run(`sops --decrypt deploy/${file}`, billing), /swordfish/, file);
}
