import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Actor, actorsOf } from '../../src/custody-rules/actors.ts';
import type { Need } from '../../src/custody-rules/answers.ts';
import { recorded, withBasis } from '../../src/custody-rules/basis.ts';
import { withDefaults } from '../../src/custody-rules/defaults.ts';
import { doubtOf } from '../../src/custody-rules/doubts.ts';
import { type Evaluation, evaluateFacts } from '../../src/custody-rules/evaluate-facts.ts';
import { explain, type Step } from '../../src/custody-rules/explain.ts';
import type { Fact, Facts } from '../../src/custody-rules/facts.ts';
import type { Question } from '../../src/custody-rules/questions.ts';
import { questions } from '../../src/custody-rules/questions.ts';
import { UNKNOWN_PARTY } from '../../src/custody-rules/rules/unknown.ts';
import { verdictsOf } from '../../src/custody-rules/table.ts';
import { rounds, seeded } from '../support/random.ts';
import { BruteForce } from './brute-force.ts';
import { custodyTable } from './cells.ts';
import { positiveFact, randomFacts } from './random-facts.ts';

const goals: Readonly<Record<Question, string>> = { M: 'has m', U: 'use k', P: 'pass k' };
const subject = { key: 'k' };

/** A verdict as sets of names, interchangeable parties spelt out. */
function setsOf(evaluation: Evaluation, actor: Actor, question: Question): readonly string[] {
  const { now } = verdictsOf(evaluation)(actor, question);
  if (now.answer === 'nobody on record') return [];
  if (now.answer === 'not known') return [UNKNOWN_PARTY];
  return [...new Set(now.ways.flatMap(({ needs }) => spellOut(needs)))].sort();
}

const spellOut = (needs: readonly Need[]): readonly string[] =>
  needs
    .reduce<readonly (readonly string[])[]>(
      (sets, { of, count }) => sets.flatMap((set) => choose(of, count).map((chosen) => [...set, ...chosen])),
      [[]],
    )
    .map((set) => [...set].sort().join(' '));

const choose = (of: readonly string[], count: number): readonly (readonly string[])[] =>
  count === 0
    ? [[]]
    : of.flatMap((first, index) => choose(of.slice(index + 1), count - 1).map((rest) => [first, ...rest]));

test('verdicts match a brute-force search of all coalitions', () => {
  const random = seeded('custody brute force');
  const seen = { alone: 0, needs: 0, nobody: 0 };
  for (let round = 0; round < rounds(150); round++) {
    const facts = randomFacts(random);
    const brute = new BruteForce(withDefaults(facts).facts);
    const evaluation = evaluateFacts(facts, subject);
    for (const actor of actorsOf(evaluation)) {
      for (const question of questions) {
        const expected = brute
          .verdict(goals[question], actor.parties)
          .map((set) => [...set].sort().join(' '));
        const actual = setsOf(evaluation, actor, question);
        assert.deepEqual(actual, [...expected].sort(), `round ${round}, ${actor.id}, ${question}`);
        if (actual.includes('')) seen.alone++;
        else if (actual.length > 0) seen.needs++;
        else seen.nobody++;
      }
    }
  }
  for (const [answer, count] of Object.entries(seen)) assert.ok(count > 100, `${answer}: ${count}`);
});

/** Returns for every coalition whether it is able. */
const able = (facts: Facts, question: Question): readonly number[] => {
  const { facts: complete } = withDefaults(facts);
  const brute = new BruteForce(complete);
  const names = ['a', 'b', 'c', 'd', 'e'];
  return Array.from({ length: 2 ** names.length }, (_, bits) =>
    Number(brute.truth(names.filter((_, index) => (bits >> index) & 1)).plain.has(goals[question])),
  );
};

test('adding a party or a positive fact never removes an ability', () => {
  const random = seeded('custody monotone');
  for (let round = 0; round < rounds(60); round++) {
    const before = withDefaults(randomFacts(random));
    const added = { ...positiveFact(random), basis: { basis: 'assumed', because: 'a test' } } as Fact;
    const after = { ...before, facts: [...before.facts, added] };
    const tables = [before, after].map((facts) => custodyTable(facts, subject));
    for (const { actor, cells } of tables[0]?.rows ?? []) {
      for (const question of questions) {
        if (cells[question].now.answer !== 'alone') continue;
        const rows = tables.flatMap((table) => table.rows);
        const larger = rows.filter((row) =>
          actor.parties.every((party) => row.actor.parties.includes(party)),
        );
        for (const row of larger)
          assert.equal(
            row.cells[question].now.answer,
            'alone',
            `round ${round}, ${row.actor.id} ${question}`,
          );
      }
    }
    for (const question of questions) {
      const less = able(before, question);
      const more = able(after, question);
      assert.ok(less.every((can, index) => can <= (more[index] ?? 0)));
    }
  }
});

test('the sets of a verdict are minimal, and independent of the order of facts', () => {
  const random = seeded('custody minimal');
  for (let round = 0; round < rounds(60); round++) {
    const facts = randomFacts(random);
    const evaluation = evaluateFacts(facts, subject);
    const reversed = evaluateFacts({ ...facts, facts: [...facts.facts].reverse() }, subject);
    for (const actor of actorsOf(evaluation)) {
      for (const question of questions) {
        const sets = setsOf(evaluation, actor, question).map((set) => set.split(' '));
        for (const set of sets)
          assert.ok(!sets.some((other) => other !== set && other.every((party) => set.includes(party))));
        assert.deepEqual(verdictsOf(reversed)(actor, question), verdictsOf(evaluation)(actor, question));
      }
    }
  }
});

const factsOf = (step: Step): readonly Fact[] => [...step.facts, ...step.because.flatMap(factsOf)];

test('each verdict has a path whose facts are enough to derive it', () => {
  const random = seeded('custody explain');
  for (let round = 0; round < rounds(60); round++) {
    const facts = randomFacts(random);
    const evaluation = evaluateFacts(facts, subject);
    for (const actor of actorsOf(evaluation)) {
      for (const question of questions) {
        for (const { others, brings, step } of explain(evaluation, actor, question)) {
          const people = brings === 'nothing' ? others : [...actor.parties, ...others];
          const kept = evaluation.world.each('party');
          const alone = new BruteForce([
            ...factsOf(step),
            ...kept,
            ...evaluation.world.each('material'),
            ...evaluation.world.each('sealedmem'),
            ...evaluation.world.each('destroyed'),
            ...evaluation.world.each('sole'),
          ]);
          assert.ok(
            alone.truth(people).plain.has(goals[question]),
            `round ${round}, ${actor.id}, ${question}`,
          );
        }
      }
    }
  }
});

test('every verdict of "not known" has a step that would settle it', () => {
  const random = seeded('custody doubts');
  const steps = new Set<string>();
  for (let round = 0; round < rounds(60); round++) {
    const { at, facts } = randomFacts(random);
    const kept = {
      fact: 'ever',
      material: random.pick(['m', 'seal', 'object-key']),
      party: 'former',
    } as const;
    const evaluation = evaluateFacts(
      { at, facts: [...facts, ...withBasis(recorded('store'), kept)] },
      subject,
    );
    const verdicts = verdictsOf(evaluation);
    for (const actor of actorsOf(evaluation))
      if (questions.some((question) => verdicts(actor, question).now.answer === 'not known'))
        steps.add(doubtOf(evaluation, actor.parties)?.settle ?? assert.fail(`round ${round}: ${actor.id}`));
  }
  assert.equal(steps.size, 4);
});
