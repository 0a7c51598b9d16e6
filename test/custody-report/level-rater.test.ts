/** The levels and sentences of answers, on random facts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withoutAdvice } from '../../src/custody-report/evaluate/advise/next-step.ts';
import { groupOfParty } from '../../src/custody-report/evaluate/model/groups.ts';
import { breachesOf, parseCondition } from '../../src/custody-report/evaluate/rate/fail-if.ts';
import { LevelRater, type Standing } from '../../src/custody-report/evaluate/rate/level-rater.ts';
import { mainParties } from '../../src/custody-report/evaluate/rate/main-parties.ts';
import { outcomeOf } from '../../src/custody-report/evaluate/rate/outcome.ts';
import { describeNextStep } from '../../src/custody-report/present/answer/next-step.ts';
import { noticeOf, pathSentence } from '../../src/custody-report/present/answer/sentences.ts';
import { actorsOf, governmentUnder } from '../../src/custody-rules/actors.ts';
import type { Fact, Facts } from '../../src/custody-rules/facts.ts';
import {
  answerParagraphs,
  compareLevels,
  failsLimit,
  isSafe,
  type Level,
  levels,
  parseLevel,
} from '../../src/custody-rules/levels.ts';
import { questions } from '../../src/custody-rules/questions.ts';
import { UNKNOWN_PARTY } from '../../src/custody-rules/rules/unknown.ts';
import { verdictsOf } from '../../src/custody-rules/table.ts';
import { NOW } from '../custody-rules/arrangement.ts';
import { positiveFact, randomFacts } from '../custody-rules/random-facts.ts';
import { type Random, rounds, seeded } from '../support/random.ts';

const basis = { basis: 'assumed', because: 'a test' } as const;
const adding = ({ at, facts }: Facts, more: readonly object[]): Facts => ({
  at,
  facts: [...facts, ...more.map((fact) => ({ ...fact, basis }) as Fact)],
});

function* ladders(
  random: Random,
): Generator<{ readonly levelRater: LevelRater; readonly inUse: LevelRater }> {
  for (let round = 0; round < rounds(60); round++) {
    const jurisdictions = [...'abcde'].flatMap((party) =>
      random.below(4) === 0
        ? []
        : { fact: 'jurisdiction', party, jurisdiction: random.pick(['US', 'DE', 'EU']) },
    );
    const facts = adding(randomFacts(random), jurisdictions);
    const factsInUse = adding(facts, [positiveFact(random), positiveFact(random)]);
    const subject = { key: 'k' };
    yield {
      levelRater: new LevelRater({ facts, factsInUse }, subject),
      inUse: new LevelRater({ facts: factsInUse }, subject),
    };
  }
}

const everybodyIn = ({ evaluation }: LevelRater) => [...mainParties(evaluation), ...actorsOf(evaluation)];

/** Returns the best level that the verdicts of these parties allow, without the code of the level rater. */
function bestLevel({ evaluation }: LevelRater, parties: readonly string[]): Level {
  const verdicts = verdictsOf(evaluation);
  const all = questions.flatMap((question) => {
    const { now, fromNextStart = now } = verdicts(
      { id: '', kind: '', parties, isOperators: false },
      question,
    );
    return [now, fromNextStart].map((verdict) => ({ question, ...verdict }));
  });
  const ways = all.flatMap((verdict) => ('ways' in verdict ? verdict.ways : []));
  if (all.some(({ question, answer }) => question === 'M' && answer === 'alone')) return 'permanently';
  if (all.some(({ answer }) => answer === 'alone')) return 'until-revoked';
  if (all.some(({ answer }) => answer === 'not known')) return 'not-known';
  if (ways.some(({ needs }) => needs.some(({ letter }) => letter === '?'))) return 'not-known';
  return ways.some(({ brings }) => brings !== 'nothing') ? 'only-through' : 'no';
}

test('a level is never better than its verdicts, and a No stays No if you are ordered or the key is reconnected', () => {
  const seen = new Set<string>();
  for (const { levelRater, inUse } of ladders(seeded('custody ladder')))
    for (const actor of everybodyIn(levelRater)) {
      const { level, through } = levelRater.place(actor);
      const isYours = (party: string) =>
        actor.kind === 'authority' && levelRater.evaluation.parties.owner(party) === 'tenant';
      const own = actor.parties.filter((party) => !isYours(party));
      assert.ok(compareLevels(level, bestLevel(levelRater, own)) <= 0, `${actor.id}: ${level}`);
      if (level === 'no') assert.equal(bestLevel(levelRater, actor.parties), 'no', actor.id);
      if (level === 'no' && actor.parties.join() === actor.id)
        assert.equal(bestLevel(inUse, actor.parties), 'no');
      seen.add(level).add(through ?? level);
    }
  assert.deepEqual(seen, new Set([...levels, 'order', 'reconnect']));
});

test('the main parties hide nobody who can read, and every answer is well formed', () => {
  for (const { levelRater } of ladders(seeded('custody ladder'))) {
    const { evaluation } = levelRater;
    const main = mainParties(evaluation).filter(({ kind }) => kind !== 'authority');
    for (const party of evaluation.everybody) {
      if (party === UNKNOWN_PARTY || groupOfParty(evaluation, party) === 'yours') continue;
      const group = main.find(({ parties }) => parties.includes(party)) ?? assert.fail(party);
      if (!isSafe(bestLevel(levelRater, [party]))) assert.ok(!isSafe(levelRater.place(group).level), party);
    }
    for (const actor of everybodyIn(levelRater)) {
      const { answer, because, noticed, next } = answerOf(levelRater.place(actor));
      const text = answerParagraphs([answer, because, noticed], next, undefined).join(' ');
      assert.doesNotMatch(text, /undefined| {2}| [.,]/);
    }
  }
});

test('a level is parsed from its name or its words, and Not known fails every check', () => {
  assert.deepEqual(
    ['Yes, until revoked', 'until-revoked', 'Yes, permanently', 'Only through you', 'yes', ''].map(
      parseLevel,
    ),
    ['until-revoked', 'until-revoked', 'permanently', 'only-through', undefined, undefined],
  );
  assert.deepEqual(
    levels.filter((level) => failsLimit(level, 'permanently')),
    ['permanently', 'not-known'],
  );
});

/** A key that the party can use through the server. */
const usableBy = (party: string, from: string) => ({
  name: party,
  group: party,
  evaluated: { key: 'k' },
  ...adding({ at: NOW, facts: [] }, [
    { fact: 'party', party, kind: 'other-account', owner: party },
    { fact: 'material', key: 'k', material: 'm' },
    { fact: 'came', material: 'm', from },
    { fact: 'extractable', process: 'api-process', material: 'm', answer: 'no' },
    { fact: 'proc', process: 'api-process', role: 'api-process', state: 'run' },
    { fact: 'reachable', process: 'api-process' },
    { fact: 'accepts', process: 'api-process', credential: 'c', key: 'k', for: 'use' },
    { fact: 'holder', party, secret: 'c' },
  ]),
});
const breaches = (condition: string, ...subjects: readonly object[]) =>
  breachesOf({ subjects, validAt: { time: NOW } } as never, [parseCondition(condition)]).map(
    ({ subject }) => subject,
  );

test('a check fails for a party that can use a key and may have it too', () => {
  assert.deepEqual(breaches('partner permanently', usableBy('partner', 'inside')), []);
  assert.deepEqual(breaches('partner permanently', usableBy('partner', 'outside')), ['partner']);
});

test('a check counts what any account can do for an account that a subject does not name', () => {
  const subjects = ['partner', 'any account', 'rival'].map((party) => usableBy(party, 'inside'));
  assert.deepEqual(breaches('partner until-revoked', ...subjects), ['partner', 'any account']);
});

test('a government that can order you only because your jurisdiction is undeclared leads to declaring it', () => {
  const yours = [
    { fact: 'party', party: 'you', kind: 'tenant', owner: 'tenant' },
    { fact: 'root', party: 'you', host: "operator's host" },
    { fact: 'tls', process: 'api-process' },
  ];
  const { at, facts } = usableBy('you', 'inside');
  const next = (...more: readonly object[]) => {
    const rest = { at, facts: facts.filter(({ fact }) => fact !== 'party') };
    const levelRater = new LevelRater({ facts: adding(rest, [...yours, ...more]) }, { key: 'k' });
    const standing = levelRater.place(governmentUnder(levelRater.evaluation, 'US'));
    assert.equal(standing.through, 'order');
    return answerOf(standing).next;
  };
  assert.match(next(), /^Your own jurisdiction is not declared/);
  assert.match(
    next({ fact: 'jurisdiction', party: 'you', jurisdiction: 'US' }),
    /^The report has found no change that would improve this/,
  );
});

/** Returns the sentences of an answer for which no change is advised. */
function answerOf(standing: Standing) {
  const outcome = outcomeOf(standing, standing.actor);
  return {
    ...outcome.rating,
    because: pathSentence(outcome, []),
    ...noticeOf(outcome, []),
    ...describeNextStep(withoutAdvice(standing) ?? { kind: 'no-advice', reason: 'no-change-helps' }),
  };
}
