/** The operations that search an account's audit log, and that return the proofs to verify it. */
import {
  declareOperations,
  doc,
  integer,
  type RequestOf,
  type ResponseOf,
  timestamp,
} from '../../declare-api.ts';
import { count, flag, listOf, oneOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name, pageToken } from './common.ts';

const eventCategory = oneOf('Management', 'Data');

const eventFilter = structure(
  {
    Id: doc(name, 'An event id or a request id.'),
    Name: doc(name, 'Such as Decrypt. Case is ignored.'),
    Source: doc(name, 'Such as kms.amazonaws.com.'),
    Region: doc(name, 'Default: all Regions.'),
    Category: doc(eventCategory, 'Default: both.'),
    Resource: doc(
      name,
      'An ARN or its end, such as user/app; the start of a key id; an alias, which includes its current ' +
        'key; or s3://BUCKET/KEY. A bucket or a folder includes its objects.',
    ),
    Principal: doc(
      name,
      'The ARN of the caller or its end, such as user/app; ACCOUNT:ID for a caller of another account. ' +
        'A role includes its sessions, and the ID of an account includes its callers.',
    ),
    AccessKeyId: doc(name, 'The access key that signed the call.'),
    OperatorCredential: doc(
      name,
      'The access key, created by the operator, that the caller used or that its credentials ' +
        'derive from.',
    ),
    Person: doc(
      name,
      "A present or earlier name of the person from whom the caller's credentials derive. " +
        "It also matches that person's events under other names, and ignores ASCII case.",
    ),
    PersonSubject: doc(name, "That person's subject at the identity provider."),
    ReadOnly: doc(flag, 'Whether the operation only reads.'),
    Failed: doc(flag, 'Whether the call failed, wholly or in part. A dry run fails if the real call would.'),
    UsesKey: doc(flag, 'Whether the call used the material of a KMS key. If true, Resource must be a key.'),
  },
  [
    'Id',
    'Name',
    'Source',
    'Region',
    'Category',
    'Resource',
    'Principal',
    'AccessKeyId',
    'OperatorCredential',
    'Person',
    'PersonSubject',
    'ReadOnly',
    'Failed',
    'UsesKey',
  ],
);
export type EventFilter = ValueOf<typeof eventFilter>;

const personVia = oneOf('sign-in', 'access-key');
export type PersonVia = ValueOf<typeof personVia>;

const itemOutcome = oneOf('denied', 'partly-denied', 'failed', 'partly-failed');
export type ItemOutcome = ValueOf<typeof itemOutcome>;

const eventItem = structure(
  {
    Arn: doc(text, 'The object or resource.'),
    ErrorCode: doc(text, 'Present if the call failed for it.'),
  },
  ['ErrorCode'],
);
export type EventItem = ValueOf<typeof eventItem>;

const logEvent = structure(
  {
    EventId: doc(text, 'Unique to the event.'),
    RequestId: doc(text, 'As in the response to the call.'),
    Time: doc(timestamp, 'When the call arrived.'),
    Account: doc(text, 'The account whose log has the event.'),
    Region: doc(text, 'The Region of the call.'),
    Source: doc(text, 'Such as kms.amazonaws.com.'),
    Name: doc(text, 'Such as Decrypt.'),
    Category: doc(eventCategory, 'As in CloudTrail.'),
    ReadOnly: doc(flag, 'Whether the operation only reads.'),
    ErrorCode: doc(text, 'Absent if the call succeeded, or has an ItemOutcome.'),
    ItemOutcome: doc(
      itemOutcome,
      'Present if a call on several items failed for any. In a search for objects, it covers only those.',
    ),
    DryRun: doc(flag, 'Present if the call was a dry run, which changes nothing.'),
    Resources: doc(listOf(text), 'ARNs.'),
    Items: doc(
      listOf(eventItem),
      'Up to 10 items of such a call, with the failed ones first. Record has the others.',
    ),
    MoreItems: doc(integer, 'The number of further items that Record names.'),
    AffectedPerson: doc(text, 'The name of the person whom RemovePerson concerns.'),
    Principal: doc(text, 'The ARN of the caller; ACCOUNT:ID for a caller of another account.'),
    SourceIPAddress: doc(text, 'An address, or the service that called for the principal.'),
    AccessKeyId: doc(text, 'The access key that signed the call.'),
    OperatorCredential: doc(
      text,
      'The access key, created by the operator, that the caller used or that its credentials ' +
        'derive from.',
    ),
    Person: doc(text, "The name of the person from whose sign-in the caller's credentials derive."),
    PersonSubject: doc(text, "That person's subject at the identity provider."),
    PersonVia: doc(
      personVia,
      'Whether that person signed in, or created the access key that the credentials derive from.',
    ),
    Record: doc(text, 'The CloudTrail record, as JSON.'),
  },
  [
    'ErrorCode',
    'ItemOutcome',
    'DryRun',
    'Items',
    'MoreItems',
    'AffectedPerson',
    'AccessKeyId',
    'OperatorCredential',
    'Person',
    'PersonSubject',
    'PersonVia',
  ],
);
export type LogEvent = ValueOf<typeof logEvent>;

const eventCount = structure(
  {
    Name: doc(text, 'Such as Decrypt.'),
    ErrorCode: doc(text, 'As in ListEvents.'),
    ItemOutcome: doc(itemOutcome, 'As in ListEvents.'),
    DryRun: doc(flag, 'As in ListEvents.'),
    PeriodStart: doc(timestamp, 'Only with Period.'),
    Principal: doc(text, 'Only with ByCaller.'),
    SourceIPAddress: doc(text, 'Only with ByCaller.'),
    AccessKeyId: doc(text, 'Only with ByCaller.'),
    OperatorCredential: doc(text, 'Only with ByCaller.'),
    Person: doc(text, 'Only with ByCaller.'),
    PersonSubject: doc(text, 'Only with ByCaller.'),
    PersonVia: doc(personVia, 'Only with ByCaller.'),
    Count: doc(integer, 'The number of events.'),
    First: doc(timestamp, 'The time of the earliest event.'),
    Last: doc(timestamp, 'The time of the latest event.'),
  },
  [
    'ErrorCode',
    'ItemOutcome',
    'DryRun',
    'PeriodStart',
    'Principal',
    'SourceIPAddress',
    'AccessKeyId',
    'OperatorCredential',
    'Person',
    'PersonSubject',
    'PersonVia',
  ],
);
export type EventCount = ValueOf<typeof eventCount>;

const nonce = { ...text, min: 1, max: 64 };
const logIndex = { ...count, min: 0 };

const logWitness = structure(
  {
    Key: doc(text, 'Its verifier key.'),
    Cosigned: doc(flag, 'Whether it has cosigned this checkpoint.'),
    Size: doc(logIndex, 'The size of the last checkpoint that it cosigned, or 0.'),
    Time: doc(timestamp, 'When it did.'),
    Disagrees: doc(flag, 'Whether it claims to have seen a log that this one does not extend.'),
  },
  ['Time'],
);
export type LogWitness = ValueOf<typeof logWitness>;

const logEntry = structure(
  {
    Index: doc(logIndex, 'Its position in the log.'),
    Envelope: doc(text, 'The text of its leaf.'),
    Body: doc(text, 'Salt and JSON in base64. Absent if it may name resources of other accounts.'),
  },
  ['Body'],
);
export type LogEntry = ValueOf<typeof logEntry>;

export const auditLogOperations = declareOperations({
  ListEvents: {
    documentation: 'Returns the events of your account in all Regions, including data events.',
    input: structure(
      {
        Filter: doc(eventFilter, 'An event must match every member.'),
        StartTime: doc(timestamp, 'Inclusive.'),
        EndTime: doc(timestamp, 'Inclusive.'),
        NextToken: pageToken,
        OldestFirst: doc(flag, 'Default: newest first.'),
        MaxResults: doc({ ...integer, min: 1, max: 1000 }, 'Default: 50.'),
      },
      ['Filter', 'StartTime', 'EndTime', 'NextToken', 'OldestFirst', 'MaxResults'],
    ),
    output: structure(
      {
        Events: doc(listOf(logEvent), 'In the order of the audit log, or its reverse.'),
        NextToken: doc(text, 'Absent on the last page. Earlier pages can be empty.'),
        FollowToken: doc(
          text,
          'As NextToken with OldestFirst, it returns the events that were written after this call began.',
        ),
      },
      ['NextToken'],
    ),
  },

  CountEvents: {
    documentation: 'Counts the events of your account by name and result. Add up the counts of all pages.',
    input: structure(
      {
        Filter: doc(eventFilter, 'An event must match every member.'),
        StartTime: doc(timestamp, 'Inclusive.'),
        EndTime: doc(timestamp, 'Inclusive.'),
        NextToken: pageToken,
        Period: doc(
          { ...integer, min: 1 },
          'Also group by periods of this many seconds, counted from the epoch.',
        ),
        ByCaller: doc(flag, 'Also group by principal, access key and address.'),
      },
      ['Filter', 'StartTime', 'EndTime', 'NextToken', 'Period', 'ByCaller'],
    ),
    output: structure(
      {
        Counts: doc(listOf(eventCount), 'In no particular order.'),
        NextToken: doc(text, 'Absent on the last page. Earlier pages can be empty.'),
      },
      ['NextToken'],
    ),
  },

  GetCheckpoint: {
    documentation: "Returns the newest signed checkpoint of the server's log, with its witnesses.",
    input: structure(
      {
        Nonce: doc(
          nonce,
          "A value for this call's event. A later checkpoint that covers the event is not stale.",
        ),
        Fresh: doc(flag, 'Waits for digests and a checkpoint that cover all earlier calls.'),
      },
      ['Nonce', 'Fresh'],
    ),
    output: structure({
      Account: doc(text, 'Your account.'),
      Note: doc(text, 'The checkpoint as a signed note, with the cosignatures.'),
      LogKey: doc(text, "The log's verifier key."),
      Origin: doc(text, 'The name of the log.'),
      Size: doc(logIndex, 'The number of entries of all accounts.'),
      Time: doc(timestamp, 'When it was signed.'),
      First: doc(logIndex, 'The oldest entry that the server retains.'),
      Witnesses: doc(listOf(logWitness), 'The witnesses to which the server sends checkpoints.'),
      Earlier: doc(listOf(text), 'The last note of each log before a restore, oldest first.'),
    }),
  },

  ListLogEntries: {
    documentation: "Returns your account's digests, or the entries that they cover, as they were hashed.",
    input: structure(
      {
        From: doc(logIndex, 'The first index.'),
        To: doc(logIndex, 'The index after the last.'),
        Digests: doc(flag, 'Returns the digests instead of the entries that they cover.'),
      },
      ['Digests'],
    ),
    output: structure(
      {
        Entries: doc(listOf(logEntry), 'In order. A page can be empty.'),
        Next: doc(logIndex, 'From of the next page. Absent on the last page.'),
      },
      ['Next'],
    ),
  },

  GetLogProof: {
    documentation: 'Returns proofs of RFC 6962 for the tree of a checkpoint.',
    input: structure(
      {
        Size: doc(logIndex, 'The size of the checkpoint.'),
        Index: doc(logIndex, 'The entry whose inclusion is to be proved.'),
        OldSize: doc(logIndex, 'The size of an earlier checkpoint.'),
      },
      ['Index', 'OldSize'],
    ),
    output: structure({
      Inclusion: doc(listOf(text), 'Hashes in base64; empty without Index.'),
      Consistency: doc(listOf(text), 'Hashes in base64; empty without OldSize.'),
    }),
  },
});

export type ListEventsRequest = RequestOf<typeof auditLogOperations.ListEvents>;
export type ListEventsResponse = ResponseOf<typeof auditLogOperations.ListEvents>;
export type CountEventsRequest = RequestOf<typeof auditLogOperations.CountEvents>;
export type ListLogEntriesRequest = RequestOf<typeof auditLogOperations.ListLogEntries>;
export type ListLogEntriesResponse = ResponseOf<typeof auditLogOperations.ListLogEntries>;
