/** The source of a migration has had what was copied from it, whatever protects that data now. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KEY_ID_TAG, KEY_SOURCE_TAG, sourceHeaders } from '../../src/base/aws/migration.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { declare } from '../../src/cli/commands/custody/declare.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { startRunning } from './running.ts';

const server = await startRunning([]);
after(() => server.stop());

const s3 = s3Caller(server);
const call = async (action: string, input = {}) =>
  JSON.parse(succeeded(await anyCaller(server)(action, input)) || '{}');
const declareSetUp = (options: Partial<Parameters<typeof declare>[0]>) =>
  declare(
    { machine: 'this', by: 'A', config: join(server.folder, 'lockholm.yaml'), ...options },
    { LOCKHOLM_DATA: server.data },
  );

await declareSetUp({ selfHosted: 'yes', provider: 'nobody', jurisdiction: ['DE'] });
const newKey = async (input = {}): Promise<string> => (await call('kms:CreateKey', input)).KeyMetadata.Arn;
const key = await newKey();
const underKey = {
  'x-amz-server-side-encryption': 'aws:kms',
  'x-amz-server-side-encryption-aws-kms-key-id': key,
};
const migrate = async (path: string, source: string) => {
  const stating = {
    [sourceHeaders.source]: source,
    [sourceHeaders.version]: 'v1',
    [sourceHeaders.date]: '2020-01-01T00:00:00Z',
  };
  succeeded(await s3('PUT', path, { body: 'x', headers: { ...underKey, ...stating } }));
};
for (const bucket of ['moved', 'copies']) succeeded(await s3('PUT', `/${bucket}`));
succeeded(await s3('PUT', '/moved/new', { body: 'x', headers: underKey }));

const ask = (Subject: string, Who = 'US government', more = {}) =>
  callOperator(server.data, 'AskCustody', { Who, Subject, ...more });

async function assertExposed(...question: Parameters<typeof ask>): Promise<void> {
  const { Level, Because } = await ask(...question);
  assert.equal(Level, 'not-known', question.join());
  assert.match(Because, /AWS.* \d{4}-\d\d-\d\d/);
}

async function adopt(KeyId: string, Source: string): Promise<string> {
  const { CiphertextBlob } = await call('kms:Encrypt', { KeyId, Plaintext: 'eA==' });
  const SourceCiphertextBlob = randomBytes(184).toString('base64');
  await call('lockholm:AdoptCiphertext', { Source, SourceCiphertextBlob, CiphertextBlob });
  return SourceCiphertextBlob;
}

test('a copied object shows that the account comes from AWS, and an adoption exposes its key', async () => {
  const caveats = async () => (await ask('s3://moved/new')).Caveats.join();
  assert.doesNotMatch(await caveats(), /AWS/);
  await migrate('/moved/old', 'aws');
  assert.match(await caveats(), /applications no longer run on AWS/);
  assert.equal((await ask(key)).Level, 'no');
  await adopt(key, 'aws');
  await assertExposed(key);
});

test('what was copied from AWS is never "No" for AWS or the US, and the answer has the date', async () => {
  for (const subject of ['s3://moved/old', 's3://moved', key]) await assertExposed(subject);
  await assertExposed('s3://moved/old', 'AWS');
  await assertExposed('s3://moved/old', 'US government', { WhatIf: ['own-hsms'] });
  assert.equal((await ask('s3://moved/old')).After, undefined, 'no step may promise a better answer');
  assert.equal((await ask('s3://moved/old', 'Swiss government')).Level, 'no');
  const asTenant = await call('lockholm:AskCustody', { Who: 'US government', Subject: 's3://moved/old' });
  assert.equal(asTenant.Level, 'not-known');
  const [report] = (await server.report('s3://moved')).subjects;
  assert.match(report?.notes.join() ?? '', /AWS.* \d{4}-\d\d-\d\d/);
});

test('a new object under a migrated key is "No", if the applications have left AWS', async () => {
  // AWS is a party only to what it has had, so the advice must name someone else to ask about.
  const { stdout } = await server.custody('ask', 'AWS', 's3://moved/old');
  const [, who] = /such as "(.+?)", could read a new object/.exec(stdout.replace(/\s+/g, ' ')) ?? [];
  const answer = await ask('s3://moved/new', who ?? assert.fail(stdout));
  assert.equal(answer.Level, 'no');
  assert.match(answer.Caveats.join(), /applications no longer run on AWS/);
});

test('a report has a finding on migrated data, and concludes that only new data is safe', async () => {
  const { stdout } = await server.custody('report');
  assert.match(stdout, /^ +\d\. Migrated: AWS may have kept [^.]*s3:\/\/moved/m);
  assert.doesNotMatch((await server.custody('report', 's3://moved/new')).stdout, /Migrated/);
  const { Conclusion } = await call('lockholm:CompareEncryption');
  assert.match(Conclusion, /^No provider can read new data/);
});

test('a "No" lists no access paths, which would be those of other parties', async () => {
  const { stdout } = await server.custody('ask', 'US government', 's3://moved/new', '--why');
  assert.match(stdout, /^No\. /);
  assert.doesNotMatch(stdout, /They can |Only with help/);
});

test('copies, copied parts and rekeys keep the exposure, and pass it to no other object', async () => {
  const from = (name: string) => ({ headers: { 'x-amz-copy-source': `/moved/${name}` } });
  succeeded(await s3('PUT', '/copies/whole', from('old')));
  succeeded(await s3('PUT', '/copies/new', from('new')));
  const upload = element(succeeded(await s3('POST', '/copies/parts?uploads')), 'UploadId');
  const part = succeeded(await s3('PUT', `/copies/parts?partNumber=1&uploadId=${upload}`, from('old')));
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${element(part, 'ETag')}</ETag></Part></CompleteMultipartUpload>`;
  succeeded(await s3('POST', `/copies/parts?uploadId=${upload}`, { body }));
  const other = (await call('kms:CreateKey')).KeyMetadata.Arn;
  const rekey = `/copies?rekey&key-id=${encodeURIComponent(other)}`;
  for (let path = rekey; path !== ''; ) {
    const marker = element(succeeded(await s3('POST', path)), 'NextMarker');
    path = marker && `${rekey}&marker=${encodeURIComponent(marker)}`;
  }

  for (const name of ['whole', 'parts']) {
    const { headers } = await s3('HEAD', `/copies/${name}`);
    assert.equal(headers['x-amz-server-side-encryption-aws-kms-key-id'], other);
    await assertExposed(`s3://copies/${name}`);
  }
  assert.equal((await ask('s3://moved/new')).Level, 'no');
});

test('ReEncrypt passes the exposure of a key on, through any number of keys', async () => {
  const [second, third, other] = [await newKey(), await newKey(), await newKey()];
  const reEncrypt = async (KeyId: string, DestinationKeyId: string) => {
    const { CiphertextBlob } = await call('kms:Encrypt', { KeyId, Plaintext: 'eA==' });
    await call('kms:ReEncrypt', { CiphertextBlob, DestinationKeyId });
  };
  await reEncrypt(other, key);
  await reEncrypt(key, second);
  await reEncrypt(second, third);
  await reEncrypt(third, second);
  await assertExposed(third);
  assert.equal((await call('lockholm:AskCustody', { Who: 'AWS', Subject: second })).Level, 'not-known');
  assert.equal((await ask(other)).Level, 'no');
});

test('concurrent adoptions record all their sources, for replicas and through ReEncrypt too', async () => {
  const [primary, heir] = [await newKey({ MultiRegion: true }), await newKey()];
  const replica = await call('kms:ReplicateKey', { KeyId: primary, ReplicaRegion: 'eu-west-1' });
  // All of these sort before `aws`, and are more than a key can inherit by name.
  const others = ['a1', 'a2', 'a3', 'a4', 'a5'].map((name) => `${name}.example`);
  const [CiphertextBlob] = await Promise.all(['aws', ...others].map((source) => adopt(primary, source)));
  await call('kms:ReEncrypt', { CiphertextBlob, DestinationKeyId: heir });
  const notesOf = async (arn: string) => (await server.report(arn)).subjects[0]?.notes.join() ?? '';
  const notes = await notesOf(replica.ReplicaKeyMetadata.Arn);
  for (const source of [...others, 'AWS']) assert.ok(notes.includes(`${source} issued the data keys`), notes);
  assert.equal((await ask(heir, 'AWS')).Level, 'not-known');
  assert.equal((await ask(heir, 'Swiss government')).Level, 'not-known');
  assert.match(await notesOf(heir), /AWS issued data keys/);
});

test('another source is under every jurisdiction, until its own is declared', async () => {
  succeeded(await s3('PUT', '/elsewhere'));
  await migrate('/elsewhere/a', 'minio.example:9000');
  assert.equal((await ask('s3://elsewhere', 'Swiss government')).Level, 'not-known');
  await declareSetUp({ role: ['minio.example:9000=other-account'], jurisdiction: ['minio.example:9000=FR'] });
  assert.equal((await ask('s3://elsewhere', 'Swiss government')).Level, 'no');
  assert.equal((await ask('s3://elsewhere', 'French government')).Level, 'not-known');
});

test('a key from another Lockholm may have been at AWS before, whatever jurisdiction that server is under', async () => {
  const source = 'old.example:4566';
  const tags = [
    { TagKey: KEY_ID_TAG, TagValue: randomUUID() },
    { TagKey: KEY_SOURCE_TAG, TagValue: source },
  ];
  const moved: string = (await call('kms:CreateKey', { Tags: tags })).KeyMetadata.Arn;
  const heir: string = (await call('kms:CreateKey')).KeyMetadata.Arn;
  const { CiphertextBlob } = await call('kms:Encrypt', { KeyId: moved, Plaintext: 'eA==' });
  await call('kms:ReEncrypt', { CiphertextBlob, DestinationKeyId: heir });
  await declareSetUp({ role: [`${source}=other-account`], jurisdiction: [`${source}=FR`] });
  for (const subject of [moved, heir]) await assertExposed(subject);
  const asTenant = await call('lockholm:AskCustody', { Who: 'US government', Subject: moved });
  assert.equal(asTenant.Level, 'not-known');

  const earlier = `any provider before ${source}`;
  await declareSetUp({ role: [`${earlier}=other-account`], jurisdiction: [`${earlier}=FR`] });
  assert.equal((await ask(moved)).Level, 'no');
});
