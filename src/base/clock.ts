/** The clock interface, and strict parsing of dates. */

/** A source of the time, in milliseconds since the Unix epoch. Tests substitute their own. */
export interface Clock {
  now(): number;
}

export const systemClock: Clock = { now: () => Date.now() };

export const DAY_MS = 86_400_000;

const ISO_DATE = /^(\d{4}-\d\d-\d\d)(?:(T\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)?)?$/;
/** The upper limit for dates. Clients cannot parse later dates. */
const YEAR_10000 = Date.UTC(10_000, 0);

/**
 * Parses an ISO 8601 date into milliseconds since the epoch, or returns undefined. Without a zone it is in
 * UTC. `Date.parse` alone would accept `1` and 31 February, and would use the server's time zone.
 */
export function parseIsoDate(text: string): number | undefined {
  const [, day, time = 'T00:00', zone = 'Z'] = ISO_DATE.exec(text) ?? [];
  if (day === undefined) return undefined;
  const parsed = Date.parse(day + time + zone);
  return parsed < YEAR_10000 && new Date(day).toISOString().startsWith(day) ? parsed : undefined;
}
