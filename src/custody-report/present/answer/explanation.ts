/** Puts all access paths of one custody answer into words. */

import type { Step } from '@lockholm/base/aws/shapes/lockholm';
import type { Path } from '@lockholm/custody-rules/explain';
import { isSafe } from '@lockholm/custody-rules/levels';
import type { Question } from '@lockholm/custody-rules/questions';
import type { EvaluatedPaths } from '../../evaluate/results.ts';
import { caveatsOf, keyHostCaveats } from '../notes/caveats.ts';
import { unsavedSecretsNotes } from '../notes/notes.ts';
import { pathSteps } from '../words/proof-steps.ts';

export interface Explanation {
  readonly subject: string;
  readonly actor: string;
  readonly question: Question;
  /** The result as it appears in the JSON report. */
  readonly cell: string;
  /** The result in plain words. Each of its caveats follows on a line of its own. */
  readonly answer: string;
  readonly inFull: readonly string[];
  readonly paths: readonly ExplainedPath[];
  /** The paths after the next start, if replacing the software would change them. */
  readonly fromNextStart?: readonly ExplainedPath[];
}

export interface ExplainedPath {
  readonly others: readonly string[];
  readonly steps: readonly Step[];
}

/** Describes the paths. `actor` is the name that the question used. */
export function explanationOf(evaluated: EvaluatedPaths, actor: string): Explanation {
  const { found, circumstances, custodians, cell, fromNextStart } = evaluated;
  const { answer, how, level, limit } = evaluated.rating;
  const describePath = ({ others, step }: Path): ExplainedPath => ({
    // The path of a government that must serve an order on the owner (the tenant) names no helper.
    others: level === 'only-through' && others.length === 0 ? ['tenant'] : others,
    steps: pathSteps(step, circumstances.paths),
  });
  // The paths behind a "No" or a "Not known" are those of other parties.
  const hasPaths = level !== 'no' && level !== 'not-known';
  return {
    subject: found.name,
    actor,
    question: evaluated.question,
    cell: cell.text,
    answer: [
      `${answer}: ${how}.`,
      ...keyHostCaveats(evaluated.isThroughKeyHost),
      ...caveatsOf(level, found, circumstances, custodians),
      ...(isSafe(level) ? unsavedSecretsNotes(circumstances) : []),
      ...(limit ? [limit] : []),
    ].join('\n'),
    inFull: cell.inFull,
    paths: hasPaths ? evaluated.paths.map(describePath) : [],
    ...(fromNextStart && hasPaths && { fromNextStart: fromNextStart.map(describePath) }),
  };
}
