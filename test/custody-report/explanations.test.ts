/** The reason and the advice of an answer name the right company, statement and key. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { withDistinctAliases } from '../../src/custody-report/present/report/overview.ts';
import { shortName } from '../../src/custody-report/present/report/text.ts';
import { distinctLabels } from '../../src/custody-rules/subject-name.ts';
import { policyOf } from '../support/any-service.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { declare, reporterOf } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());

const allow = (AWS: string, Action: string, more: object = {}) => ({
  Effect: 'Allow',
  Principal: { AWS },
  Action,
  Resource: '*',
  ...more,
});

async function createKey(...statements: readonly object[]): Promise<string> {
  const Policy = policyOf(allow(`arn:aws:iam::${ACCOUNT}:root`, 'kms:*'), ...statements);
  return (await kms.call('CreateKey', { Policy })).KeyMetadata.Arn;
}

const hostedOn = (host: string) => [
  declare('party', { party: 'Acme', kind: 'host-provider', owner: 'Acme' }),
  declare('provider', { party: 'Acme', host }),
  declare('jurisdiction', { party: 'Acme', jurisdiction: 'FR' }),
  declare('jurisdiction', { party: 'Acme', jurisdiction: 'GB' }),
];

for (const host of ['former-name', 'this'])
  test(`a government orders the provider that is declared in its country, for the machine “${host}”`, async () => {
    const key = await createKey();
    const reporter = reporterOf(kms, { declared: hostedOn(host) });
    for (const who of ['French government', 'UK government'])
      assert.match((await reporter.ask(who, key)).because, /government can order Acme to copy the key/);
    const other = await reporter.ask('US government', key);
    assert.equal(other.level, 'permanently');
    assert.match(other.because, /can order the provider \(jurisdiction not declared\)/);
  });

test('a provider of a former machine leaves the present machine under every jurisdiction', async () => {
  const key = await createKey();
  const levelOn = async (host: string) => {
    const declared = [
      ...hostedOn(host),
      ...['operator', 'owner'].map((party) => declare('jurisdiction', { party, jurisdiction: 'DE' })),
    ];
    return (await reporterOf(kms, { declared }).ask('US government', key)).level;
  };
  assert.deepEqual([await levelOn('former-name'), await levelOn('this')], ['permanently', 'no']);
});

test('a statement without a Sid is counted from 1, and the advice quotes it', async () => {
  const open = allow('*', 'kms:Decrypt');
  const key = await createKey(open);
  const { because, next, impact = [], steps, proof } = await reporterOf(kms).ask('external-principals', key);
  assert.match(because, /through the 2nd statement of the key policy/);
  assert.match(next, /^Remove the 2nd statement from the key policy: /);
  assert.deepEqual(JSON.parse(/\{.*\}/.exec(next)?.[0] ?? ''), open);
  assert.match(impact.join(), /whom the 2nd statement allows/);
  assert.match(JSON.stringify(proof), /through the 2nd statement of the key policy/);
  assert.deepEqual(steps, [`lockholm policy remove-statement ${key} 1`]);
  const [{ paths = [] } = {}] = (await reporterOf(kms).about(key)).subjects;
  assert.deepEqual(paths[0]?.steps[0]?.permits, [{ kind: 'key policy', on: key, id: '1', position: 1 }]);
});

test('a statement with a Sid keeps its name beside one without', async () => {
  const key = await createKey(allow('*', 'kms:Decrypt', { Sid: '7' }), allow('*', 'kms:Decrypt'));
  const { next } = await reporterOf(kms).ask('external-principals', key);
  assert.match(next, /^Remove statement 7 and the 3rd statement from the key policy: \{[^{]*\{[^{]*\}\./);
});

const inRegion = (region: string, id = 'mrk-1234abcd'): string =>
  `arn:aws:kms:${region}:${ACCOUNT}:key/${id}`;

test('the console’s labels name the Region of keys that would look alike', () => {
  const subjects = [
    { Name: inRegion('eu-west-1', 'a'), Label: 'alias/payroll' },
    { Name: inRegion('us-east-1', 'b'), Label: 'alias/payroll' },
    { Name: inRegion('us-east-1', 'c'), Label: 'alias/other' },
  ];
  assert.deepEqual(
    distinctLabels(subjects).map(({ Label }) => Label),
    ['alias/payroll (eu-west-1)', 'alias/payroll (us-east-1)', 'alias/other'],
  );
});

test('a printed report tells the replicas of a multi-Region key apart', async () => {
  const report = await reporterOf(kms).about(await createKey());
  const names = [inRegion('eu-west-1'), inRegion('us-east-1'), inRegion('us-east-1', '99999999-0')];
  const subjects = names.flatMap((name) => report.subjects.map((subject) => ({ ...subject, name })));
  assert.deepEqual(withDistinctAliases({ ...report, subjects }).subjects.map(shortName), [
    ...names.slice(0, 2),
    'key 99999999…',
  ]);
});
