/**
 * Extracts the fields of an audit event from its stored entry in the journal (the audit log's storage). This
 * is the reverse of the encoding in event.ts.
 */

import { callerIn, type EnvelopeUse, parseBody, parseEnvelope } from '@lockholm/audit-verifier/log/entry';
import type { Caller, KeyUse } from '@lockholm/base/aws/call';
import type { EncodedEvent, EventFacts, JournalEntry } from './contract.ts';

/** The fields of an entry that subscribers of the journal use. */
export type EntryFacts = Pick<
  EventFacts,
  | 'id'
  | 'requestId'
  | 'time'
  | 'type'
  | 'source'
  | 'name'
  | 'account'
  | 'shared'
  | 'errorCode'
  | 'uses'
  | 'resources'
  | 'additionalEventData'
  | 'region'
  | 'readOnly'
> & {
  /** Set only for an entry that was just appended. */
  readonly caller?: Caller;
  /** Set only for an entry that was read from storage. */
  readonly node?: string;
  /** These two replace `caller` for an entry that was read from disk. */
  readonly accessKeyId?: string;
  readonly principalId?: string;
};

/**
 * Returns the fields of an entry. A new entry still carries them (event.ts, FreshEvent); others are parsed.
 */
export function entryFacts(entry: JournalEntry | (EncodedEvent & { facts?: EntryFacts })): EntryFacts {
  if ('facts' in entry && entry.facts !== undefined) return entry.facts;
  const envelope = parseEnvelope(entry);
  // Parse the event's body only for Lockholm's own events, or if some fields did not fit into the envelope
  // (the event's small, permanent part).
  const needsBody = envelope.inBody !== undefined || envelope.type === 'LockholmEvent';
  const body = needsBody ? parseBody(entry) : undefined;
  return {
    id: envelope.id,
    requestId: envelope.requestId,
    time: Date.parse(envelope.time),
    type: envelope.type,
    source: envelope.source,
    account: envelope.account,
    shared: envelope.shared,
    name: body?.eventName ?? envelope.name,
    errorCode: envelope.errorCode,
    uses: (body?.uses ?? envelope.uses).map(keyUse),
    resources: body?.resources ?? envelope.resources,
    additionalEventData: body?.additionalEventData ?? null,
    region: envelope.region,
    readOnly: envelope.readOnly,
    node: envelope.node,
    ...callerIn(entry),
  };
}

const keyUse = (use: EnvelopeUse): KeyUse => ({
  keyArn: use.key,
  materialId: use.material,
  session: use.session,
  counter: use.n,
});
