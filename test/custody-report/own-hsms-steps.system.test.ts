/**
 * On a rented server, the steps of `custody ask provider BUCKET --question material` lead to HSMs on the
 * user's own machine, and to the answer "No".
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SECRETS_TAG } from '../../src/base/aws/secrets-tag.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { PUBLIC, startReader } from './steps-reader.ts';
import { canCreateMachines } from './two-machines.ts';

// Subjects: src/custody-report/evaluate/ src/cli/commands/key/rekey src/cli/commands/custody/ask
await requirePrograms('python-clients', 'bash');
const options = { skip: !canCreateMachines && 'needs root and iproute2, for network namespaces' };
const RENTED = '--self-hosted yes --jurisdiction DE --provider Acme --provider-jurisdiction US';

/** Returns the names of the `lockholm` commands that the steps end in. */
const commandsOf = (steps: readonly string[]) =>
  steps.flatMap((step) => /(?:^|: )lockholm (init|login|admin storage \w+|\S+ \S+)/.exec(step)?.[1] ?? []);

test('each answer lists only the steps that are still needed, until it is "No"', options, async () => {
  await using closing = new AsyncDisposableStack();
  const reader = await startReader(closing, PUBLIC, RENTED);
  await reader.storeData();
  const needed = ['init', 'key-store create', 'key create', 'key rekey', 'admin storage erase'];

  const first = await reader.askAboutMaterial();
  assert.equal(first.answer, 'Yes, permanently');
  assert.match(first.shown, /The answer for material then becomes "No"/);
  assert.deepEqual(commandsOf(first.steps), ['admin set', 'account create-access-key', 'login', ...needed]);
  const untilInit = first.steps.findIndex((step) => step.includes(': lockholm init ')) + 1;
  for (const step of first.steps.slice(0, untilInit)) await reader.carryOut(step);

  for (let done = 1; done < needed.length; done++) {
    const { answer, steps, shown } = await reader.askAboutMaterial();
    assert.deepEqual([answer, commandsOf(steps)], ['Yes, permanently', needed.slice(done)], shown);
    assert.equal(steps.length, needed.length - done, shown);
    await reader.carryOut(steps[0] ?? '');
  }
  const last = await reader.askAboutMaterial();
  assert.deepEqual([last.answer, last.steps], ['No', []]);
  // The provider can still use the key, and the answer must not hide that.
  assert.match(last.shown, /^Can they read the data by any means\? Yes, until revoked\./m);

  // A key that protects other data is not offered.
  await reader.type('aws s3 mb s3://letters; aws s3 cp paper s3://letters');
  const { steps } = await reader.askAboutMaterial('s3://letters');
  assert.equal(steps[0], 'lockholm key create NEW_KEY --key-store NEW_STORE');
});

const BACKUP = [
  `${PUBLIC} --backup repository --backup-days 2`,
  RENTED,
  'lockholm backup init repository',
] as const;

test('a store whose secrets were on the server is not offered', options, async () => {
  await using closing = new AsyncDisposableStack();
  const reader = await startReader(closing, ...BACKUP);
  await reader.storeData();
  const { steps } = await reader.askAboutMaterial();
  for (const step of steps.slice(
    0,
    steps.findIndex((each) => each.startsWith('lockholm key rekey')),
  ))
    await reader.carryOut(step);
  await reader.type(`cluster=$(aws cloudhsmv2 describe-clusters --query 'Clusters[0].ClusterId' --output text)
    aws cloudhsmv2 tag-resource --resource-id $cluster --tag-list Key=${SECRETS_TAG},Value=server; echo done`);
  await waitFor(
    'the backup to have the key',
    async () => !/^No\b/.test((await reader.askAboutMaterial('alias/NEW_KEY')).answer ?? ''),
  );
  const later = await reader.askAboutMaterial();
  assert.match(later.steps[0] ?? '', /^On 10\.0\.0\.2, .*: lockholm key-store create /, later.shown);
});

test('with a backup, the answer becomes "No" on the date that key rekey prints', options, async () => {
  await using closing = new AsyncDisposableStack();
  const reader = await startReader(closing, ...BACKUP);
  await reader.storeData();
  const { steps } = await reader.askAboutMaterial();
  const rekey = steps.findIndex((step) => step.startsWith('lockholm key rekey'));
  for (const step of steps.slice(0, rekey)) await reader.carryOut(step);
  const printed = String(await reader.carryOut(steps[rekey] ?? ''));

  const [, command = '', date = ''] =
    /the operator must run:\n {2}(.*)\nOn ([\d-]+) \(UTC\)/.exec(printed) ?? assert.fail(printed);
  assert.match(printed, /The database still has.*\n.*continuous backup has the old ciphertext/);
  assert.match(printed, /Acme: from “Yes, permanently” to “Yes, until revoked”\. Can obtain the key: No/);
  await reader.carryOut(command);
  const waiting = await reader.askAboutMaterial();
  assert.deepEqual([waiting.answer, waiting.steps.length], ['Yes, permanently', 1]);
  assert.ok(waiting.steps[0]?.startsWith(`Wait until ${date}`), waiting.shown);

  // The retention counts from the next daily snapshot, so the server must run on that day too.
  const snapshots = () => reader.type('echo repository/snapshots/*');
  const before = await snapshots();
  await reader.restartAt(Date.now() + DAY_MS + 60_000);
  await waitFor('the next snapshot', async () => (await snapshots()) !== before);
  await reader.restartAt(Date.parse(date));
  await waitForSuccess('the answer "No"', async () => {
    const { answer, shown } = await reader.askAboutMaterial();
    // The backup has the HSMs' keys, encrypted under the user's secrets.
    assert.equal(answer, 'No, only through you', shown);
  });
});
