import { printable, unpadded } from '@lockholm/base/text/printable';
import type { ProblemGroup } from '@lockholm/migration/copier/problems';

const SHOWN_SUBJECTS = 5;

/** Formats the problems of a migration or a retrieval. Subjects come from the source, and are escaped. */
export const problemLines = (groups: readonly ProblemGroup[]): readonly string[] =>
  groups.flatMap(({ advice, count, subjects, isIncomplete }) => [
    '',
    `${isIncomplete ? 'Incomplete' : 'Note'}: ${printable(advice)}`,
    ...subjects.slice(0, SHOWN_SUBJECTS).map((subject) => `  ${unpadded(subject)}`),
    ...(count > SHOWN_SUBJECTS ? [`  and ${count - SHOWN_SUBJECTS} more; --json lists more of them`] : []),
  ]);
