/** Returns a count followed by the matching form of a phrase, such as `1 entry` or `2 entries`. */
export const counted = (count: number, singular: string, plural: string): string =>
  `${count} ${count === 1 ? singular : plural}`;

/** Returns a number of log entries in words, such as `1 entry`. */
export const countedEntries = (count: number): string => counted(count, 'entry', 'entries');
