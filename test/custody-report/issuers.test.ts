/**
 * An identity provider can sign in as anyone, so it counts under the name and jurisdiction of whoever runs
 * it.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Answers } from '../../src/cli/declarations/answers.ts';
import { compareEncryption } from '../../src/custody-report/reporter/compare.ts';
import { ISSUED } from '../../src/platform/audit/views/deliveries.ts';
import { recordStolenSealEnded, reportTheft } from '../../src/platform/auth/theft.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { reporterOf, sourcesOf } from './collected.ts';
import { Operator, trustIssuer } from './declaring.ts';

const kms = await startKms();
after(() => kms.stop());

const NAME = 'id.example.com/realms/staff';
const URL = `https://${NAME}`;
await overwriteRow(kms.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'shop', created: 0 });
const arn: string = (await kms.call('CreateKey')).KeyMetadata.Arn;
const now = kms.clock.time;
await trustIssuer(kms, NAME, arn);

const company = (...more: readonly Answers[]) =>
  [{ selfHosted: ACCOUNT, jurisdiction: ['DE'], provider: 'nobody' }, ...more].reduce(
    (operator: Operator, answers) => operator.declare(answers),
    new Operator(0),
  );

/** Returns the levels of the US government and of external principals. */
async function levels(operator: Operator): Promise<readonly string[]> {
  const reporter = reporterOf(kms, operator.given());
  const answers = await Array.fromAsync(['US government', 'external-principals'], (who) =>
    reporter.ask(who, arn),
  );
  assert.deepEqual(
    answers.flatMap(({ warnings }) => warnings),
    [],
  );
  return answers.map(({ level }) => level);
}

test('your own identity provider is one of your people, and a rented one is a supplier under its own jurisdiction', async () => {
  assert.deepEqual(await levels(company()), ['until-revoked', 'until-revoked']);
  assert.deepEqual(await levels(company({ issuer: [`${URL}=us`] })), ['no', 'no']);
  const rented = (jurisdiction: string) =>
    company({ issuer: [`${URL}=Acme ID`], jurisdiction: [`${URL}=${jurisdiction}`] });
  assert.deepEqual(await levels(rented('US')), ['until-revoked', 'no']);
  assert.deepEqual(await levels(rented('DE')), ['no', 'no']);
  assert.deepEqual(await levels(company({ issuer: [`${URL}=Acme ID`] })), ['until-revoked', 'no']);
  const { level, because } = await reporterOf(kms, rented('DE').given()).ask('provider', arn);
  assert.deepEqual([level, because.split(' can ')[0]], ['until-revoked', 'Acme ID']);
});

test('an issuer is assumed to choose the session tags and the source identity that a policy requires', async (t) => {
  const own = await startKms();
  t.after(() => own.stop());
  await overwriteRow(own.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'shop', created: 0 });
  const levelWith = async (StringEquals: object) => {
    const key: string = (await own.call('CreateKey')).KeyMetadata.Arn;
    await trustIssuer(own, NAME, key, { StringEquals });
    const given = company({ issuer: [`${URL}=Acme ID`] }).given();
    return (await reporterOf(own, given).ask('Acme ID', key)).level;
  };
  assert.equal(
    await levelWith({ 'aws:PrincipalTag/team': 'blue', 'aws:SourceIdentity': 'ana' }),
    'until-revoked',
  );
  assert.equal(await levelWith({ 'aws:PrincipalType': 'User' }), 'no');
});

test('an issuer’s jurisdiction can be declared under its URL or its printed name, before anybody says who runs it', async () => {
  for (const name of [URL, `${URL}/`, `issuer ${NAME}`])
    assert.deepEqual(await levels(company({ jurisdiction: [`${name}=DE`] })), ['no', 'until-revoked'], name);
});

test('the comparison names an identity provider that no encryption option keeps out', async () => {
  await using closing = new AsyncDisposableStack();
  const own = await startKms();
  closing.defer(() => own.stop());
  await trustIssuer(own, NAME, '*');
  const operator = company(
    { provider: 'Nimbus', providerJurisdiction: 'LU' },
    { issuer: [`${URL}=Acme ID`], jurisdiction: ['Acme ID=US'] },
  );
  const given = operator.given({ machine: { signInAccount: ACCOUNT } });
  await overwriteRow(own.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'shop', created: 0 });
  const { Conclusion } = await compareEncryption(sourcesOf(own, given));
  assert.match(Conclusion, /no encryption option .* Acme ID can sign in .* run your own identity provider/);
});

test('a table names the identity provider if that company causes the provider’s "Yes"', async () => {
  const providerAfter = async (...answers: readonly Answers[]) => {
    const [subject] = (await reporterOf(kms, company(...answers).given()).about(arn)).subjects;
    const { level, by } = subject?.answers.find(({ actor }) => actor === 'provider') ?? {};
    return [level, by];
  };
  const suppliers = { issuer: [`${URL}=Acme ID`], role: ['Store=backup-provider'] };
  assert.deepEqual(await providerAfter(suppliers), ['until-revoked', 'Acme ID']);
  assert.deepEqual(await providerAfter(suppliers, { provider: 'Nimbus' }), ['permanently', undefined]);
});

test('a safe answer about a government names the declared countries of the hosting provider', async () => {
  const given = company({ provider: 'Nimbus', providerJurisdiction: 'LU,US', issuer: [`${URL}=us`] }).given();
  const { level, caveats } = await reporterOf(kms, given).ask('French government', arn);
  assert.deepEqual(
    [level, caveats],
    [
      'no',
      [
        'This assumes that Nimbus, its parent company and the machine that it hosts are all in LU or US, as declared.',
      ],
    ],
  );
});

test('a new answer about an issuer replaces the earlier one, with its jurisdiction', async () => {
  const rented = { issuer: [`${URL}=Acme ID`], jurisdiction: ['Acme ID=US'] };
  const own = { issuer: [`${URL}=us`] };
  assert.deepEqual(await levels(company(rented, own)), ['no', 'no']);
  assert.deepEqual(await levels(company(own, rented)), ['until-revoked', 'no']);
});

test('a company that once ran the issuer may have kept what its sessions read', async () => {
  const role = `${ACCOUNT}/AROAEXAMPLE`;
  const reporterAfter = (read: number) => {
    const session = { holder: `issuer ${NAME}`, of: role, first: read, last: read };
    const deliveries = async (topic: string) =>
      topic === ISSUED ? [session] : topic === arn ? [{ holder: role, of: '', first: read, last: read }] : [];
    // The company is declared at `now` + 1, and replaced at `now` + 3.
    const operator = new Operator(now)
      .declare({
        selfHosted: ACCOUNT,
        jurisdiction: ['DE', `${URL}=US`],
        provider: 'nobody',
        issuer: [`${URL}=Acme ID`],
      })
      .declare({})
      .declare({ issuer: [`${URL}=us`] });
    const sources = { deliveries, now: () => now + 10 };
    return reporterOf(kms, operator.given({ sources }));
  };
  const during = reporterAfter(now + 2);
  const { level, because } = await during.ask('US government', arn);
  assert.equal(level, 'not-known');
  // The reader may have been one of the company's own users.
  assert.match(because, /may have received plaintext/);
  // The paths of other parties do not explain the doubt.
  assert.deepEqual((await during.explain(arn, 'US government')).paths, []);
  assert.equal((await reporterAfter(now + 5).ask('US government', arn)).level, 'no');
});

test('a proof does not say that an issuer has the credentials of itself', async () => {
  const { proof } = await reporterOf(kms, company().given()).ask(`issuer ${NAME}`, arn);
  assert.match(JSON.stringify(proof), /can sign its own tokens/);
});

test('a company that is declared for a misspelled issuer does not get a "No"', async () => {
  const given = company({ issuer: ['https://id.exampel.com=Acme ID'] }).given();
  assert.equal((await reporterOf(kms, given).ask('Acme ID', arn)).level, 'not-known');
});

test('an issuer that a well-known company runs cannot be declared as your own', () => {
  for (const url of [
    'https://token.actions.githubusercontent.com',
    'accounts.google.com',
    'https://login.microsoftonline.com/tenant/v2.0',
    'https://Shop.Okta.com:443/oauth2/default',
    'https://oidc.eks.eu-central-1.amazonaws.com/id/1 for 111122223333',
  ]) {
    assert.throws(() => company({ issuer: [`${url}=us`] }), /is run by/, url);
    company({ issuer: [`${url}=Acme ID`] });
  }
  company({ issuer: ['https://not-okta.com/okta.com=us'] });
});

test('the thief of a copy has no key of an issuer, so it reads nothing new in a secured account', async () => {
  const { rows, clock } = kms;
  await rows.commit(await reportTheft(rows, ++clock.time));
  await recordStolenSealEnded(rows, async () => ({ rotated: ++clock.time }));
  clock.time += 1000;
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  await trustIssuer(kms, 'new.example.com', Arn);
  const ask = async () => (await reporterOf(kms, company().given()).ask('past thief', Arn)).level;
  assert.equal(await ask(), 'until-revoked');
  await overwriteRow(rows, 'account', ACCOUNT, { id: ACCOUNT, created: 0, secured: clock.time - 500 });
  assert.equal(await ask(), 'no');
});
