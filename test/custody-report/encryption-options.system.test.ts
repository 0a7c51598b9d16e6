/** The ways to encrypt, cell by cell, for the four set-ups of docs/internals/custody-model.md. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import {
  type CompareEncryptionResponse,
  optionIdValues,
  type SetUp,
} from '../../src/base/aws/shapes/lockholm.ts';
import { parseStep } from '../../src/base/text/next-step.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { answerParagraphs } from '../../src/custody-rules/levels.ts';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { anyCaller, succeeded } from '../support/any-service.ts';
import { searchBucket, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { freeAddress } from '../support/free-address.ts';
import { startProcess, startServer, type TestServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { readCredentials } from '../system/clients/environment.ts';

const words: Readonly<Record<string, string>> = {
  ever: 'Yes, permanently',
  now: 'Yes, until revoked',
  you: 'Only through you',
  No: 'No',
};

/** Expands the answers for ways 1 to 4, 5, 6, 7 and 8. */
function row(text: string): readonly string[] {
  const [first = '', ...rest] = text.split(' ').map((word) => words[word] ?? assert.fail(word));
  return [first, first, first, first, ...rest];
}

const PROVIDER = row('ever ever now you No');
const HOME = row('you you you you ever');
const NEVER = row('No No No No No');
const always = {
  'Attacker with root': row('ever ever now you ever'),
  'Stolen server': row('ever ever now you ever'),
};
const SELF_HOSTED = ['--self-hosted', '000000000000', '--jurisdiction', 'owner=Germany'];
const noJurisdictions = { OperatorJurisdictions: [], HostJurisdictions: [], YourJurisdictions: [] };

interface Case {
  readonly name: string;
  readonly declare: readonly string[];
  /** The same as a "what if". */
  readonly setUp: SetUp;
  readonly columns: Readonly<Record<string, readonly string[]>>;
  /** Parties that have no column. */
  readonly others?: Readonly<Record<string, readonly string[]>>;
}

const cases: readonly Case[] = [
  {
    name: 'nothing is declared',
    declare: [],
    setUp: { RunBy: 'provider', Machine: 'undeclared', ...noJurisdictions },
    columns: { 'The provider': PROVIDER, 'A government': row('ever ever now you ever') },
  },
  {
    name: 'a US provider has a German tenant',
    declare: ['--provider', 'nobody', '--jurisdiction', 'operator=US', '--jurisdiction', 'owner=DE'],
    setUp: {
      RunBy: 'provider',
      Machine: 'own',
      ...noJurisdictions,
      OperatorJurisdictions: ['US'],
      YourJurisdictions: ['DE'],
    },
    columns: { 'The provider': PROVIDER, 'US government': PROVIDER, 'German government': HOME },
  },
  {
    name: 'you run the server at a US company',
    declare: [...SELF_HOSTED, '--provider', 'Acme Hosting', '--jurisdiction', 'Acme Hosting=USA'],
    setUp: {
      RunBy: 'you',
      Machine: 'rented',
      Host: 'Acme Hosting',
      ...noJurisdictions,
      HostJurisdictions: ['US'],
      YourJurisdictions: ['DE'],
    },
    columns: { 'Acme Hosting': PROVIDER, 'US government': PROVIDER, 'German government': HOME },
  },
  {
    name: 'you run the server on your own hardware in Germany',
    declare: [...SELF_HOSTED, '--provider', 'nobody'],
    setUp: { RunBy: 'you', Machine: 'own', ...noJurisdictions, YourJurisdictions: ['DE'] },
    columns: { 'German government': always['Stolen server'], 'Any other government': NEVER },
    others: { 'US government': NEVER },
  },
];

async function run(...command: readonly string[]): Promise<void> {
  const { code, stderr } = await lockholm(command);
  assert.equal(code, 0, stderr);
}

async function start(t: TestContext, declare: readonly string[]) {
  const folder = await temporaryFolder();
  const config = join(folder.path, 'lockholm.yaml');
  const data = join(folder.path, 'data');
  await writeFile(config, '{}');
  const server = await startServer({ data, args: ['--config', config] });
  t.after(async () => {
    await server.stop();
    await folder.remove();
  });
  if (declare.length > 0) await run('custody', 'declare', ...declare, '--config', config, '--data', data);
  return server;
}

/** Returns the columns of the comparison, as a tenant gets them. */
async function columnsOf(server: TestServer, SetUp?: SetUp) {
  const { Parties, Options } = JSON.parse(
    succeeded(await anyCaller(server)('lockholm:CompareEncryption', { SetUp })),
  ) as CompareEncryptionResponse;
  return Object.fromEntries(
    Parties.map(({ Name }, i) => [Name, Options.map(({ Ratings }) => Ratings[i]?.Answer)]),
  );
}

for (const { name, declare, columns, others } of cases)
  test(`every cell has the expected answer if ${name}`, async (t) => {
    const server = await start(t, declare);
    assert.deepEqual(await columnsOf(server), { ...columns, ...always });
    for (const [Who, expected] of Object.entries({
      ...columns,
      ...always,
      ...others,
      'external-principals': NEVER,
    }))
      for (const [index, id] of optionIdValues.entries()) {
        // The first four ways are one block.
        if (index > 0 && index < 4) continue;
        const { Answer, Because, Noticed, Next, After, Option } = await callOperator(
          server.data,
          'AskCustody',
          {
            Who,
            Subject: `option:${id}`,
          },
        );
        const text = answerParagraphs([Answer, Because, Noticed], Next, After?.Answer).join(' ');
        assert.equal(Answer, expected[index], `${Who}, ${id}: ${text}`);
        // The tour checks the cells against real keys, and so the promise of a move to another way.
        const isSeized = /can seize|against seizure/.test(text);
        if (isSeized && /^Yes/.test(Answer)) assert.equal(After?.Answer, words.you, text);
        if (isSeized) continue;
        if (Option) assert.equal(After?.Answer, expected[optionIdValues.indexOf(Option)], text);
        // The comparison page shows this step below its conclusion, which names the same way.
        if (/^Yes/.test(Answer) && !(Who in always)) assert.equal(Option, 'own-server', text);
      }
    // The first declaration also applies to the past, so a "what if" on a new server gets the same answers.
    for (const other of declare.length === 0 ? cases : [])
      assert.deepEqual(await columnsOf(server, other.setUp), { ...other.columns, ...always }, other.name);
  });

test('the steps to a server on your own machine give the promised level', async () => {
  await using closing = new AsyncDisposableStack();
  const folder = await temporaryFolder();
  closing.defer(() => folder.remove());
  const store = await startLockholmStore();
  closing.defer(() => store.stop());
  const theirs = join(folder.path, 'provider.yaml');
  await run('custody', 'declare', ...(cases[1]?.declare ?? []), '--config', theirs);
  const provider = await startProcess({ args: ['--config', theirs] });
  closing.defer(async () => void (await provider.stop()));
  const Who = 'US government';
  const { Steps, After } = await callOperator(provider.data, 'AskCustody', {
    Who,
    Subject: 'option:default-key',
  });

  const [setUp = '', start = '', ...others] = Steps;
  assert.deepEqual(others, []);
  const bucket = store.newPrefix();
  const listen = await freeAddress();
  const home = join(folder.path, 'own');
  const values: Readonly<Record<string, string | null>> = {
    SERVER_URL: `https://${listen}`,
    SEAL_FILE: join(folder.path, 'seal', 'seal'),
    BACKUP_FOLDER: join(folder.path, 'backup'),
    RECOVERY_FOLDER: join(folder.path, 'safe'),
    BUCKET_URL: bucket.url,
    BUCKET_ENDPOINT: bucket.endpoint,
    BUCKET_CREDENTIALS: bucket.credentials,
    YOUR_COUNTRY: 'Germany',
  };
  const [, ...words] = parseStep(setUp).command.split(' ');
  const init = [...words.map((word) => values[word] ?? word), '--folder', home];
  const extra = ['--admin-listen', '127.0.0.1:0', ...(bucket.ca === null ? [] : ['--objects-ca', bucket.ca])];
  const oneDisk = ['--allow-single-disk', 'yes'];
  const { code, stderr } = await lockholm([...init, ...extra, ...oneDisk], { env: { HOME: folder.path } });
  assert.equal(code, 0, stderr);
  assert.match(start, /^Follow all the steps that lockholm init prints/);
  const args = ['--config', join(home, 'lockholm.yaml'), '--objects', bucket.url];
  const own = await startProcess({ data: join(home, 'data'), listen, args });
  closing.defer(async () => void (await own.stop()));

  const s3 = new S3({
    endpoint: own.endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: readCredentials(join(folder.path, 'safe', 'credentials')),
    requestHandler: { httpsAgent: new Agent({ ca: await readFile(authorityPath(own.data)) }) },
  });
  closing.defer(() => s3.destroy());
  const Body = 'the salaries of this year';
  await s3.createBucket({ Bucket: 'payroll' });
  await s3.putObject({ Bucket: 'payroll', Key: 'a', Body });
  const { Level, Because } = await callOperator(own.data, 'AskCustody', { Who, Subject: 's3://payroll' });
  assert.deepEqual([After?.Level, Level], ['no', 'no'], Because);
  for (const party of ['German government', ...Object.keys(always)]) {
    const simulated = await callOperator(provider.data, 'AskCustody', {
      Who: party,
      Subject: 'option:own-server',
    });
    const real = await callOperator(own.data, 'AskCustody', { Who: party, Subject: 's3://payroll' });
    assert.equal(simulated.Answer, real.Answer, party);
  }
  assert.deepEqual(await searchBucket(store, bucket, [Body]), []);
});

test('the table in docs/concepts/where-to-store-keys.md has the expected answers', async () => {
  const page = await readFile(
    join(import.meta.dirname, '../../docs/concepts/where-to-store-keys.md'),
    'utf8',
  );
  const answers = [...page.matchAll(/^\| \d\. .*\| ([^|]+) \|$/gm)].map(([, answer]) => answer);
  assert.deepEqual(answers, PROVIDER);
});
