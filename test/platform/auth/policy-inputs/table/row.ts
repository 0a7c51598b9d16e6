/** The form of the table's entries, and short forms of its rows. */
import type { Probe } from '../probes.ts';

type Value = string | number | boolean;
/** A Deny must apply with `match`, and must not with `nearMiss`. The default operator is StringEquals. */
export type Row = readonly [key: string, match: Value, nearMiss: Value, operator?: string];
/** A description of a request, the request, and the values of its condition keys for one resource. */
export type Entry = readonly [request: string, probe: Probe, ...rows: Row[]];

export const ANY = 'ForAnyValue:StringEquals';
export const flag = (key: string, value: boolean): Row => [key, value, !value, 'Bool'];
export const number = (key: string, value: number): Row => [key, value, value + 1, 'NumericEquals'];
export const absent = (key: string): Row => [key, true, false, 'Null'];
export const iso = (time: number): string => new Date(time).toISOString();
export const date = (key: string, time: number): Row => [key, iso(time), iso(time + 1000), 'DateEquals'];
/** The rows for a request that sets `tags('requested')`. */
export const requestTags: readonly Row[] = [
  ['aws:RequestTag/Team', 'requested', 'other'],
  ['aws:TagKeys', 'Team', 'team', ANY],
];
