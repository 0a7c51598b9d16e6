import { printable, unpadded } from '../../base/text/printable.ts';
import type { ProblemGroup } from '../../client-tools/copier/problems.ts';

const SHOWN_SUBJECTS = 5;

/** Formats the problems of a migration or a retrieval. Subjects come from the source, and are escaped. */
export const problemLines = (groups: readonly ProblemGroup[]): readonly string[] =>
  groups.flatMap(({ advice, count, subjects, commands, isIncomplete }) => [
    '',
    `${isIncomplete ? 'Incomplete' : 'Note'}: ${printable(advice)}`,
    ...subjects
      .slice(0, SHOWN_SUBJECTS)
      .flatMap((subject, i) => [`  ${unpadded(subject)}`, ...(commands ? [`    ${commands[i]}`] : [])]),
    ...(count > SHOWN_SUBJECTS ? [`  and ${count - SHOWN_SUBJECTS} more; --json lists more of them`] : []),
  ]);
