import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schemaProblems } from '../../src/base/text/schema.ts';
import { basisText, type Fact, factText, vocabulary } from '../../src/custody-rules/facts.ts';
import { factsSchema } from '../../src/custody-rules/facts-file.ts';
import { arrange, cluster } from './arrangement.ts';
import { cellsOf } from './cells.ts';

const basis = { basis: 'recorded', in: 'journal', entry: '7' } as const;
const fileOf = (...facts: readonly unknown[]) => ({ at: '2026-11-24T12:00:00Z', facts });

test('facts survive a round trip through a file, and give the same table', () => {
  const facts = arrange({ seal: 'quorum', hsm: cluster });
  const read = JSON.parse(JSON.stringify(facts));
  assert.deepEqual(schemaProblems(factsSchema(), read), []);
  assert.deepEqual(read, facts);
  assert.deepEqual(cellsOf(read), cellsOf(facts));
});

test('the schema refuses malformed files', () => {
  const root = { fact: 'root', party: 'a', host: 'h', basis };
  assert.deepEqual(schemaProblems(factsSchema(), fileOf(root)), []);
  for (const file of [
    [],
    { at: 'yesterday', facts: [] },
    { at: '2026-13-45', facts: [] },
    { at: '2026-11-24' },
    { ...fileOf(), more: 1 },
    fileOf(1),
    fileOf({ fact: 'rooot', basis }),
    fileOf({ fact: 'constructor', basis }),
    fileOf({ fact: 'root', party: 'a', basis }),
    fileOf({ ...root, host: '' }),
    fileOf({ ...root, user: 'u' }),
    fileOf({ fact: 'quorum', secret: 's', k: 1.5, basis }),
    fileOf({ fact: 'chooses', party: 'a', process: 'p', mode: 'maybe', basis }),
    fileOf({ fact: 'root', party: 'a', host: 'h' }),
    fileOf({ ...root, basis: { basis: 'rumour' } }),
    fileOf({ ...root, basis: { basis: 'declared', by: 'x' } }),
  ])
    assert.notDeepEqual(schemaProblems(factsSchema(), file), [], JSON.stringify(file));
});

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
