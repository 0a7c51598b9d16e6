/**
 * Determines whether a principal could perform an action, without a concrete request. Conditions on the caller are
 * evaluated. Conditions that depend on the request stay open, and are reported.
 */

import { BudgetExceeded, StepBudget } from '../../../core/step-budget.ts';
import type { Caller } from './caller.ts';
import { type CompiledPolicy, compilePolicy, matchStatement } from './compile.ts';
import { decide, type Policies, type Subject } from './decide.ts';
import type { Condition, PolicyDocument, Statement } from './document.ts';
import { conditionText } from './explain.ts';
import { lowerCase } from './pattern.ts';

export interface Question {
  readonly caller: Caller;
  /** Such as `kms:Decrypt`. */
  readonly action: string;
  readonly resource: string;
  readonly subject: Subject;
}

export interface ApplyingDocuments {
  /** Undefined for the root of an account. */
  readonly identity?: readonly PolicyDocument[] | undefined;
  readonly resource: PolicyDocument;
  readonly boundary?: readonly PolicyDocument[] | undefined;
  readonly grant?: Policies['grant'];
}

type Access = { readonly conditions: readonly string[] } | undefined;

/**
 * Returns the conditions that access depends on (none if it is unconditional), or undefined if it is impossible. If the
 * budget runs out, access counts as possible, so that a complex policy cannot hide a reader from a report.
 */
export function possibleAccess(
  question: Question,
  documents: ApplyingDocuments,
  budget = new StepBudget(),
): Access {
  try {
    return evaluate(question, documents, budget);
  } catch (error) {
    if (!(error instanceof BudgetExceeded)) throw error;
    return { conditions: ['if policies that are too complex to analyse allow it'] };
  }
}

function evaluate(question: Question, documents: ApplyingDocuments, budget: StepBudget): Access {
  const { caller, action, resource, subject } = question;
  const known = new Map(Object.entries(caller.keys).map(([key, value]) => [key, [value]]));
  const { account } = caller.principal;
  if (account !== undefined) known.set('kms:calleraccount', [account]);
  const request = {
    principal: caller.principal,
    action: lowerCase(action),
    resource,
    context: known,
    budget,
  };
  const isOpen = ({ key }: Condition): boolean => !known.has(lowerCase(key));
  const outcome = (fulfilled: 'Allow' | 'Deny') =>
    decide(request, subject, policiesIf(documents, fulfilled, isOpen, [...known.keys()])).outcome;
  // In the best case, the open conditions hold in every Allow and in no Deny. The worst case is the reverse.
  if (outcome('Allow') !== 'allowed') return undefined;
  if (outcome('Deny') === 'allowed') return { conditions: [] };
  const all = [...(documents.identity ?? []), documents.resource, ...(documents.boundary ?? [])];
  const remaining = all.flatMap(({ statements, variables }) =>
    statements.flatMap((statement) => {
      const open = statement.conditions.filter(isOpen);
      const { allow, deny } = compilePolicy({ variables, statements: [without(statement, isOpen)] }, '');
      const counts = [...allow, ...deny].some((each) => matchStatement(each, request, false) !== undefined);
      return open.length > 0 && counts ? [textOf(statement.effect, open)] : [];
    }),
  );
  return { conditions: [...new Set(remaining)] };
}

type IsOpen = (condition: Condition) => boolean;

const without = (statement: Statement, isOpen: IsOpen): Statement => ({
  ...statement,
  conditions: statement.conditions.filter((condition) => !isOpen(condition)),
});

/** Reports ask about one document for many principals, actions and resources. */
const variants = new WeakMap<PolicyDocument, Map<string, CompiledPolicy>>();

/** Compiles the policies as if open conditions held only in statements whose effect is `fulfilled`. */
function policiesIf(
  { identity, resource, boundary, grant }: ApplyingDocuments,
  fulfilled: Statement['effect'],
  isOpen: IsOpen,
  knownKeys: readonly string[],
): Policies {
  const variant = [fulfilled, ...knownKeys].join();
  const compileVariant = ({ statements, variables }: PolicyDocument): CompiledPolicy => {
    const counted = statements.filter(
      ({ effect, conditions }) => effect === fulfilled || !conditions.some(isOpen),
    );
    return compilePolicy({ variables, statements: counted.map((each) => without(each, isOpen)) }, '');
  };
  const compile = (document: PolicyDocument): CompiledPolicy =>
    variants
      .getOrInsertComputed(document, () => new Map())
      .getOrInsertComputed(variant, () => compileVariant(document));
  return {
    identity: identity?.map(compile),
    resource: compile(resource),
    boundary: boundary?.map(compile),
    grant,
  };
}

const textOf = (effect: Statement['effect'], conditions: readonly Condition[]): string =>
  `${effect === 'Allow' ? 'if' : 'unless'} ${conditions.map(conditionText).join(' and ')}`;
