/** Answers and advice for histories that a running server cannot produce quickly. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { parseStep } from '../../src/base/text/next-step.ts';
import { knownBackups } from '../../src/custody-report/sources/machines/machine.ts';
import type { KnownBackup } from '../../src/custody-report/sources/sources.ts';
import { recount } from '../../src/platform/database/recount.ts';
import { bucketTable, objectTable } from '../../src/s3/index.ts';
import { importing } from '../kms/importing.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { backupAt, declare, HOST, machine, reporterOf } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());
const { emptyKey, importInto } = importing(() => kms);

async function storeObject(more: object): Promise<void> {
  const { Arn: keyArn, CurrentKeyMaterialId: materialId } = (await kms.call('CreateKey')).KeyMetadata;
  await overwriteRow(kms.rows, 'bucket', 'old', {
    account: ACCOUNT,
    region: REGION,
    created: kms.clock.time,
    key: '',
  });
  await overwriteRow(kms.rows, 'object', 'old/a', {
    generation: '',
    modified: kms.clock.time,
    wrap: { by: 'kms', keyArn, materialId },
    ...more,
  });
  await recount({ ...kms, tables: { allTables: [bucketTable, objectTable] } });
}

test('an answer warns that the log cannot be confirmed', async () => {
  const { KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  const tree = { confirmed: () => Promise.reject(new Error('down')), sign: () => assert.fail() };
  const { warnings } = await reporterOf(kms, { sources: { tree } as never }).ask('operator', KeyId);
  assert.match(warnings.join(), /cannot sign a checkpoint/);
});

test('a question about the US is not answered as one about "us"', async () => {
  const { KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  for (const who of ['US', 'the US', 'USA'])
    await assert.rejects(reporterOf(kms).ask(who, KeyId), /Did you mean "US government"\?/);
});

test('if imported material was deleted, the advice is not to move to a key that the operator has', async () => {
  const { KeyId } = await emptyKey();
  await importInto(KeyId, randomBytes(32));
  const backups = [backupAt(kms.clock.time)];
  await kms.call('DeleteImportedKeyMaterial', { KeyId });
  const first = await reporterOf(kms, { backups }).ask('operator', KeyId);
  assert.deepEqual([first.next, first.after?.level], ['Remove the earlier copies.', 'not-known']);
  for (const given of [{}, { sources: { viewer: ACCOUNT } }]) {
    const ask = (who: string) => reporterOf(kms, given).ask(who, KeyId);
    const provider = await ask('operator');
    const external = await ask('external-principals');
    assert.deepEqual([provider.answer, external.answer], ['Not known', 'No']);
    assert.match(provider.because, /could once copy the key material/);
    assert.deepEqual(external.caveats, ['This assumes that only you have the original of the imported key.']);
  }
});

test('the answer gives the date on which the repository loses deleted material, unless it is not pruned', async () => {
  const { KeyId } = await emptyKey();
  await importInto(KeyId, randomBytes(32));
  await kms.call('DeleteImportedKeyMaterial', { KeyId });
  const deleted = kms.clock.time;
  const backups = [backupAt(deleted, { kind: 'repository', days: 7, completed: undefined })];
  const askAfter = (days: number) =>
    reporterOf(kms, { backups, sources: { now: () => deleted + days * DAY_MS } }).ask('operator', KeyId);
  const [first, later, overdue] = await Array.fromAsync([0, 5, 10], askAfter);
  const date = /^Wait until ([\d-]+),/.exec(first?.next ?? '')?.[1] ?? assert.fail(first?.next);
  const days = (Date.parse(date) - deleted) / DAY_MS;
  assert.ok(days > 8 && days < 9.1, date);
  assert.deepEqual([first?.after?.level, later?.next], ['not-known', first?.next]);
  assert.match(String(overdue?.steps), /^Backup .* beyond its retention/);
  assert.doesNotMatch(JSON.stringify([first, later, overdue]), /prune --now/);
  const kept = backups.map((each) => ({ ...each, isPruningStopped: true as const }));
  const stopped = await reporterOf(kms, { backups: kept }).ask('operator', KeyId);
  assert.match(String(stopped.steps), /damage keeps it from expiring/);
  assert.doesNotMatch(JSON.stringify(stopped), /Wait until/);
});

test('a repository in a bucket is never called overdue, and one that is no longer written gets no date', async () => {
  const { KeyId } = await emptyKey();
  await importInto(KeyId, randomBytes(32));
  await kms.call('DeleteImportedKeyMaterial', { KeyId });
  const repository = backupAt(kms.clock.time - 30 * DAY_MS, { kind: 'repository', completed: undefined });
  const stepsWith = async (backup: KnownBackup) =>
    (await reporterOf(kms, { backups: [backup] }).ask('operator', KeyId)).steps.join('\n');
  assert.match(await stepsWith({ ...repository, days: 7, where: 'bucket' }), /^Wait until.*may keep/s);
  assert.match(await stepsWith(repository), /^lockholm backup create.*\nlockholm backup delete \S+ --yes$/);
});

test('with a repository in a bucket, the advice promises no answer that the report would never give', async () => {
  await storeObject({ earlier: [] });
  const repository = backupAt(kms.clock.time, { kind: 'repository', days: 7, completed: undefined });
  const askWith = (backup: KnownBackup) =>
    reporterOf(kms, { backups: [backup] }).ask('operator', 's3://old', 'M');
  const [inFolder, inBucket] = [await askWith(repository), await askWith({ ...repository, where: 'bucket' })];
  assert.deepEqual([inFolder.option, inFolder.after?.level], ['own-hsms', 'no']);
  assert.deepEqual([inBucket.option, inBucket.after], ['own-hsms', undefined]);
});

test('the report does not claim that a backup hides names from someone with access to the server', async () => {
  await storeObject({ earlier: [] });
  const { subjects } = await reporterOf(kms, {}).about('s3://old');
  assert.match(subjects[0]?.notes.join() ?? '', /names from anyone without the seal or access to the server/);
});

test('with single sign-on, the way to your own HSMs needs no access key and no aws command', async () => {
  await storeObject({ earlier: [] });
  const signIn = { signIn: 'https://id.example.com', signInClient: 'lockholm', signInClaim: 'groups' };
  const reporter = reporterOf(kms, { machine: { signIn, signInAccount: ACCOUNT } });
  const { steps } = await reporter.ask('operator', 's3://old', 'M');
  assert.deepEqual(
    steps.flatMap((step) => parseStep(step).command.split(' ', 3).slice(1).join(' ') || []),
    [
      'admin set',
      'login SERVER_URL',
      'init --as',
      'key-store create',
      'key create',
      'key rekey',
      'admin storage',
    ],
  );
});

test('only the repository that the server writes to has a retention', async () => {
  const record = { kind: 'repository', status: 'Complete', created: 0, days: 7, holds: { domainKeys: [1] } };
  await overwriteRow(kms.rows, 'backup', 'a', { ...record, id: 'a', path: '/a', isLeft: true });
  await overwriteRow(kms.rows, 'backup', 'b', { ...record, id: 'b', path: '/b' });
  const daysWith = async (backup: string | null) =>
    (await knownBackups(kms.rows, { data: '/absent', backup })).map(({ days }) => days);
  assert.deepEqual(await daysWith('/b'), [undefined, 7]);
  assert.deepEqual(await daysWith(null), [undefined, undefined]);
});

test('an object with an unknown history is in doubt for a thief of a backup', async () => {
  for (const [more, expected] of [
    [{ earlier: [] }, 'only-through'],
    [
      {
        earlier: [
          { material: 'unknown', bucket: '', time: kms.clock.time, remains: false, isRewrapped: false },
        ],
      },
      'not-known',
    ],
  ] as const) {
    await storeObject(more);
    const reporter = reporterOf(kms, { backups: [backupAt(kms.clock.time)] });
    assert.equal((await reporter.ask('stolen backup', 's3://old')).level, expected);
  }
});

test('a former administrator may have the key, and the seal for later backups that it can read', async () => {
  await storeObject({ earlier: [] });
  const { time } = kms.clock;
  const ask = (left: number, ...more: ReturnType<typeof declare>[]) => {
    const rootIs = (party: string) => [declare('root', { party, host: HOST })];
    const declared = [...rootIs('bob'), ...more];
    const history = [
      { from: 1, facts: rootIs('ann') },
      { from: left, facts: declared },
    ].map((each) => ({ ...each, event: '', host: HOST, user: machine.user }));
    const sources = { declarations: async () => history, sessionKeysSince: () => left, now: () => time + 2 };
    return reporterOf(kms, { declared, backups: [backupAt(time)], sources }).ask('ann', 's3://old');
  };
  assert.deepEqual((await ask(time + 1)).steps.slice(0, 2), [
    'lockholm key create NEW_KEY',
    'lockholm key rekey s3://old --key NEW_KEY',
  ]);
  assert.equal((await ask(time - 1)).level, 'no');
  assert.equal(
    (await ask(time - 1, declare('reader', { party: 'ann', place: `backup:b-${time}` }))).level,
    'not-known',
  );
});
