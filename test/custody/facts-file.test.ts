import assert from 'node:assert/strict';
import { test } from 'node:test';
import { basisText, type Fact, factText, vocabulary } from '../../src/custody/facts.ts';
import { FactsError, factsSchema, parseFacts } from '../../src/custody/facts-file.ts';
import { arrange, cluster } from './arrangement.ts';
import { cellsOf } from './cells.ts';

const basis = { basis: 'recorded', in: 'journal', entry: '7' } as const;
const fileOf = (...facts: readonly unknown[]): string =>
  JSON.stringify({ at: '2026-11-24T12:00:00Z', facts });

test('facts survive a round trip through a file, and give the same table', () => {
  const facts = arrange({ seal: 'quorum', hsm: cluster });
  const read = parseFacts(JSON.stringify(facts));
  assert.deepEqual(read, facts);
  assert.deepEqual(cellsOf(read), cellsOf(facts));
});

const refused: readonly (readonly [json: string, message: RegExp])[] = [
  ['{', /not JSON/],
  ['[]', /the file: .*must be object/],
  ['{"at":"yesterday","facts":[]}', /at must match pattern/],
  ['{"at":"2026-13-45","facts":[]}', /at must be a valid time/],
  ['{"at":"2026-11-24"}', /required properties facts/],
  ['{"at":"2026-11-24","facts":[],"more":1}', /more is not a known member/],
  [fileOf(1), /facts\[0\]: .*must be object/],
  [fileOf({ fact: 'rooot', basis }), /facts\[0\]: fact must be one of party/],
  [fileOf({ fact: 'constructor', basis }), /facts\[0\]: fact must be one of/],
  [fileOf({ fact: 'root', party: 'a', basis }), /facts\[0\]: .*required properties host/],
  [fileOf({ fact: 'root', party: 'a', host: '', basis }), /facts\[0\]: host must not have fewer than 1/],
  [fileOf({ fact: 'root', party: 'a', host: 'h', user: 'u', basis }), /user is not a known member/],
  [fileOf({ fact: 'quorum', secret: 's', k: 1.5, basis }), /k must be integer/],
  [
    fileOf({ fact: 'chooses', party: 'a', process: 'p', mode: 'maybe', basis }),
    /mode must be one of auto, tenant/,
  ],
  [fileOf({ fact: 'root', party: 'a', host: 'h' }), /required properties basis/],
  [
    fileOf({ fact: 'root', party: 'a', host: 'h', basis: { basis: 'rumour' } }),
    /basis must be one of enforced/,
  ],
  [
    fileOf({ fact: 'root', party: 'a', host: 'h', basis: { basis: 'declared', by: 'x' } }),
    /basis: .*required properties at/,
  ],
];

for (const [json, message] of refused) {
  test(`a file of facts is refused: ${message.source}`, () => {
    assert.throws(
      () => parseFacts(json),
      (error) => error instanceof FactsError && message.test(error.message),
    );
  });
}

test('the schema has each fact and each basis', () => {
  const schema = JSON.stringify(factsSchema());
  for (const name of Object.keys(vocabulary)) assert.ok(schema.includes(`{"const":"${name}"}`), name);
  for (const name of ['enforced', 'recorded', 'declared', 'vendor', 'assumed'])
    assert.ok(schema.includes(`{"const":"${name}"}`), name);
});

test('facts and their bases are printed in the notation of the rules', () => {
  const fact: Fact = { fact: 'place', place: 'p', kind: 'data', host: 'h', basis };
  assert.equal(factText(fact), 'place(p, data, h, -)');
  assert.deepEqual(
    (
      [
        basis,
        { basis: 'enforced', by: 'engine', on: 'host' },
        { basis: 'declared', by: 'counsel', at: '2026-11-01' },
        { basis: 'vendor', vendor: 'V', statement: 'never leaves' },
        { basis: 'assumed', because: 'nobody says' },
      ] as const
    ).map(basisText),
    [
      'recorded in the audit log, entry 7',
      'enforced by engine on host',
      'declared by counsel, 2026-11-01',
      'stated by V: never leaves',
      'assumed: nobody says',
    ],
  );
});
