/**
 * Determines who would notice if a coalition (a group of parties acting together) accessed a key or its data:
 * no one, only the operator's audit log, or the tenant. If the coalition has several means of access, the
 * least detectable one counts. The result never changes whether the coalition has access.
 */
import type { NoticedBy } from './answers.ts';
import { type Clause, ruleNumbers } from './clause.ts';
import { type Coalition, coversAny } from './evaluate/coalition.ts';
import { type Evaluation, goal, type Solution } from './evaluate-facts.ts';
import { TENANT } from './facts.ts';
import { KEY_HOST_KEY } from './names.ts';
import type { Question } from './questions.ts';

/**
 * The rules whose actions are logged: export, use with a credential, and disclosure under a legal order.
 * The other rules read memory or disk.
 */
const loggedRules = new Set<number>([
  ruleNumbers.wrappingRevealsMaterial,
  ruleNumbers.credentialAllowsUse,
  ruleNumbers.orderDisclosedContent,
]);

/**
 * Whether the action behind a clause (one application of a custody rule) is logged. A key host does not log
 * the use of keys, so calls with its pre-shared key do not count.
 */
const isLogged = ({ rule, facts }: Clause): boolean =>
  loggedRules.has(rule) && !facts.some((fact) => fact.fact === 'accepts' && fact.credential === KEY_HOST_KEY);

/** Returns who would notice the access that the question asks about. */
export type DetectionOf = (coalition: Coalition, question: Question) => NoticedBy;

/**
 * Returns a function that reports who would notice an access. It solves the clauses twice more. The first run
 * omits all logged actions: a coalition that still succeeds goes unnoticed. The second omits only the actions
 * in logs that the operator cannot alter: a coalition that succeeds then appears only in the operator's log.
 */
export function createDetection(evaluation: Evaluation, { clauses, ways: all }: Solution): DetectionOf {
  const unlogged = clauses.filter((clause) => !isLogged(clause));
  const independent = independentProcesses(evaluation);
  const inOperatorsLog = clauses.filter(
    (clause) => !isLogged(clause) || !isLoggedIndependently(clause, independent),
  );
  const solve = (part: readonly Clause[]) => (part.length === clauses.length ? all : evaluation.solve(part));
  const byNobody = solve(unlogged);
  const byOperator = solve(inOperatorsLog);
  return (coalition, question) => {
    const can = (ways: typeof byNobody) => coversAny(coalition, ways.get(goal(question)) ?? []);
    if (can(byNobody)) return 'nobody';
    return can(byOperator) ? "the operator's log only" : 'the tenant independently';
  };
}

/**
 * Returns the processes whose logs only the tenant can alter, because no other party is root or provider of
 * their host.
 */
function independentProcesses({ world, parties }: Evaluation): ReadonlySet<string> {
  const others = [...world.each('root'), ...world.each('provider')]
    .filter(({ party }) => parties.owner(party) !== TENANT && !parties.isSupposed(party))
    .map(({ host }) => host);
  return new Set(
    world.each('proc').flatMap(({ process, host }) => (others.includes(host ?? '') ? [] : [process])),
  );
}

const isLoggedIndependently = ({ facts }: Clause, independent: ReadonlySet<string>): boolean =>
  facts.some((fact) => fact.fact === 'accepts' && independent.has(fact.process));
