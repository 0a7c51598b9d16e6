/** The journal entries that say which state of a row is current: docs/formats/fresh-rows.md. */
import type { JsonObject } from '../../../core/json.ts';
import type { JournalEntry } from '../contract.ts';
import { envelopeIncludes, isOwnEvent, parseBody } from '../entry.ts';

export const ROWS_CHANGED = 'RowsChanged';
const NAME_FIELD = `"name":"${ROWS_CHANGED}"`;

export type RowEntry = readonly [table: string, id: string, state: string];

export interface RowsChanged {
  /** Orders the changes of a journal in files, whose outbox may append an entry late or twice. */
  readonly sequence?: number;
  readonly rows: readonly RowEntry[];
}

/** An event omits `additionalEventData` above 28 KiB. One row takes at most 14 KiB. */
const MAX_BYTES = 24 * 1024;

/** Returns the `additionalEventData` of as many events as the rows need. */
export function splitChange({ sequence, rows }: RowsChanged): readonly JsonObject[] {
  const parts: RowEntry[][] = [];
  let room = 0;
  for (const row of rows) {
    const size = Buffer.byteLength(JSON.stringify(row)) + 1;
    if (size > room) {
      parts.push([]);
      room = MAX_BYTES;
    }
    parts.at(-1)?.push(row);
    room -= size;
  }
  return parts.map((part) => ({ rows: part.map((row) => [...row]), ...(sequence && { sequence }) }));
}

export const isRowsChanged = (entry: JournalEntry): boolean =>
  envelopeIncludes(entry, NAME_FIELD) && isOwnEvent(entry);

/** Returns undefined for any other entry. */
export const changeIn = (entry: JournalEntry): RowsChanged | undefined =>
  isRowsChanged(entry) ? (parseBody(entry)?.additionalEventData as RowsChanged | undefined) : undefined;
