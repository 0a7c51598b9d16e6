/**
 * Derives *deliveries* from the audit log: which principals were issued credentials, and which received
 * plaintext.
 *
 * Revoking a permission does not take back what was already read, so the custody report needs this history.
 * But the audit log is too long to search for each report, and its entries expire. So this file's *reducer*,
 * a function that is applied to each entry, keeps one small record for each pair of a *holder* (the
 * recipient) and what it received, with the first and the last time. Records are grouped by topic, such as
 * the ARN of a key. If entries were lost before they were read, the reducer records an unknown holder, so
 * that the report does not conclude that nothing was delivered. Such a loss is called a *gap*. An entry's
 * *body* has its details, and may have been erased. A *pool* is a set of volumes and snapshots that share
 * blocks.
 */

import { type Body, parseBody } from '@lockholm/audit-verifier/log/entry';
import type { JournalEntry } from '../contract.ts';
import type { EntryFacts } from '../entry-facts.ts';
import type { Put, Reducer } from '../follower/fold.ts';
import { JOURNAL_CUT_SHORT, JOURNAL_TAMPERED } from '../lockholm-event.ts';

export type Delivery = {
  /**
   * The recipient: `ACCOUNT/ID` with the unique id of a user or role, `ACCOUNT/ACCOUNT` for a root user,
   * `issuer HOST`, or one of the special values defined below.
   */
  readonly holder: string;
  /**
   * For credentials, the principal that they belong to, in the form of `holder`. For plaintext, how it was
   * obtained: `direct`, `service` if a service made the request, or `volume`.
   */
  readonly of: string;
  /** Set for a long-term access key. */
  readonly accessKeyId?: string;
  /** Milliseconds since the epoch. For sessions, `last` is the latest expiry. */
  readonly first: number;
  readonly last: number;
  /** The last read of existing data, as opposed to a new data key. 0 or absent if there was none. */
  readonly lastRead?: number;
  /** The last such read through a presigned URL. */
  readonly lastPresigned?: number;
  /**
   * For sessions, the creation time of the newest of the server's session keys under which such a session may
   * have been issued. Absent if that is not known.
   */
  readonly sessionKeyCreated?: number;
};

/**
 * The topic of issued credentials. Plaintext is recorded under the ARN of its key or bucket, and an XKS
 * proxy's credentials under the proxy's ARN.
 */
export const ISSUED = 'issued';
/**
 * Returns the topic of the copies that were made from a key, bucket or pool. In this topic, `holder` is the
 * destination, named by the topic of its plaintext. `of` is `copy`, `IN_PLACE`, or for a pool the ARN of its
 * key.
 */
export const copiesTopic = (arn: string): string => `copies/${arn}`;
/** The `of` of an object that was re-encrypted under another key, and kept its name. */
export const IN_PLACE = 'in-place';
/**
 * The topic of the key materials that a bucket's objects were stored under. Their `holder` names the
 * material.
 */
export const materialsTopic = (bucketArn: string): string => `materials/${bucketArn}`;
/**
 * Returns the topic of a pool: the volumes and snapshots that share blocks. The topic outlives each of them.
 */
export const poolTopic = (pool: string): string => `pool:${pool}`;
/** The topic of a key's uses through XKS proxies. Their `holder` is the proxy's ARN. */
export const xksTopic = (keyArn: string): string => `xks/${keyArn}`;
/**
 * All federated users of an account are one holder, because their events in other accounts do not name the
 * user who created them.
 */
export const federatedHolder = (account: string): string => `${account}/federated`;
const ANONYMOUS_HOLDER = 'anybody';
/**
 * The holder if an entry's body was erased. Under `ISSUED` with an empty `of`, it means that whole entries
 * were lost before they were read.
 */
export const UNKNOWN_HOLDER = 'unknown';

type DeliveryKind = 'credentials' | 'key' | 'bucket' | 'pool' | 'proxy';

/**
 * The operations that deliver something, each with the kind of thing that the caller received or read from.
 */
const kinds: ReadonlyMap<string, DeliveryKind> = new Map([
  ['AssumeRole', 'credentials'],
  ['AssumeRoleWithWebIdentity', 'credentials'],
  ['GetFederationToken', 'credentials'],
  ['GetSessionToken', 'credentials'],
  ['CreateAccessKey', 'credentials'],
  ['CreateProxyCredential', 'proxy'],
  ['Decrypt', 'key'],
  ['ReEncrypt', 'key'],
  ['GenerateDataKey', 'key'],
  ['GenerateDataKeyPair', 'key'],
  ['Encapsulate', 'key'],
  ['Decapsulate', 'key'],
  ['DeriveSharedSecret', 'key'],
  ['GetObject', 'bucket'],
  ['UnwrapDataKey', 'bucket'],
  ['CopyObject', 'bucket'],
  ['UploadPartCopy', 'bucket'],
  ['GetVolumeConnection', 'pool'],
  ['GetSnapshotBlock', 'pool'],
  ['CreateVolume', 'pool'],
  ['CopySnapshot', 'pool'],
  ['StartSnapshot', 'pool'],
]);

const XKS_SOURCE = 'kms-xks-proxy.amazonaws.com';
const isProxy = (arn: string): boolean => arn.startsWith('arn:aws:xks:');
/** The S3 operations that store content. */
const WRITES: ReadonlySet<string> = new Set([
  'PutObject',
  'PostObject',
  'CopyObject',
  'UploadPartCopy',
  'CompleteMultipartUpload',
  'UpdateObjectEncryption',
  'RekeyObjects',
]);
/** The S3 operations whose content comes from an existing object. */
const COPIES: ReadonlySet<string> = new Set([
  'CopyObject',
  'UploadPartCopy',
  'UpdateObjectEncryption',
  'RekeyObjects',
]);
/** The KMS operations that return a new data key, and so reveal no existing data. */
const NEW_DATA_KEYS: ReadonlySet<string> = new Set(['GenerateDataKey', 'GenerateDataKeyPair', 'Encapsulate']);

/** The members that a caller and an event's `userIdentity` have in common. */
interface Identity {
  readonly type?: string;
  readonly account?: string;
  readonly accountId?: string;
  readonly arn?: string;
  readonly principalId?: string;
  readonly invokedBy?: string;
}

interface IssuedElements {
  readonly credentials?: { readonly expiration: string };
  readonly assumedRoleUser?: { readonly assumedRoleId: string; readonly arn: string };
  readonly accessKey?: { readonly accessKeyId: string; readonly userId?: string };
}

/** The events that report missing entries. */
const LOSSES: ReadonlySet<string> = new Set([JOURNAL_TAMPERED, JOURNAL_CUT_SHORT]);

/** The placeholder for a topic's deliveries while they cannot be read. */
export const UNREADABLE: Delivery = { holder: UNKNOWN_HOLDER, of: '', first: 0, last: Infinity };

/** The reducer of deliveries. Within a topic, each pair of a holder and what it received has its own name. */
export const deliveries: Reducer<Delivery> = {
  name: 'deliveries',
  apply,
  gap: (time, put) => recordGap(put, time),
  merge: (earlier, later) => {
    const max = (member: 'last' | 'lastRead' | 'lastPresigned' | 'sessionKeyCreated') =>
      Math.max(earlier[member] ?? 0, later[member] ?? 0);
    return {
      ...earlier,
      first: Math.min(earlier.first, later.first),
      last: max('last'),
      lastRead: max('lastRead'),
      lastPresigned: max('lastPresigned'),
      ...(later.sessionKeyCreated !== undefined && { sessionKeyCreated: max('sessionKeyCreated') }),
    };
  },
};

function apply(entry: JournalEntry, facts: EntryFacts, put: Put<Delivery>): void {
  if (facts.type === 'LockholmEvent' && LOSSES.has(facts.name)) recordGap(put, facts.time);
  if (facts.source === XKS_SOURCE) {
    recordXksUse(put, entry, facts);
    return;
  }
  if (facts.errorCode !== undefined) return;
  if (WRITES.has(facts.name)) recordWrites(put, entry, facts);
  if (facts.name === 'ReEncrypt') recordReEncryption(put, facts);
  const kind = kinds.get(facts.name);
  if (kind !== undefined) recordDelivery(put, entry, facts, kind);
}

/** Records a ReEncrypt from one key to another as a copy. */
function recordReEncryption(put: Put<Delivery>, { uses, time }: EntryFacts): void {
  const source = uses[0]?.keyArn;
  const destination = uses.at(-1)?.keyArn;
  if (source !== destination) recordCopy(put, source, destination, time);
}

/** Records what a successful call gave to its caller, unless the caller is the operator or a service. */
function recordDelivery(
  put: Put<Delivery>,
  entry: JournalEntry,
  facts: EntryFacts,
  kind: DeliveryKind,
): void {
  const body = facts.caller === undefined ? parseBody(entry) : undefined;
  const identity = facts.caller ?? (body?.userIdentity as Identity | undefined);
  if (identity?.type === 'Operator' || identity?.type === 'AWSService') return;
  const { time } = facts;
  const { additionalEventData } = body ?? facts;
  const isRead = kind !== 'credentials' && !NEW_DATA_KEYS.has(facts.name);
  const isPresigned = additionalEventData?.AuthenticationMethod === 'QueryString';
  const delivery: Delivery = {
    holder: holderOf(identity),
    of: 'direct',
    first: time,
    last: time,
    lastRead: isRead ? time : 0,
    lastPresigned: isRead && isPresigned ? time : 0,
  };
  if (kind === 'credentials') recordIssued(put, delivery, parseBody(entry), facts);
  else if (kind === 'proxy') recordProxyCredential(put, facts.resources.find(isProxy), delivery);
  else if (kind === 'pool') recordPool(put, delivery, additionalEventData);
  // The source of a copy is its last resource.
  else if (kind === 'bucket') record(put, facts.resources.at(-1)?.split('/', 1)[0], delivery);
  else recordKeyUse(put, delivery, identity, facts);
}

/** Records plaintext from a KMS key. If a service calls for the principal, only Decrypt counts. */
function recordKeyUse(
  put: Put<Delivery>,
  delivery: Delivery,
  identity: Identity | undefined,
  { name, uses }: EntryFacts,
): void {
  // The source of a ReEncrypt is its first key.
  const keyArn = uses[0]?.keyArn;
  if (identity?.invokedBy === undefined) record(put, keyArn, delivery);
  else if (name === 'Decrypt') record(put, keyArn, { ...delivery, of: 'service' });
}

/** Records that entries from before `time` can no longer be read. */
function recordGap(put: Put<Delivery>, time: number): void {
  record(put, ISSUED, { holder: UNKNOWN_HOLDER, of: '', first: 0, last: time });
}

/**
 * Records a use through an XKS proxy. Encryption counts too, because the provider has the plaintext that it
 * encrypts.
 */
function recordXksUse(
  put: Put<Delivery>,
  entry: JournalEntry,
  { uses: [use], caller, time }: EntryFacts,
): void {
  const holder = String((caller ?? parseBody(entry)?.userIdentity)?.arn ?? UNKNOWN_HOLDER);
  record(put, use && xksTopic(use.keyArn), { holder, of: 'direct', first: time, last: time });
}

/**
 * Records the issue of a proxy's credential. An erased body does not name its proxy, and so counts as a gap.
 */
function recordProxyCredential(put: Put<Delivery>, proxy: string | undefined, delivery: Delivery): void {
  if (proxy === undefined) recordGap(put, delivery.last);
  else record(put, proxy, delivery);
}

/**
 * Records where a write stored content. One page of RekeyObjects lists each pair of key materials between
 * which it moved content.
 */
function recordWrites(put: Put<Delivery>, entry: JournalEntry, facts: EntryFacts): void {
  const data = (facts.caller ? facts : parseBody(entry))?.additionalEventData;
  const writes = Array.isArray(data?.materials) ? data.materials : [data ?? {}];
  for (const write of writes) recordWrite(put, facts, write);
}

function recordWrite(
  put: Put<Delivery>,
  { name, resources, time }: EntryFacts,
  { storedUnder, storedAt, takenFrom }: Readonly<Record<string, unknown>>,
): void {
  const to = resources[0];
  const from = name === 'UpdateObjectEncryption' ? resources[0] : resources.at(-1);
  const bucket = to?.split('/', 1)[0];
  if (bucket === undefined) return;
  if (typeof storedUnder === 'string')
    record(put, materialsTopic(bucket), {
      holder: storedUnder,
      of: 'material',
      first: time,
      last: Number(storedAt),
    });
  // An upload counts as a copy only if it comes from the backup, in which case it has `takenFrom`.
  if (!COPIES.has(name) && takenFrom === undefined) return;
  if (from !== to) recordCopy(put, from?.split('/', 1)[0], bucket, time);
  else if (takenFrom === undefined || takenFrom !== storedUnder)
    recordCopy(put, bucket, bucket, time, IN_PLACE);
  if (keyOf(takenFrom) !== keyOf(storedUnder)) recordCopy(put, keyOf(takenFrom), bucket, time);
}

function recordCopy(
  put: Put<Delivery>,
  from: unknown,
  to: string | undefined,
  time: number,
  of = 'copy',
): void {
  if (typeof from === 'string' && to !== undefined)
    record(put, copiesTopic(from), { holder: to, of, first: time, last: time });
}

/**
 * Records a read or copy of a volume or snapshot. An erased body does not name its pool, and so counts as a
 * gap.
 */
function recordPool(
  put: Put<Delivery>,
  delivery: Delivery,
  data: EntryFacts['additionalEventData'] | undefined,
): void {
  const { sourcePool, sourceKey, targetPool, targetKey } = data ?? {};
  if (typeof sourcePool !== 'string') {
    if (delivery.holder === UNKNOWN_HOLDER) recordGap(put, delivery.last);
    return;
  }
  record(put, poolTopic(sourcePool), delivery);
  if (typeof sourceKey === 'string') record(put, sourceKey, { ...delivery, of: 'volume' });
  if (typeof targetPool === 'string')
    for (const from of [poolTopic(sourcePool), sourceKey])
      recordCopy(put, from, poolTopic(targetPool), delivery.last, String(targetKey));
}

function recordIssued(
  put: Put<Delivery>,
  delivery: Delivery,
  body: Body | undefined,
  facts: EntryFacts,
): void {
  // Credentials from GetSessionToken belong to the caller itself. They are recorded because they outlive the
  // access key that obtained them.
  const own = facts.name === 'GetSessionToken' && { of: delivery.holder };
  const federated = facts.name === 'GetFederationToken' && body && { of: federatedHolder(facts.account) };
  const sessionKeyCreated = body?.additionalEventData?.sessionKeyCreated;
  const signed = typeof sessionKeyCreated === 'number' && { sessionKeyCreated };
  const issued = { ...delivery, ...issuedBy(body, facts), ...own, ...federated, ...signed };
  record(put, ISSUED, issued);
  // If the role's trust policy is open, the credentials count as delivered to the public.
  if (body?.additionalEventData?.openTrust === true)
    record(put, ISSUED, { ...issued, holder: ANONYMOUS_HOLDER });
}

function record(put: Put<Delivery>, topic: string | undefined, delivery: Delivery): void {
  if (topic !== undefined) put(topic, pairOf(delivery), delivery);
}

/** Returns the name of a delivery within its topic. */
const pairOf = ({ holder, accessKeyId, of }: Delivery): string => `${holder}/${accessKeyId ?? of}`;

/** Returns the ARN in a material's name, `kms <key ARN> <material id>`. */
const keyOf = (material: unknown): string | undefined => /^kms (\S+)/.exec(String(material))?.[1];

/**
 * Returns the holder for a caller. All sessions of a role are one holder, so that callers cannot add records
 * by choosing session names.
 */
function holderOf(identity: Identity | undefined): string {
  if (identity === undefined) return UNKNOWN_HOLDER;
  const { type, accountId, account = accountId, arn = '', principalId = '' } = identity;
  if (type === 'Anonymous' || account === 'ANONYMOUS_PRINCIPAL') return ANONYMOUS_HOLDER;
  if (type === 'WebIdentityUser') return `issuer ${arn.slice(arn.indexOf('/') + 1)}`;
  if (principalId.startsWith(`${account}:`)) return federatedHolder(String(account));
  const colon = principalId.indexOf(':');
  return `${account}/${colon === -1 ? principalId : principalId.slice(0, colon)}`;
}

/** The longest life of a session. */
export const MAX_SESSION_MS = 36 * 3_600_000;

/**
 * Returns whose credentials an event issued, and until when they are valid. If the event names no user or
 * role, they count as the whole account's.
 */
function issuedBy(body: Body | undefined, { name, account, time }: EntryFacts): Partial<Delivery> {
  const { credentials, assumedRoleUser: role, accessKey } = (body?.responseElements ?? {}) as IssuedElements;
  if (name === 'CreateAccessKey')
    return {
      of: `${account}/${accessKey?.userId ?? account}`,
      last: Number.MAX_SAFE_INTEGER,
      ...(accessKey && { accessKeyId: accessKey.accessKeyId }),
    };
  return {
    of: role ? `${role.arn.split(':')[4]}/${role.assumedRoleId.split(':')[0]}` : `${account}/${account}`,
    last: credentials ? Date.parse(credentials.expiration) : time + MAX_SESSION_MS,
  };
}
