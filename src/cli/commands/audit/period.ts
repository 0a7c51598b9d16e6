/** Parses the options that select a period of time: `--since`, `--until` and `--day`. */
import { DAY_MS, parseIsoDate } from '@lockholm/base/clock';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';

export interface PeriodOptions {
  readonly since?: string;
  readonly until?: string;
  /** A day in UTC, instead of `since` and `until`. */
  readonly day?: string;
}

/** The first and the last millisecond of a period, each if it has one. */
export interface Period {
  readonly since: number | undefined;
  readonly until: number | undefined;
}

/** The forms that `parseTime` accepts, for help texts and errors. */
export const TIME_FORMS =
  'a date such as 2026-11-24 or a time such as 2026-11-24T12:00:00, in UTC unless it has an offset, or an age such as 30s, 15m, 2h or 7d';

const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: DAY_MS };
const AGE = /^([0-9]{1,9})([smhd])$/;

/** Returns the start of a date in UTC, or undefined if the text is not a date without a time. */
const startOfDay = (text: string): number | undefined =>
  text.includes('T') ? undefined : parseIsoDate(text);

/** Parses one of the `TIME_FORMS` to milliseconds since the epoch. Throws Failure for any other text. */
export function parseTime(option: string, text: string | undefined, now: number): number | undefined {
  if (text === undefined) return undefined;
  const [, count, unit = ''] = AGE.exec(text) ?? [];
  const time =
    count === undefined ? parseIsoDate(text) : Math.max(0, now - Number(count) * (UNIT_MS[unit] ?? 0));
  if (time !== undefined) return time;
  throw new Failure(`${option} takes ${TIME_FORMS}. Not ${text}.`, EXIT_USAGE);
}

/** Returns the period that the options select. A date in `--until` includes that day. Throws Failure. */
export function periodOf({ since, until, day }: PeriodOptions, now: number): Period {
  if (day !== undefined) {
    if (since !== undefined || until !== undefined)
      throw new Failure('--day cannot be combined with --since or --until.', EXIT_USAGE);
    return periodOfDay(day, now);
  }
  const lastDay = startOfDay(until ?? '');
  const period = {
    since: parseTime('--since', since, now),
    until: lastDay === undefined ? parseTime('--until', until, now) : lastDay + DAY_MS - 1,
  };
  if ((period.since ?? -Infinity) <= (period.until ?? Infinity)) return period;
  throw new Failure(`--since ${since} is later than --until ${until}.`, EXIT_USAGE);
}

function periodOfDay(day: string, now: number): Period {
  const today = now - (now % DAY_MS);
  const days = new Map(Object.entries({ today, yesterday: today - DAY_MS }));
  const start = days.get(day) ?? startOfDay(day);
  if (start === undefined)
    throw new Failure(`--day takes today, yesterday or a date such as 2026-11-24, not ${day}.`, EXIT_USAGE);
  return { since: start, until: start + DAY_MS - 1 };
}

/** Returns a phrase such as `from 2026-11-24T00:00:00.000Z until now`, for a search that found nothing. */
export function describePeriod({ since, until }: Period): string {
  const from = since === undefined ? 'the start of the log' : new Date(since).toISOString();
  return `from ${from} until ${until === undefined ? 'now' : new Date(until).toISOString()}`;
}
