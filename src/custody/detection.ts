/** Finds who would notice the least noticeable way of a coalition. Detection is never part of a verdict. */
import type { NoticedBy } from './answers.ts';
import { type Coalition, coversAny } from './evaluate/coalition.ts';
import { TENANT } from './facts.ts';
import { goal, type Judged, type Question } from './judge.ts';
import { type Clause, ruleNumbers } from './rules/clause.ts';

/**
 * The rules whose actions are logged: export, use by credential and use by approval. The others read memory or disk.
 */
const loggedRules = new Set<number>([
  ruleNumbers.wrappingRevealsMaterial,
  ruleNumbers.credentialAllowsUse,
  ruleNumbers.approvalAllowsUse,
  ruleNumbers.orderDisclosedContent,
]);

export type DetectionOf = (coalition: Coalition, question: Question) => NoticedBy;

/**
 * Returns a function that reports who would notice. It re-solves the clauses without all logged actions, and without
 * only those whose log the operator cannot alter, and checks whether the coalition still succeeds.
 */
export function createDetection(judged: Judged, clauses: readonly Clause[]): DetectionOf {
  const unlogged = clauses.filter(({ rule }) => !loggedRules.has(rule));
  const free = independentProcesses(judged);
  const inOperatorsLog = clauses.filter(
    (clause) => !loggedRules.has(clause.rule) || !isLoggedIndependently(clause, free),
  );
  const [byNobody, byOperator] = [judged.solve(unlogged), judged.solve(inOperatorsLog)];
  return (coalition, question) => {
    const can = (ways: typeof byNobody) => coversAny(coalition, ways.get(goal(question)) ?? []);
    if (can(byNobody)) return 'nobody';
    return can(byOperator) ? "the operator's log only" : 'the tenant independently';
  };
}

/** Returns the processes on hosts where only your own parties are root or provider, so that nobody else can alter their logs. */
function independentProcesses({ world, parties }: Judged): ReadonlySet<string> {
  const others = [...world.each('root'), ...world.each('provider')]
    .filter(({ party }) => parties.owner(party) !== TENANT && !parties.isSupposed(party))
    .map(({ host }) => host);
  return new Set(
    world.each('proc').flatMap(({ process, host }) => (others.includes(host ?? '') ? [] : [process])),
  );
}

const isLoggedIndependently = ({ facts }: Clause, free: ReadonlySet<string>): boolean =>
  facts.some((fact) => fact.fact === 'accepts' && free.has(fact.process));
