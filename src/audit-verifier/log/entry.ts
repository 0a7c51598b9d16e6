/**
 * The types and parsers for an entry of the audit log (docs/internals/formats/audit-log.md#events).
 *
 * An entry has two parts. The *envelope* is a short JSON summary, whose hash is a leaf of the log's Merkle
 * tree. The *body* has the details. The envelope contains the body's salted hash, so a body can be erased
 * without breaking any proof. Several functions here read a field directly from the bytes, to avoid parsing
 * JSON on hot paths.
 */
import { hash } from 'node:crypto';
import type { Refusal } from '@lockholm/base/aws/call';
import type { JsonObject } from '@lockholm/base/text/json';

/** The number of random bytes before the JSON of a body. */
export const SALT_SIZE = 16;

export interface EntryBytes {
  readonly envelope: Uint8Array;
  /** The salt and the JSON. It is empty if the body was erased. */
  readonly body: Uint8Array;
}

export interface IndexedEntry extends EntryBytes {
  /** The position in the log, which is also that of the entry's leaf in the tree. */
  readonly index: number;
}

export type EventType = 'AwsApiCall' | 'AwsServiceEvent' | 'LockholmEvent';

/**
 * The statements that allowed a call, or why it was refused. If it was refused only in part, `allowedBy` has
 * the statements that allowed the rest.
 */
export type PolicyDecision =
  (Refusal & { readonly allowedBy?: Refusal['statements'] }) | Pick<Refusal, 'statements'>;

/**
 * One use of a KMS key: the key's ARN, and the id of its material. For a key in an HSM, `n` numbers the use
 * within the HSM's `session`. Otherwise `n` is 0.
 */
export interface EnvelopeUse {
  readonly key: string;
  readonly material: string;
  readonly n: number;
  readonly session: string;
}

export interface Envelope {
  readonly account: string;
  /** Hex SHA-256 of the body with its salt. */
  readonly body: string;
  readonly errorCode?: string;
  readonly id: string;
  /** The fields that the envelope cannot hold in full, and that the body has instead. */
  readonly inBody?: readonly ('name' | 'resources' | 'uses')[];
  readonly name: string;
  /** The API process that wrote the event. */
  readonly node: string;
  readonly readOnly: boolean;
  readonly region: string;
  readonly requestId: string;
  readonly resources: readonly string[];
  /**
   * The id of the caller's event. Set only if other accounts have copies, both in the original and in the
   * copies.
   */
  readonly shared?: string;
  readonly source: string;
  readonly time: string;
  readonly type: EventType;
  readonly uses: readonly EnvelopeUse[];
  /** The version of the format. */
  readonly v: number;
}

export interface Body {
  readonly additionalEventData?: JsonObject;
  /** The size in bytes that the body of a failed call had before it was shortened. */
  readonly clippedFrom?: number;
  readonly decision?: PolicyDecision | { readonly omitted: true; readonly size: number };
  readonly errorMessage?: string;
  readonly eventName?: string;
  readonly eventVersion: string;
  readonly requestParameters?: JsonObject;
  readonly resources?: readonly string[];
  readonly responseElements?: JsonObject;
  readonly sourceIPAddress: string;
  readonly userAgent: string;
  readonly userIdentity: JsonObject;
  readonly uses?: readonly EnvelopeUse[];
}

const view = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** Parses an envelope without validating its members. Throws SyntaxError if it is not JSON. */
export const parseEnvelope = (event: { readonly envelope: Uint8Array }): Envelope =>
  JSON.parse(view(event.envelope).toString()) as Envelope;

/** Whether the envelope's bytes contain the text. This is a cheap filter to apply before parsing. */
export const envelopeIncludes = (event: { readonly envelope: Uint8Array }, text: string | Buffer): boolean =>
  view(event.envelope).includes(text);

/** Parses the JSON after the salt. Returns undefined if the body was erased. */
export function parseBody(event: { readonly body: Uint8Array }): Body | undefined {
  if (event.body.length === 0) return undefined;
  return JSON.parse(view(event.body).toString('utf8', SALT_SIZE)) as Body;
}

export interface ParsedEvent {
  readonly envelope: Envelope;
  /** Undefined if it was erased. */
  readonly body: Body | undefined;
}

export const parseEvent = (event: EntryBytes): ParsedEvent => ({
  envelope: parseEnvelope(event),
  body: parseBody(event),
});

/** Returns the RFC 6962 leaf hash of an envelope. */
export const leafHash = (envelope: Uint8Array): Buffer =>
  hash('sha256', Buffer.concat([Buffer.of(0), envelope]), 'buffer');

const LEAF_PREFIX = Buffer.of(0);
/** Like `leafHash`, but returns a latin1 string, which is cheaper than a Buffer. */
export const leafText = (envelope: Uint8Array): string =>
  hash('sha256', Buffer.concat([LEAF_PREFIX, envelope]), 'latin1');

const QUOTE = 0x22;
const ID_FIELD = Buffer.from('"id":"');
/**
 * Returns the event id without parsing the envelope. Event ids contain no escapes, so the text between the
 * quotes is the id.
 */
export function eventId(envelope: Buffer): string {
  const at = envelope.indexOf(ID_FIELD) + ID_FIELD.length;
  return envelope.toString('latin1', at, envelope.indexOf(QUOTE, at));
}

const ACCOUNT_AT = '{"account":"'.length;
/** Returns the account whose log an event is in, which is the first member of every envelope. */
export function entryAccount(event: { readonly envelope: Uint8Array }): string {
  const envelope = view(event.envelope);
  return envelope.toString('latin1', ACCOUNT_AT, envelope.indexOf(QUOTE, ACCOUNT_AT));
}

const TIME_FIELD = Buffer.from('"time":"');
/** Returns the time of an event in milliseconds since the epoch, without parsing the whole envelope. */
export function entryTime(event: { readonly envelope: Uint8Array }): number {
  const envelope = view(event.envelope);
  const at = envelope.indexOf(TIME_FIELD) + TIME_FIELD.length;
  return Date.parse(envelope.toString('latin1', at, envelope.indexOf(QUOTE, at)));
}

const OWN_TYPE = Buffer.from('"type":"LockholmEvent"');
/**
 * A prefilter for `OWN_TYPE`. A search stops at every occurrence of its first byte, so it is several times
 * faster without the leading quote.
 */
const OWN_WORD = Buffer.from('LockholmEvent');
/** Whether an event has the type LockholmEvent, which marks events that have no equivalent on AWS. */
export const isOwnEvent = (event: { readonly envelope: Uint8Array }): boolean =>
  envelopeIncludes(event, OWN_WORD) && envelopeIncludes(event, OWN_TYPE);

/**
 * The event that records that the database lost the entries of some period, so that calls may be missing from
 * the log.
 */
export const JOURNAL_GAP = 'JournalGap';

export const ENTRY_LOST = 'EntryLost';
const LOST_NAME = Buffer.from(`"name":"${ENTRY_LOST}"`);
/** Whether this entry is a placeholder that a repair put in place of a damaged entry. */
export const isLostEntry = (event: { readonly envelope: Uint8Array }): boolean =>
  isOwnEvent(event) && envelopeIncludes(event, LOST_NAME);

/**
 * The start of the caller's identity in a body. The keys of a body are sorted and quotes in values are
 * escaped, so the last match is the caller's identity.
 */
const ACCESS_KEY_FIELD = Buffer.from('"userIdentity":{"accessKeyId":"');
const PRINCIPAL_FIELD = Buffer.from('"principalId":"');
/** Extracts the caller's ids without parsing the body, because startup reads many entries. */
export function callerIn({ body }: { readonly body: Uint8Array }): {
  accessKeyId?: string;
  principalId?: string;
} {
  const bytes = view(body);
  const at = bytes.lastIndexOf(ACCESS_KEY_FIELD);
  if (at === -1) return {};
  const textAt = (start: number): string => bytes.toString('latin1', start, bytes.indexOf(QUOTE, start));
  return {
    accessKeyId: textAt(at + ACCESS_KEY_FIELD.length),
    principalId: textAt(bytes.indexOf(PRINCIPAL_FIELD, at) + PRINCIPAL_FIELD.length),
  };
}
