/** The answer to the question whether one actor can read a subject. */

import type { AccessPath } from '../collect/access-path.ts';
import type { Ability } from '../report/read-access.ts';

export interface Answer {
  /** The actor's id in the report. */
  readonly actor: string;
  /** The parties that the question names. */
  readonly parties: readonly string[];
  readonly ability: Ability;
  readonly answer: string;
  readonly because: string;
  /** The calls by which the actor would read it, if its own credentials are enough. */
  readonly path?: AccessPath;
  readonly noticed: string;
  /** advice.ts replaces this if it finds a remedy. */
  readonly stops: string;
  /** The assumptions behind the answer. */
  readonly notes: readonly string[];
}
