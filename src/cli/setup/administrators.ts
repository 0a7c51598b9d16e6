/** Parses `--administrators` of `lockholm init`: the groups and users whom the first role trusts. */
import { listOf } from '@lockholm/base/text/comma-list';

const KINDS = ['group', 'user'] as const;

export interface AdministratorEntry {
  readonly kind: (typeof KINDS)[number];
  readonly name: string;
}

const prefixOf = (entry: string) => KINDS.find((kind) => entry.startsWith(`${kind}:`));

/**
 * Parses the list. Without the prefix `group:` or `user:`, an entry with an @ is a user.
 * @throws Error if a name is empty, or if a comma may be part of a name. Splitting such a name would make
 * the members of two other groups administrators.
 */
export function parseAdministrators(text: string | undefined): readonly AdministratorEntry[] {
  return listOf(text).map((entry, index, entries) => {
    const previous = entries[index - 1];
    if (previous !== undefined && mayContinue(previous, entry))
      throw new Error(
        `${entry} may be part of the name before it. Put a name that contains a comma in double quotes, as in ` +
          `--administrators '"group:CN=admins,OU=Groups"'. For a separate entry, add the prefix group: or user:.`,
      );
    const prefix = prefixOf(entry);
    const name = prefix === undefined ? entry : entry.slice(`${prefix}:`.length).trim();
    if (name === '') throw new Error(`The entry ${entry} has no name.`);
    return { kind: prefix ?? (entry.includes('@') ? 'user' : 'group'), name };
  });
}

/** Whether `entry` looks like the rest of `previous`, as in `CN=a,OU=b` or `group:Sales, Europe`. */
function mayContinue(previous: string, entry: string): boolean {
  const hasQuotedComma = previous.includes(',') || entry.includes(',');
  if (hasQuotedComma || prefixOf(entry) !== undefined) return false;
  return entry.includes('=') || (prefixOf(previous) !== undefined && !entry.includes('@'));
}
