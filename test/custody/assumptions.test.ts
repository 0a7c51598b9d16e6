/**
 * Missing declarations are named, each with a declaration that the settings accept and that makes the report more
 * exact.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { parse } from 'yaml';
import type { Declared } from '../../src/custody/declarations.ts';
import { assumptionsOf, missingOptions } from '../../src/custody/report/assumptions.ts';
import { declaredFacts } from '../../src/settings/facts.ts';
import { importing } from '../kms/importing.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { declare, type Given, reporterOf, withCredential } from './collected.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
  await withCredential(kms);
});
after(() => kms.stop());
const { emptyKey, importInto } = importing(() => kms);

const asked = async (arn: string, given: Given) => {
  const report = await reporterOf(kms, given).about(arn);
  return { report, open: new Map(report.unknown.map((each) => [each.about, each])) };
};
/** As somebody pastes it into the settings. */
const declaration = (text: string): Declared => {
  const by = { 'declared-by': 'A', 'declared-at': '2026-11-24' };
  const [fact] = declaredFacts([{ ...parse(text), ...by }], '');
  return fact ?? assert.fail();
};

test('each suggested declaration is a valid setting, and resolves its assumption for the first name', async () => {
  const { KeyId } = await emptyKey();
  await importInto(KeyId, Buffer.alloc(32, 7));
  const given = { declared: [], machine: { listensBeyondHost: true } };
  const { open } = await asked(KeyId, given);
  assert.equal(open.size, 9, [...open.keys()].join());
  for (const [about, { declare: proposed, names }] of open) {
    const declared = [declaration(proposed)];
    const left = (await asked(KeyId, { ...given, declared })).open.get(about)?.names ?? [];
    assert.ok(!left.includes(names[0] ?? ''), `${about}: ${proposed}`);
  }
});

test("suggested declarations assign the tenant's people to the tenant", async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const kinds = ['staff', 'service-account', 'root', 'keeper', 'build'];
  const declared = kinds.map((kind) => declare('party', { party: `a ${kind}`, kind, owner: 'operator' }));
  const { open } = await asked(arn, { declared });
  assert.equal(
    open.get('who the people are')?.declare,
    '{fact: party, party: NAME, kind: root-credential, owner: tenant}',
  );
});

test("the row of an authority has a hint until each party's jurisdiction is declared", async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const { report, open } = await asked(arn, { declared: [] });
  const undeclared = report.subjects[0]?.rows.find(({ actor }) => actor.kind === 'authority');
  assert.equal(undeclared?.cells.M.text, 'alone');
  assert.match(undeclared?.hint ?? '', /declare it for each: \{fact: law, party: /);
  const parties =
    [...open.values()].find(({ declare: proposed }) => proposed.includes('fact: law'))?.names ?? [];
  const declared = parties.map((party) =>
    declare('law', { party, law: ['tenant', 'root-credential'].includes(party) ? 'DE' : 'US' }),
  );
  declared.push(declare('provider', { party: 'root', host: 'this' }));
  const rows = (await asked(arn, { declared })).report.subjects[0]?.rows ?? [];
  const authorities = rows.filter(({ actor }) => actor.kind === 'authority');
  assert.deepEqual(
    authorities.map(({ actor, cells, hint }) => [actor.id, cells.M.text, hint]),
    [
      ['authority:US', 'alone', undefined],
      ['authority:DE', 'O.', undefined],
    ],
  );
});

test("the operator's law is not asked for again because of an unnamed former administrator", () => {
  const laws = { about: 'each party’s jurisdiction', assumed: '', declare: '' };
  assert.deepEqual(missingOptions([{ ...laws, names: ['root'] }]), []);
  assert.deepEqual(missingOptions([{ ...laws, names: ['root', 'staff'] }]), ['--law operator=LAW']);
});

test('an empty report has no assumptions', () => {
  assert.deepEqual(assumptionsOf([]), []);
});
