/**
 * The schemas of the evidence: the records that the server supplies so that a tenant can verify its audit log
 * (docs/internals/formats/evidence.md).
 */
import Type, { type Static, type TSchema } from 'typebox';
import { parseAs, SchemaError } from '../../base/text/schema.ts';
import { TlogError } from '../../base/tlog/error.ts';

export const EVIDENCE_FORMAT = 'lockholm-log-export/1';

const index = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
const text = (maxLength: number) => Type.String({ maxLength });
const proof = Type.Array(text(44), { maxItems: 64 });

export const schemas = {
  head: Type.Object({
    Format: Type.Literal(EVIDENCE_FORMAT),
    Account: Type.String({ pattern: '^[0-9]{12}$' }),
    Nonce: text(64),
    Note: Type.String(),
    LogKey: text(512),
    First: index,
    From: Type.Optional(index),
    Earlier: Type.Array(Type.String()),
    Rules: Type.Optional(text(64 * 1024)),
    EarlierRules: Type.Optional(Type.Array(text(64 * 1024), { maxItems: 64 })),
    HasRefusedRows: Type.Optional(Type.Boolean()),
    OldSize: Type.Optional(index),
    Consistency: proof,
  }),
  entry: Type.Object({ Index: index, Envelope: Type.String(), Body: Type.Optional(Type.String()) }),
  end: Type.Object({ Inclusion: proof }),
};

export type Head = Static<typeof schemas.head>;
export type Entry = Static<typeof schemas.entry>;
/**
 * The records in order: a `head`, then each digest followed by the entries that it covers, then an `end`.
 * None of them is trusted.
 */
export type Evidence = AsyncIterable<unknown>;

/** Validates a record, and returns it. Throws TlogError, whose message calls the record `what`. */
export function parseRecord<Schema extends TSchema>(
  schema: Schema,
  value: unknown,
  what: string,
): Static<Schema> {
  try {
    return parseAs(schema, value);
  } catch (error) {
    throw error instanceof SchemaError
      ? new TlogError('malformed', `${what} is malformed: ${error.message}`)
      : error;
  }
}
