/**
 * Tests the parts beside the verdicts: who would notice, later builds, exposures, ways, full words, and
 * limits.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathSteps, stepLines } from '../../src/custody-report/present/words/proof-steps.ts';
import { actorsOf } from '../../src/custody-rules/actors.ts';
import { cellText, fullText } from '../../src/custody-rules/answers.ts';
import { TooManyWays } from '../../src/custody-rules/evaluate/fixpoint.ts';
import { evaluateFacts } from '../../src/custody-rules/evaluate-facts.ts';
import { explain } from '../../src/custody-rules/explain.ts';
import type { Fact, Facts, FactWithoutBasis } from '../../src/custody-rules/facts.ts';
import type { Question } from '../../src/custody-rules/questions.ts';
import { exposuresOfSubject } from '../../src/custody-rules/table.ts';
import { arrange, cluster, KEY, MATERIAL, OBJECT } from './arrangement.ts';
import { custodyTable } from './cells.ts';

const basis = { basis: 'declared', by: 'counsel', at: '2026-11-01' } as const;
const also = ({ at, facts }: Facts, ...more: readonly FactWithoutBasis[]): Facts => ({
  at,
  facts: [...facts, ...more.map((fact) => ({ ...fact, basis }) as Fact)],
});
const subject = { key: KEY };

function cellOf(facts: Facts, id: string, question: Question) {
  const row = custodyTable(facts, subject).rows.find(({ actor }) => actor.id === id);
  assert.ok(row, id);
  return { ...row, cell: row.cells[question] };
}
const words = (facts: Facts, id: string, question: Question) =>
  fullText(cellOf(facts, id, question).cell.now);

const inHsm = (change: Partial<typeof cluster>) =>
  arrange({ inKms: 'never', hsm: { ...cluster, ...change } });

test('a verdict states who is needed, what the actor holds, and who would notice', () => {
  assert.deepEqual(words(arrange({}), 'root', 'M'), ['alone (seen by nobody)']);
  assert.deepEqual(words(arrange({}), 'staff', 'U'), [
    "needs 2 of approver-1, approver-2, approver-3 (holds a part; seen by the operator's log only)",
  ]);
  assert.deepEqual(words(arrange({ seal: 'quorum' }), 'attacker-with-backup', 'M'), [
    'needs 2 of seal-holder-1, seal-holder-2, seal-holder-3 (holds a locked copy: backup; seen by nobody)',
  ]);
  assert.deepEqual(words(inHsm({ host: 'tenant' }), 'operator-as-one', 'M'), [
    'needs tenant (holds a locked copy: cluster-backup; seen by nobody)',
  ]);
});

test('a possible unknown holder is reported as not known, not as a required party', () => {
  assert.deepEqual(words(arrange({ inKms: 'imported' }), 'staff', 'M'), [
    'needs root (holds no part; seen by nobody)',
    'needs service-account (holds no part; seen by nobody)',
    'not known: somebody unknown may have it',
  ]);
  const gone = arrange({ inKms: 'imported', deleted: true, backups: false });
  assert.deepEqual(words(gone, 'root', 'U'), ['not known']);
});

test('a use is visible to any party with a log that the operator cannot rewrite', () => {
  assert.deepEqual(words(arrange({}), 'tenant', 'U'), ["alone (seen by the operator's log only)"]);
  const apart = inHsm({ host: 'tenant', connected: false });
  const administrator = also(
    apart,
    { fact: 'party', party: 'admin', kind: 'hsm-administrator', owner: 'tenant' },
    { fact: 'net', party: 'admin', process: 'hsm' },
    { fact: 'holder', party: 'admin', secret: 'hsm-administrator' },
  );
  assert.deepEqual(words(administrator, 'admin', 'U'), ['alone (seen by the tenant independently)']);
  assert.deepEqual(words(administrator, 'tenant', 'U'), ['alone (seen by nobody)']);
});

test('choosing the build gives access from the next start, with the tenant if the tenant must agree', () => {
  const deployer = (mode: 'auto' | 'tenant') =>
    also(
      arrange({}),
      { fact: 'party', party: 'deployer', kind: 'build', owner: 'supplier' },
      { fact: 'chooses', party: 'deployer', process: 'engine', mode },
    );
  const later = (facts: Facts) =>
    (['M', 'U', 'P'] as const).map((question) => {
      const { actor, cell } = cellOf(facts, 'deployer', question);
      return [cellText(cell.now, actor), cell.fromNextStart && cellText(cell.fromNextStart, actor)];
    });
  assert.deepEqual(later(deployer('auto')), [
    ['O.', 'alone'],
    ['O or X or T.', 'alone'],
    ['O.', 'alone'],
  ]);
  assert.deepEqual(
    later(deployer('tenant')).map(([, next]) => next),
    ['T', 'O or X or T.', 'T'],
  );
  assert.equal(cellOf(deployer('auto'), 'attacker-with-disk', 'M').cell.fromNextStart, undefined);
});

test('past exposure is still reported after host, seal or key change', () => {
  const ever: FactWithoutBasis = {
    fact: 'ever',
    material: MATERIAL,
    party: 'root',
    from: '2026-01-01',
    to: '2026-02-01',
  };
  const gone = also(arrange({ deleted: true, backups: false, seal: 'tenant' }), ever);
  assert.equal(cellOf(gone, 'root', 'M').cell.now.answer, 'not known');
  assert.equal(cellOf(gone, 'attacker-with-disk', 'M').cell.now.answer, 'nobody on record');
  assert.deepEqual(
    exposuresOfSubject(gone, subject).map(({ party, from, to }) => [party, from, to]),
    [['root', '2026-01-01', '2026-02-01']],
  );
});

test("an object is evaluated by the material that encrypted it, not by the key's current material", () => {
  const rotated = also(
    arrange({ inKms: 'never', hsm: { ...cluster, connected: false, state: 'stopped' } }),
    { fact: 'material', key: KEY, material: 'newer' },
    { fact: 'came', material: 'newer', from: 'inside' },
    { fact: 'stored', secret: 'newer', place: 'folder', under: 'clear' },
  );
  const staff = (facts: Facts, asked: typeof subject | { object: string }, question: Question) => {
    const row = custodyTable(facts, asked).rows.find(({ actor }) => actor.id === 'service-account');
    assert.ok(row);
    return cellText(row.cells[question].now, row.actor);
  };
  assert.equal(staff(rotated, subject, 'U'), 'alone');
  assert.equal(staff(rotated, { object: OBJECT }, 'M'), 'T');
  assert.equal(staff(rotated, { object: OBJECT }, 'U'), 'T');
});

test('a path lists each rule, and each fact with its basis', () => {
  const evaluation = evaluateFacts(arrange({ seal: 'passphrase' }), subject);
  const thief = actorsOf(evaluation).find(({ id }) => id === 'attacker-with-backup');
  assert.ok(thief);
  const [path, ...more] = explain(evaluation, thief, 'M');
  assert.ok(path);
  assert.deepEqual(more, []);
  assert.deepEqual([path.others, path.brings], [['seal-holder'], 'locked copy']);
  const lines = stepLines(pathSteps(path.step));
  const rules = lines.flatMap((line) => /\[rule (\d+)\]/.exec(line)?.[1] ?? []);
  assert.deepEqual(rules, ['5', '7', '10', '10']);
  assert.ok(
    lines.some((line) =>
      /One of the operator’s people has the seal\. \(declared by the operator, 2026-11-01/.test(line),
    ),
  );
  assert.ok(
    lines.some((line) => /copy in backup, encrypted under domain key\. \(recorded in the lineage/.test(line)),
  );
});

test('interchangeable custodians are counted, not listed: 40 of 80 is one entry', () => {
  const many = Array.from({ length: 80 }, (_, index) => `holder-${index}`);
  const facts = also(
    arrange({ seal: 'tenant' }),
    ...many.map(
      (party): FactWithoutBasis => ({ fact: 'party', party, kind: 'seal-holder', owner: 'operator' }),
    ),
    ...many.map((party): FactWithoutBasis => ({ fact: 'share', party, secret: 'seal' })),
    { fact: 'quorum', secret: 'seal', k: 40 },
  );
  const { cell, actor } = cellOf(facts, 'attacker-with-backup', 'M');
  assert.equal(cellText(cell.now, actor), 'K or T');
  assert.deepEqual(
    cell.now.answer === 'needs' &&
      cell.now.ways.flatMap(({ needs }) => needs.map(({ count, of }) => [count, of.length])),
    [
      [1, 1],
      [40, 80],
    ],
  );
});

test('too many ways of access cause an error, never a truncated list', () => {
  const many = Array.from({ length: 24 }, (_, index) => `holder-${index}`);
  const facts = also(
    arrange({}),
    ...many.flatMap((party, index): readonly FactWithoutBasis[] => [
      { fact: 'share', party, secret: 'seal' },
      { fact: 'jurisdiction', party, jurisdiction: `law-${index}` },
    ]),
    { fact: 'quorum', secret: 'seal', k: 12 },
  );
  assert.throws(() => custodyTable(facts, subject), TooManyWays);
});
