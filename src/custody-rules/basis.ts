/**
 * Constructors for the basis of a fact. A fact is one statement about the system, such as "this user is root
 * on that host", and its basis is the reason to believe it. See facts.ts.
 */
import type { AssumptionCause, Basis, Fact, FactWithoutBasis } from './facts.ts';

/** Attaches the same basis to each fact. */
export const withBasis = (basis: Basis, ...facts: readonly FactWithoutBasis[]): readonly Fact[] =>
  facts.map((fact) => ({ ...fact, basis }) as Fact);

/**
 * The basis of a fact from the server's records: the audit log (`journal`), the recorded history of a key's
 * material (`lineage`), or the database (`store`). `entry` identifies the record.
 */
export const recorded = (place: 'journal' | 'lineage' | 'store', entry?: string): Basis => ({
  basis: 'recorded',
  in: place,
  ...(entry === undefined ? {} : { entry }),
});
/** The basis of a fact that the component `by` enforces on the host or cluster `on`. */
export const enforced = (by: string, on: string): Basis => ({ basis: 'enforced', by, on });
/** The basis of a fact that is assumed without evidence. */
export const assumed = (because: string, cause?: AssumptionCause): Basis => ({
  basis: 'assumed',
  because,
  ...(cause && { cause }),
});
export const isAssumed = (basis: Basis, cause: AssumptionCause): boolean =>
  basis.basis === 'assumed' && basis.cause === cause;
export const toIsoTime = (ms: number): string => new Date(ms).toISOString();
