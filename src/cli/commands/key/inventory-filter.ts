import type { InventoryEntry } from '@lockholm/base/aws/shapes/lockholm';
import { DAY_MS } from '@lockholm/base/clock';

type Match = 'yes' | 'no' | 'unknown';

/**
 * Returns whether a key passes all filters of `lockholm key list`, which are numbers of days before `now`.
 */
export function matchKey(
  key: InventoryEntry,
  { unused, unrotated }: { readonly unused?: number; readonly unrotated?: number },
  now: number,
): Match {
  const matches = [
    unused !== undefined && matchUnused(key, now - unused * DAY_MS),
    unrotated !== undefined && matchUnrotated(key, now - unrotated * DAY_MS),
  ];
  if (matches.includes('no')) return 'no';
  return matches.includes('unknown') ? 'unknown' : 'yes';
}

/** A key is unused only if the audit log covers the whole period. */
function matchUnused({ LastUse }: InventoryEntry, since: number): Match {
  if (LastUse === undefined) return 'unknown';
  if (LastUse.UnusedSince <= since) return 'yes';
  return LastUse.Status === 'unknown' ? 'unknown' : 'no';
}

function matchUnrotated({ LastRotation, Details }: InventoryEntry, since: number): Match {
  const date = LastRotation && (LastRotation.Date ?? Details?.CreationDate);
  if (date === undefined) return 'unknown';
  return date <= since ? 'yes' : 'no';
}
