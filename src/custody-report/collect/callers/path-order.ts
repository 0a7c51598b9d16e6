/** Compares the paths by which a caller can access a resource, so that a search keeps the best one. */

import type { AccessStep } from './access-path.ts';

export type Path = readonly AccessStep[];
export const isCertain = (path: Path): boolean => path.every((step) => step.isCertain);

/**
 * A certain path is better than a merely possible path. Among equally certain paths, the shorter is better.
 */
export const isBetter = (path: Path, than: Path | undefined): boolean =>
  than === undefined || (isCertain(path) === isCertain(than) ? path.length < than.length : isCertain(path));

/** Whether an extension of `path` could be the first path to a node, or the first certain one. */
export const mayImprove = (path: Path, known: Path | undefined): boolean =>
  known === undefined || (!isCertain(known) && isCertain(path));

/**
 * Orders paths for `whoCan`: 0 if certain, 1 if it changes permissions, 2 if it has a condition, 3 if it
 * needs credentials that were obtained in the past, and 4 if it lacks a permission. A way that is open now
 * must not hide behind the last two.
 */
export function rankOf(path: Path): number {
  const uncertain = path.filter((step) => !step.isCertain);
  if (uncertain.some(({ lacksKeys }) => lacksKeys)) return 4;
  if (uncertain.some(usesKeptCredentials)) return 3;
  if (uncertain.some(({ conditions }) => conditions.length > 0)) return 2;
  return uncertain.length > 0 ? 1 : 0;
}

const usesKeptCredentials = ({ permits }: AccessStep): boolean =>
  permits.some(({ kind }) => kind === 'session' || kind === 'access key');

export const outranks = (path: Path, known: Path | undefined): boolean =>
  known === undefined || rankOf(path) < rankOf(known);
