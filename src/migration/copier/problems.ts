/** Collects the problems of a migration or a retrieval, and groups them by cause for the final report. */
import type { Problem, Report } from './contract.ts';

export interface ProblemGroup extends Omit<Problem, 'subject'> {
  count: number;
  /**
   * The first MAX_SUBJECTS subjects, unless `namesAll` is set. The rest are only counted, because a bucket
   * can have millions of objects.
   */
  readonly subjects: string[];
}

const MAX_SUBJECTS = 1000;

/** The problems that were reported so far, grouped by cause. */
export class Problems {
  readonly #groups = new Map<string, ProblemGroup>();

  readonly report: Report = ({ subject, ...problem }) => {
    const group = this.#groups.getOrInsert(problem.cause, { ...problem, count: 0, subjects: [] });
    if (group.subjects.includes(subject)) return;
    group.count++;
    if (group.namesAll || group.subjects.length < MAX_SUBJECTS) group.subjects.push(subject);
  };

  /**
   * The groups. Those that leave the migration incomplete come last, where they stay visible in a terminal.
   */
  get groups(): readonly ProblemGroup[] {
    return [...this.#groups.values()].sort((a, b) => Number(a.isIncomplete) - Number(b.isIncomplete));
  }

  /** Whether a subject is among those that are kept for a cause which leaves the migration incomplete. */
  isIncompleteFor(subject: string): boolean {
    return this.groups.some(({ isIncomplete, subjects }) => isIncomplete && subjects.includes(subject));
  }

  get isIncomplete(): boolean {
    return this.groups.some(({ isIncomplete }) => isIncomplete);
  }
}
