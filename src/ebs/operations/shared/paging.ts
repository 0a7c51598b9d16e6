/**
 * Filters and pages for the Describe operations (EC2 user guide, "List and filter using the CLI and API").
 */

import { makePageToken, PageItems, parsePageToken } from '@lockholm/base/aws/paging';
import type { Filter, Tag } from '@lockholm/base/aws/shapes/ec2';
import { ServiceError } from '@lockholm/base/errors';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { Table } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { compileWildcards, matches, VALUE_STEPS } from '@lockholm/policy/pattern';
import { invalidCombination, invalidValue } from '../../errors.ts';
import { type VolumeRecord, volumeTable } from '../../model/rows.ts';
import { findVolume, rowId, volumeResource } from '../../resources.ts';

/** The most rows that one call examines. A page can therefore be empty although more pages follow. */
export const MAX_ROWS = 1000;
/** Rows are read this many at a time, because a row with many tags has tens of kilobytes. */
export const BATCH = 32;
const MAX_FILTER_VALUES = 200;

type Value = string | number | boolean | undefined;
/**
 * For each filter name, the function that returns an item's values. The entry `tag:` serves all names with
 * that prefix, and receives the rest of the name as `tagKey`.
 */
export type Filters<Item> = Readonly<
  Record<string, (item: Item, tagKey: string) => Value | readonly Value[]>
>;

/** The filter for a property that no item has here. It matches nothing. */
export const absent = (): undefined => undefined;

export const tagFilters: Filters<{ readonly Tags?: readonly Tag[] | undefined }> = {
  'tag:': ({ Tags }, key) => Tags?.find(({ Key }) => Key === key)?.Value,
  'tag-key': ({ Tags }) => Tags?.map(({ Key }) => Key),
  'tag-value': ({ Tags }) => Tags?.map(({ Value }) => Value),
};

export const timeText = (time: number | undefined) =>
  time === undefined ? undefined : new Date(time).toISOString();

/**
 * Compiles the request's filters into a predicate. An item passes if it matches at least one value of every
 * filter.
 */
export function compileFilters<Item>(
  known: Filters<Item>,
  { budget }: ServiceCall,
  given: readonly Filter[] = [],
): (item: Item) => boolean {
  if (given.flatMap(({ Values = [] }) => Values).length > MAX_FILTER_VALUES)
    throw new ServiceError('FilterLimitExceeded', `A call can have ${MAX_FILTER_VALUES} filter values.`);
  const tests = given.map(({ Name = '', Values = [] }) => {
    const name = Name.startsWith('tag:') ? 'tag:' : Name;
    const read = Object.hasOwn(known, name) ? known[name] : undefined;
    if (read === undefined) throw invalidValue(`The filter '${Name}' is invalid`);
    const patterns = Values.map(compileWildcards);
    const isWanted = (value: Value): boolean => {
      budget.spend(VALUE_STEPS * patterns.length);
      return value !== undefined && patterns.some((pattern) => matches(pattern, String(value), budget));
    };
    return (item: Item) => [read(item, Name.slice(name.length))].flat().some(isWanted);
  });
  return (item) => tests.every((test) => test(item));
}

interface Source<Row> {
  /** The ids that the request names. `get` throws if a resource does not exist. */
  readonly named?: { readonly ids: readonly string[] | undefined; get(id: string): Promise<Row> };
  /**
   * Returns rows whose ids follow `after`, in any order. The first BATCH of them by id must have no gap. The
   * result is empty only if no rows are left.
   */
  scan(after: string): Promise<readonly Row[]>;
}

interface PageRequest {
  readonly Filters?: readonly Filter[] | undefined;
  readonly MaxResults?: number | undefined;
  readonly NextToken?: string | undefined;
}

/**
 * Returns a page of the items that the rows yield. A page token has the id of the last row that was listed
 * completely, and an offset into the items of the next row. If the request has no MaxResults, the protocol
 * follows the tokens itself (platform/api/aws-query/ec2.ts).
 */
export async function listPage<Row extends { readonly id: string }, Item>(
  request: PageRequest,
  call: ServiceCall,
  source: Source<Row>,
  itemsOf: (row: Row) => readonly Item[],
  filters: NoInfer<Filters<Item>>,
): Promise<{ readonly items: readonly Item[]; readonly NextToken?: string }> {
  const isMatch = compileFilters(filters, call, request.Filters);
  const limit = Math.min(request.MaxResults ?? MAX_ROWS, MAX_ROWS);
  if (limit < 5) throw invalidValue('MaxResults must be at least 5.');
  let [after, offset] = positionOf(call.operation, request.NextToken);
  const page = new PageItems<Item>(limit);
  const { items } = page;
  let count = 0;
  for await (const row of namedRows(source, request, after) ?? scannedRows(source, after)) {
    if (++count > MAX_ROWS) return { items, NextToken: makePageToken(call.operation, after, 0) };
    await call.budget.nextItem();
    for (const [i, item] of itemsOf(row).entries())
      if (i >= offset && isMatch(item) && !page.add(item))
        return { items, NextToken: makePageToken(call.operation, after, i) };
    [after, offset] = [row.id, 0];
  }
  return { items };
}

async function* scannedRows<Row extends { readonly id: string }>({ scan }: Source<Row>, from: string) {
  for (let after: string | undefined = from; after !== undefined; ) {
    const rows: Row[] = (await scan(after)).toSorted((a, b) => (a.id < b.id ? -1 : 1)).slice(0, BATCH);
    yield* rows;
    after = rows.at(-1)?.id;
  }
}

function positionOf(listing: string, token: string | undefined): readonly [after: string, offset: number] {
  const [after, offset] = token ? (parsePageToken(listing, token) ?? []) : ['', 0];
  if (typeof after === 'string' && /^[a-z0-9-]{0,32}$/.test(after) && typeof offset === 'number')
    return [after, offset];
  throw new ServiceError('InvalidPaginationToken', 'The pagination token is not valid.');
}

function namedRows<Row>({ named }: Source<Row>, { MaxResults, NextToken }: PageRequest, after: string) {
  if (!named?.ids?.length) return undefined;
  if (MaxResults !== undefined)
    throw invalidCombination('The parameter MaxResults cannot be used with a list of ids.');
  const ids = [...distinctIds(named.ids)];
  return (async function* () {
    // A wrong id must fail the call before its first page is sent.
    if (!NextToken) for (const id of ids) await named.get(id);
    for (const id of ids.slice(after === '' ? 0 : ids.indexOf(after) + 1)) yield await named.get(id);
  })();
}

export function distinctIds(ids: readonly string[], max = MAX_ROWS): ReadonlySet<string> {
  if (ids.length > max) throw invalidValue(`A call can name ${max} resources.`);
  return new Set(ids);
}

export const scanAfter = <Row>(rows: Rows, table: Table<Row>, call: ServiceCall, after: string) =>
  rows.scan(table, rowId(call, ''), { limit: BATCH, after: rowId(call, after) });

export const volumeSource = (
  rows: Rows,
  call: ServiceCall,
  ids: readonly string[] | undefined,
): Source<VolumeRecord> => ({
  named: { ids, get: async (id) => volumeResource.require(await findVolume(rows, call, id), id).value },
  scan: async (after) => (await scanAfter(rows, volumeTable, call, after)).map(({ value }) => value),
});
