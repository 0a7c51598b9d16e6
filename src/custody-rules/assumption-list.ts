/** Merges the assumptions of a report's subjects into one list, for the terminal and the console. */

/**
 * Lists each assumption once. If it concerns only some of the subjects, their names precede it. `joinNames`
 * abbreviates a long list of names.
 */
export function labeledAssumptions(
  subjects: readonly (readonly [name: string, assumptions: readonly string[]])[],
  joinNames: (names: readonly string[]) => string,
): readonly string[] {
  const concerned = Map.groupBy(
    subjects.flatMap(([name, assumptions]) => assumptions.map((text) => ({ name, text }))),
    ({ text }) => text,
  );
  return Array.from(concerned, ([text, all]) =>
    all.length === subjects.length ? text : `${joinNames(all.map(({ name }) => name))}: ${text}`,
  );
}
