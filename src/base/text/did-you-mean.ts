/** Suggests corrections for mistyped names. */

/** Returns a hint such as ` (did you mean "listen"?)`, or an empty string if no known name is similar. */
export function didYouMean(name: string, known: readonly string[]): string {
  const [best] = nearest(name, known);
  return best === undefined ? '' : ` (did you mean "${best}"?)`;
}

/**
 * The most pairs of characters that one search compares. It is limited because tenants choose the names on
 * both sides.
 */
const MAX_STEPS = 500_000;

/**
 * Returns up to `max` known names that are similar to `name`, closest first. The end of a long list is
 * skipped.
 */
export function nearest(name: string, known: readonly string[], max = 1): readonly string[] {
  const allowed = Math.max(2, Math.floor(name.length / 4));
  let steps = 0;
  return known
    .filter((other) => {
      if (Math.abs(other.length - name.length) > allowed) return false;
      steps += name.length * other.length;
      return steps <= MAX_STEPS;
    })
    .map((other) => ({ other, distance: editDistance(name, other) }))
    .filter(({ distance }) => distance <= allowed)
    .sort((a, b) => a.distance - b.distance)
    .slice(0, max)
    .map(({ other }) => other);
}

/** Returns the Levenshtein distance between two strings. */
function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const substituted = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(substituted, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
