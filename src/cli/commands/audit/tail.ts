/**
 * `lockholm audit tail`: prints and follows the audit log. The operator reads it from the data folder, and a
 * tenant reads one account's log through the API.
 */

import { once } from 'node:events';
import { fdatasyncSync, fstatSync } from 'node:fs';
import { parseEvent } from '@lockholm/audit-verifier/log/entry';
import type { LogEvent } from '@lockholm/base/aws/shapes/lockholm';
import { printableJson } from '@lockholm/base/text/printable';
import { toCloudTrail } from '@lockholm/platform/audit/cloudtrail';
import { type JournalEntry, JournalError } from '@lockholm/platform/audit/contract';
import { isRowsChanged } from '@lockholm/platform/audit/fresh-rows/entries';
import { type Command, Option } from 'commander';
import { addProfileOptions } from '../../client/api-profile.ts';
import { actsAsTenant } from '../../client/custody-connection.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { printNotice } from '../../terminal/output.ts';
import { warnIfSeveralPeople } from './callers.ts';
import { readFromCursor } from './cursor.ts';
import { type Filter, type FilterOptions, makeFilter } from './filter.ts';
import { eventLine } from './line.ts';
import { describePeriod, periodOf, TIME_FORMS } from './period.ts';
import { TenantLog } from './tenant-log.ts';

export interface Output {
  /** Returns false if the caller should wait for `drain`. */
  write(text: string, written?: (error?: Error | null) => void): boolean;
  readonly fd?: number;
  once(event: 'drain', listener: () => void): unknown;
}

const LIMIT = 20;

const defineCommand = (audit: Command) =>
  addServerOptions(
    addProfileOptions(
      audit
        .command('tail')
        .description(`Show the last ${LIMIT} events, or all events since a given time`)
        .option('-f, --follow', 'keep printing new events until interrupted')
        .option('-n, --limit <count>', 'show at most this many of the most recent events')
        .option('--since <time>', `the start of the period: ${TIME_FORMS}`)
        .option(
          '--until <time>',
          'the end of the period, in the same form as --since; a date includes that day',
        )
        .option('--day <day>', 'show only this day: today, yesterday or a date such as 2026-11-24, in UTC')
        .option('--account <account>', 'show only the events of this account')
        .option(
          '--key <id>',
          'show only the events for this key: its ID, its ARN, or a current or former alias',
        )
        .option('--who <name>', 'show only the calls of this SSO user, user/NAME, role/NAME or account ID')
        .option('--event <name>', 'show only events with this name, such as Decrypt')
        .option(
          '--operator-credential <id>',
          'show only calls made with this operator-created access key, or with credentials derived from it',
        )
        .addOption(
          new Option(
            '--cursor <file>',
            'show all events after the position saved in this file, then update the file',
          ).conflicts(['limit', 'since', 'until', 'day', 'key']),
        ),
    ),
  );

export type TailOptions = OptionsOf<typeof defineCommand, keyof FilterOptions>;

export function registerTail(audit: Command): void {
  defineCommand(audit).action(async (options) => {
    const interrupt = new AbortController();
    process.once('SIGINT', () => interrupt.abort());
    if (options.cursor !== undefined) process.once('SIGTERM', () => interrupt.abort());
    await auditTail(options, process.stdout, interrupt.signal);
  });
}

/** Prints the matching events to `out`, one per line. With `json`, they are CloudTrail records. */
export async function auditTail(options: TailOptions, out: Output, interrupt: AbortSignal): Promise<void> {
  const limit = parseLimit(options);
  const period = describePeriod(periodOf(options, Date.now()));
  const printed = (await actsAsTenant(options))
    ? await tailAsTenant(options, limit, out, interrupt)
    : await addJournalAdvice(() => tailAsOperator(options, limit, out, interrupt));
  if (printed === 0 && !options.follow && options.cursor === undefined && !interrupt.aborted)
    printNotice(`The log has no such event ${period}.`);
}

/** Prints events from the data folder, and returns their number. */
async function tailAsOperator(
  options: TailOptions,
  limit: number | undefined,
  out: Output,
  interrupt: AbortSignal,
): Promise<number> {
  const { data, cursor, follow = false } = options;
  const filter = await makeFilter(data, options, Date.now());
  const show = (entry: JournalEntry) =>
    options.json ? printableJson(toCloudTrail(entry)) : eventLine(filter.summarize(parseEvent(entry)));
  const watch = warnIfSeveralPeople(options.who);
  let printed = 0;
  const print = async (entry: JournalEntry): Promise<void> => {
    printed += 1;
    if (options.who !== undefined) watch(filter.summarize(parseEvent(entry)));
    await writeLine(out, show(entry));
  };
  if (cursor !== undefined) {
    const handle = async (entry: JournalEntry) => (filter.matches(entry) ? print(entry) : undefined);
    await readFromCursor({ data, path: cursor, follow, interrupt, handle, flush: () => flush(out) });
    return printed;
  }
  for await (const entry of selectEntries(options, filter, limit, interrupt)) await print(entry);
  if (printed === 0 && !follow) await filter.requireKnown();
  return printed;
}

/** Yields the last `limit` matching entries, or all of them. With `--follow`, it then yields new entries. */
async function* selectEntries(
  { event, follow }: TailOptions,
  filter: Filter,
  limit: number | undefined,
  interrupt: AbortSignal,
): AsyncGenerator<JournalEntry> {
  // Each database change logs an extra entry that lists the changed rows. Hide those entries unless
  // `--event` is given.
  const matches = (entry: JournalEntry) =>
    filter.matches(entry) && (event !== undefined || !isRowsChanged(entry));
  const search = { ...filter, matches };
  const { log } = filter;
  if (limit === undefined) return yield* log.find(search, follow ? { follow: interrupt } : {});
  const entries = await log.findLast(search, limit);
  if (!follow) return yield* entries;
  // Leave the newest events to the search that follows, because their indexes may not be final yet.
  yield* entries.filter(({ index }) => index < log.size);
  yield* log.find(search, { from: log.size, follow: interrupt });
}

/** Prints events from the API, and returns their number. */
async function tailAsTenant(
  options: TailOptions,
  limit: number | undefined,
  out: Output,
  interrupt: AbortSignal,
): Promise<number> {
  if (options.cursor !== undefined)
    throw new Failure('--cursor needs the data folder. With a profile, use --since or --follow.', EXIT_USAGE);
  const log = await TenantLog.open(options);
  const watch = warnIfSeveralPeople(options.who);
  let printed = 0;
  const print = (event: LogEvent) => {
    printed += 1;
    watch(event);
    return writeLine(out, options.json ? printableJson(JSON.parse(event.Record)) : eventLine(event));
  };
  for await (const event of limit === undefined ? log.remaining(interrupt) : await log.last(limit))
    await print(event);
  if (options.follow) for await (const event of log.follow(interrupt)) await print(event);
  return printed;
}

async function writeLine(out: Output, line: string): Promise<void> {
  if (!out.write(`${line}\n`)) await once(out as NodeJS.WritableStream, 'drain');
}

/** Resolves when all output is written, and is durable if it goes to a file. */
async function flush(out: Output): Promise<void> {
  await new Promise<void>((resolve, reject) => out.write('', (error) => (error ? reject(error) : resolve())));
  if (out.fd !== undefined && fstatSync(out.fd).isFile()) fdatasyncSync(out.fd);
}

/** Returns the maximum number of events to show, or undefined for no limit. */
function parseLimit({ limit, since, day }: TailOptions): number | undefined {
  if (limit === undefined) return since === undefined && day === undefined ? LIMIT : undefined;
  if (/^[1-9][0-9]{0,6}$/.test(limit)) return Number(limit);
  throw new Failure(`--limit takes a number from 1 to 9999999, not ${limit}.`, EXIT_USAGE);
}

/** Runs `read`, and converts a JournalError to a Failure with advice for the operator. */
export async function addJournalAdvice<T>(read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof JournalError)) throw error;
    const next =
      error.code === 'unavailable'
        ? " Name the server's data folder with --data. As a tenant, use --profile."
        : '';
    throw new Failure(error.message + next, undefined, error);
  }
}
