import assert from 'node:assert/strict';
import { test } from 'node:test';
import { file, load, problems } from './settings-fixture.ts';

test('declared facts name who declared them and when', () => {
  const config = file(`facts:
  - fact: jurisdiction
    party: operator
    jurisdiction: EU
    declared-by: Head of compliance
    declared-at: 2026-11-24T09:30:00+01:00
  - { fact: chooses, party: deployer, process: engine, mode: auto, declared-by: A, declared-at: 2026-11-24 }
  - { fact: quorum, secret: seal, k: 2, declared-by: A, declared-at: 2026-11-24 }
`);
  assert.deepEqual(load({ config }).facts, [
    {
      fact: 'jurisdiction',
      about: { party: 'operator', jurisdiction: 'EU' },
      declaredBy: 'Head of compliance',
      declaredAt: '2026-11-24T09:30:00+01:00',
    },
    {
      fact: 'chooses',
      about: { party: 'deployer', process: 'engine', mode: 'auto' },
      declaredBy: 'A',
      declaredAt: '2026-11-24',
    },
    {
      fact: 'quorum',
      about: { secret: 'seal', k: '2' },
      declaredBy: 'A',
      declaredAt: '2026-11-24',
    },
  ]);
});

test('a fact with missing or extra fields is refused with its line number', () => {
  const said = (fact: string) =>
    problems(() => load({ config: file(`# facts\nfacts:\n  - ${fact}\n`) }))[0] ?? '';
  const by = 'declared-by: A, declared-at: 2026-11-24';
  const cases: readonly (readonly [fact: string, wanted: RegExp])[] = [
    [
      `{ fact: jurisdicton, ${by} }`,
      /^lockholm\.yaml:3: facts: .* fact must be one of party, jurisdiction, .*\(did you mean "jurisdiction"\?\)$/,
    ],
    [`{ fact: jurisdiction, party: p, ${by} }`, /jurisdiction needs jurisdiction$/],
    [
      `{ fact: jurisdiction, party: p, jurisdiction: EU, declared-at: 2026-11-24 }`,
      /jurisdiction needs declared-by$/,
    ],
    [
      `{ fact: jurisdiction, party: p, jurisdiction: EU, jurisdicton: x, ${by} }`,
      /not "jurisdicton" \(did you mean "jurisdiction"\?\)$/,
    ],
    [
      `{ fact: jurisdiction, party: 7, jurisdiction: EU, ${by} }`,
      /party must be a string of 1 to 500 characters/,
    ],
    [`{ fact: chooses, party: p, process: x, mode: never, ${by} }`, /mode must be one of auto, tenant$/],
    [`{ fact: sealedmem, host: this, ${by} }`, /fact must be one of (?!.*sealedmem)/],
    [`{ fact: approve, act: use, group: [a], k: 1, ${by} }`, /fact must be one of (?!.*approve)/],
    [`{ fact: quorum, secret: seal, k: none, ${by} }`, /k must be an integer from 1 to 9999$/],
    [`{ fact: place, place: p, kind: backup, until: soon, ${by} }`, /until must be a date such as/],
    [
      `{ fact: jurisdiction, party: p, jurisdiction: EU, declared-by: A, declared-at: last week }`,
      /declared-at must be a date such as/,
    ],
    [
      `{ fact: jurisdiction, party: p, jurisdiction: EU, declared-by: A, declared-at: 2026-13-45 }`,
      /declared-at must be a date such as/,
    ],
    ['jurisdiction', /a fact, such as/],
  ];
  for (const [fact, wanted] of cases) assert.match(said(fact), wanted, fact);
});
