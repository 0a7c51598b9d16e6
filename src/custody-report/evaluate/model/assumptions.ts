/** The worst-case assumptions that a custody report lists, because a declaration is missing. */

export interface Assumption {
  /** The topic, such as `who is root on the machine`. */
  readonly about: string;
  readonly assumed: string;
  /** The names of the people, companies, machines or secrets concerned. */
  readonly names: readonly string[];
  /** The command that declares it for one of the names. Words in capitals are placeholders. */
  readonly declare: string;
}

export const ABOUT_JURISDICTIONS = 'who is under which jurisdiction';

export const ABOUT_HOSTING = 'who rents the machine out';

/** Whether a report had to assume the hosting provider of `host`, because none is declared. */
export const isHostingAssumed = (all: readonly Assumption[], host: string): boolean =>
  all.some(({ about, names }) => about === ABOUT_HOSTING && names.includes(host));

/** Merges the assumptions of several subjects or pages, so that each topic occurs once. */
export function mergedAssumptions(all: readonly Assumption[]): readonly Assumption[] {
  const merged = new Map<string, Assumption>();
  for (const { about, assumed, names, declare } of all) {
    const known = merged.get(about);
    const together = [...new Set([...(known?.names ?? []), ...names])];
    merged.set(about, { about, assumed, names: together, declare: known?.declare ?? declare });
  }
  return [...merged.values()];
}
