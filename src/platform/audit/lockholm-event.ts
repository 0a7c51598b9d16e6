/**
 * Builds the audit events that Lockholm records about itself. They have the type LockholmEvent, and their
 * details are in `additionalEventData`.
 */
import type { Caller } from '@lockholm/base/aws/call';
import { randomUUID } from '@lockholm/base/crypto/random';
import { assertDefined, parseAccountId } from '@lockholm/base/ids';
import type { JsonObject } from '@lockholm/base/text/json';
import type { EventFacts } from './contract.ts';

const LOCKHOLM_SOURCE = 'lockholm';
/** The event that reports that batches of events were forged or removed in the database. */
export const JOURNAL_TAMPERED = 'JournalTampered';
/**
 * The event that reports a truncated audit log: the database has data that was derived from entries that no
 * longer exist.
 */
export const JOURNAL_CUT_SHORT = 'JournalCutShort';

/**
 * The account and Region that an event belongs to. Events about the whole server belong to an account that
 * the server chooses.
 */
export interface EventAccount {
  readonly account: string;
  readonly region: string;
}

/**
 * Returns the fields of an event with a new id and Lockholm as its caller. `time` is in ms since the epoch.
 */
export function lockholmEvent(
  name: string,
  home: EventAccount,
  time: number,
  additionalEventData: JsonObject,
): EventFacts {
  const id = randomUUID();
  const account = assertDefined(parseAccountId(home.account), 'account id');
  const arn = LOCKHOLM_SOURCE;
  const principalId = LOCKHOLM_SOURCE;
  const invokedBy = LOCKHOLM_SOURCE;
  const caller: Caller = { type: 'AWSService', account, arn, principalId, invokedBy };
  return {
    id,
    requestId: id,
    time,
    type: 'LockholmEvent',
    source: LOCKHOLM_SOURCE,
    name,
    account,
    region: home.region,
    readOnly: false,
    caller,
    sourceIp: LOCKHOLM_SOURCE,
    userAgent: LOCKHOLM_SOURCE,
    resources: [],
    uses: [],
    requestParameters: null,
    responseElements: null,
    additionalEventData,
  };
}
