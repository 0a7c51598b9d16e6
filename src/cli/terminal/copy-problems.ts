import { printable, unpadded } from '@lockholm/base/text/printable';
import type { ProblemGroup } from '@lockholm/migration/copier/problems';

const SHOWN_SUBJECTS = 5;

/** Formats the problems of a migration or a retrieval. Subjects come from the source, and are escaped. */
export const problemLines = (groups: readonly ProblemGroup[]): readonly string[] =>
  groups.flatMap(({ advice, count, subjects, isIncomplete, namesAll }) => {
    const shown = namesAll ? subjects : subjects.slice(0, SHOWN_SUBJECTS);
    return [
      '',
      `${isIncomplete ? 'Incomplete' : 'Note'}: ${printable(advice)}`,
      ...shown.map((subject) => `  ${unpadded(subject)}`),
      ...(count > shown.length ? [`  and ${count - shown.length} more; --json lists more of them`] : []),
    ];
  });
