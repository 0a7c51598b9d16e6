/**
 * Finds who may have received the plaintext or data keys of a subject (a key, bucket, object or volume) in
 * the past, according to the audit log. Each such "origin" (an account, an OIDC issuer or an anonymous
 * caller) gets a "doubt", which limits its custody answer to "Not known" at best. A read exposes only what
 * existed at the time, so it does not count for objects that were written later.
 */

import { toIsoTime } from '@lockholm/custody-rules/basis';
import { ASK_OPERATOR, type Doubt, NEW_DATA } from '@lockholm/custody-rules/doubts';
import {
  ANYBODY,
  RESTORE_CAUSE,
  sseS3Name,
  UNCONFIRMED_CAUSE,
  XKS_CAUSE,
  XKS_PROVIDER,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { UNKNOWN_POOL } from '@lockholm/ebs';
import type { Delivery } from '@lockholm/platform/audit/views/deliveries';
import { MAX_SESSION_MS, UNKNOWN_HOLDER } from '@lockholm/platform/audit/views/deliveries';
import type { Credentials, KnownBackup, Sources } from '../../sources/index.ts';
import { originOf } from '../../sources/index.ts';
import type { KeyHistory } from '../shared/key-history.ts';
import type { Question } from '../shared/question.ts';
import type { RelatedPlaces } from '../shared/related.ts';
import type { Reach } from './reach.ts';
import type { XksProxies } from './xks-proxies.ts';

export interface RecipientParts {
  readonly sources: Sources;
  readonly reach: Reach;
  readonly proxies: XksProxies;
  readonly people: People;
  readonly backups: readonly KnownBackup[];
  readonly credentials: readonly Credentials[];
  readonly hasLostDeclarations: boolean;
  /** The restored time, if declarations after it may be missing, and nobody has confirmed the facts since. */
  readonly unconfirmedSince: number | undefined;
}

const LATER_OBJECTS = 'Ask about an object that was written after that read, or delete the older ones.';

/** An origin that may have received data, with the reason and the step that resolves the doubt. */
interface Recipient extends Doubt {
  readonly origin: string;
  readonly cause?: string;
}

const doubts = (origins: readonly string[], because: string, settle = NEW_DATA): readonly Recipient[] =>
  origins.map((origin) => ({ origin, because, settle }));

/**
 * Returns the origins that may have received the subject's plaintext or data keys. `others` are the origins,
 * besides the owner, that have access now.
 */
export async function findRecipients(
  parts: RecipientParts,
  related: RelatedPlaces,
  others: ReadonlySet<string>,
): Promise<readonly Recipient[]> {
  const { question, keys } = related;
  const { readers, hasGap } = await findRecordedReaders(parts, related, others);
  const restores = findRestoreGaps(parts.backups, related);
  const byProxy = await proxyHolders(parts, question, keys, hasGap || restores.length > 0);
  const possible = hasGap || restores.length > 0 ? possibleReaders(parts.reach, related) : [];
  const settleRead = question.bucketKeys?.length ? LATER_OBJECTS : NEW_DATA;
  return [
    ...unconfirmedFacts(parts),
    ...doubts(readers, 'may have received plaintext or a data key, and kept it', settleRead),
    ...doubts(byProxy.provider, 'may have kept data keys that it received through an XKS proxy').map(
      (each) => ({ ...each, cause: XKS_CAUSE }),
    ),
    ...doubts(byProxy.creators, 'has created a credential of an XKS proxy of the key, and may have kept it'),
    ...snapshotRecipients(parts.sources, question),
    ...(hasGap
      ? doubts(possible, 'may have read it at a time that the audit log no longer covers')
      : possible.map((origin) => ({ origin, ...describeRestoreGaps(restores) }))),
    ...unknownRecipients(parts, related),
  ];
}

/**
 * Returns the rollbacks (listed as backups of the kind `unknown`) that have lost log entries from a time at
 * which the subject existed. A rollback also invalidates the credentials that those entries recorded, so its
 * gap ends with the restore.
 */
const findRestoreGaps = (
  backups: readonly KnownBackup[],
  { places }: RelatedPlaces,
): readonly KnownBackup[] =>
  backups.filter(
    ({ kind, completed = Infinity }) => kind === 'unknown' && places.some(({ since }) => since <= completed),
  );

function describeRestoreGaps(restores: readonly KnownBackup[]): Omit<Recipient, 'origin'> {
  const periods = restores.map(({ created, completed }) =>
    completed === undefined
      ? `after ${toIsoTime(created)}`
      : `between ${toIsoTime(created)} and ${toIsoTime(completed)}`,
  );
  return {
    because: `may have read it ${periods.join(', or ')}, which the audit log lacks because the server was restored from a backup`,
    settle:
      'This gap alone needs no change. Only the old server’s audit log could show whether anyone was given access in that period. Keys and buckets that were created after the restore are not affected.',
    cause: RESTORE_CAUSE,
  };
}

function unconfirmedFacts({ unconfirmedSince, sources }: RecipientParts): readonly Recipient[] {
  if (unconfirmedSince === undefined) return [];
  return [
    {
      origin: ANYBODY,
      because: `may have access that was declared after ${toIsoTime(unconfirmedSince)}, which the restored backup lacks`,
      settle: `${sources.viewer ? 'Have the operator repeat' : 'Repeat'} any later declarations, and then run lockholm custody declare --confirm.`,
      cause: UNCONFIRMED_CAUSE,
    },
  ];
}

interface RecordedReaders {
  readonly readers: readonly string[];
  /** Whether the audit log may lack further readers. */
  readonly hasGap: boolean;
}

/** Returns the origins that the audit log records as readers of the subject's keys, buckets and pools. */
async function findRecordedReaders(
  parts: RecipientParts,
  { question, keys, places }: RelatedPlaces,
  others: ReadonlySet<string>,
): Promise<RecordedReaders> {
  const { sources, reach } = parts;
  const { caller } = question;
  const toOrigin = (holder: string) => (holder === caller?.holder ? caller.origin : originOf(holder));
  const unknownUntil = lastGap(parts, new Set([...keys.map(({ account }) => account), ...others]));
  const origins = new Set<string>();
  for (const { topic, since } of places) {
    if (since <= unknownUntil) origins.add(UNKNOWN_HOLDER);
    // Each delivery summarizes one caller's reads and data key requests, from the audit log.
    for (const whole of await sources.deliveries(topic)) {
      const delivery = relevantPart(whole, question, since);
      if (delivery === undefined) continue;
      for (const holder of reach.issued.holdersOf(delivery)) origins.add(toOrigin(holder));
    }
  }
  const hasGap = origins.delete(UNKNOWN_HOLDER);
  return { readers: [...origins], hasGap };
}

/** A time before all data, for a caller that has never read. */
const NEVER_READ = -1;

/**
 * Limits a delivery to the time in which it can have exposed the subject, whose data is no older than
 * `since`. Returns undefined if the delivery does not concern the subject.
 */
function relevantPart(
  delivery: Delivery,
  { subject, bucketKeys = [], disk }: Question,
  since: number,
): Delivery | undefined {
  // When S3 or EBS decrypts, the read is recorded both for the key and for the bucket or block pool. For a
  // bucket or disk, only its own record counts, because the key's record also covers other resources.
  const hasOwnRecord = bucketKeys.length > 0 || disk !== undefined;
  if (delivery.of === 'service' && hasOwnRecord) return undefined;
  // The readers of a volume are on record for its pool, and count here only if the subject is the key.
  if (delivery.of === 'volume' && !('key' in subject)) return undefined;
  // A new data key decrypts nothing that is already stored. So for stored data, only reads count.
  const onlyReads = 'object' in subject && delivery.holder !== UNKNOWN_HOLDER;
  const last = onlyReads ? delivery.lastRead || NEVER_READ : delivery.last;
  return last < since ? undefined : { ...delivery, first: Math.max(delivery.first, since), last };
}

/** Returns every origin that could have read the subject during a gap in the audit log. */
function possibleReaders(reach: Reach, { question, keys }: RelatedPlaces): readonly string[] {
  const origins = [...reach.registered];
  // Anonymous callers can read only under SSE-S3.
  if (keys.some(({ nameInFacts, account }) => nameInFacts === sseS3Name(account))) origins.push(ANYBODY);
  if (question.caller) origins.push(question.caller.origin);
  return origins;
}

/** Returns the step that resolves a doubt about an untraced place. The operator sees more than a tenant. */
const settleUntraced = ({ viewer }: Sources): string => (viewer ? ASK_OPERATOR : NEW_DATA);

/** Returns who may have read a volume's or snapshot's content in the snapshots that it was made from. */
function snapshotRecipients(sources: Sources, { disk }: Question): readonly Recipient[] {
  if (disk === undefined) return [];
  // A pool is a set of volumes and snapshots that share blocks. `earlier` has the pools that the disk was
  // copied from.
  const pools = [disk, ...disk.earlier];
  const formerOwners = pools.flatMap(({ account }) => (account === disk.account ? [] : account));
  const owners = doubts(formerOwners, 'has owned a snapshot that it was made from');
  const isHidden = sources.viewer !== undefined && formerOwners.length > 0;
  if (!isHidden && pools.every(({ pool }) => pool !== UNKNOWN_POOL)) return owners;
  const because = 'may have read it in a snapshot that this report cannot trace';
  return [...owners, { origin: ANYBODY, because, settle: settleUntraced(sources) }];
}

/** Returns a doubt about everybody for each part of the past of which the report has no record. */
function unknownRecipients(
  { sources, hasLostDeclarations }: RecipientParts,
  { hasUntracedSource }: RelatedPlaces,
): readonly Recipient[] {
  const found: Doubt[] = [];
  if (hasUntracedSource)
    found.push({
      because: 'may have read it in a bucket or under a key that this report cannot trace',
      settle: settleUntraced(sources),
    });
  if (sources.isDevFolder() && !sources.checksNoSignatures())
    found.push({
      because: 'may have taken data or credentials while the server ran with --dev',
      settle: 'Keep real data on a server whose data folder has never been used with --dev.',
    });
  if (hasLostDeclarations)
    found.push({
      because: 'may have had access to the server or its seal at a time whose declarations are lost',
      settle: 'Have the operator find the lost rows with lockholm recover, and restore them from a backup.',
    });
  return found.map((doubt) => ({ origin: ANYBODY, ...doubt }));
}

/**
 * Returns the origins that have used the keys through an XKS proxy, and those that created a proxy's
 * credentials.
 */
async function proxyHolders(
  parts: RecipientParts,
  { subject, caller }: Question,
  keys: readonly KeyHistory[],
  hasGap: boolean,
) {
  const { sources, reach, people, proxies } = parts;
  const provider = new Set<string>();
  const creators = new Set<string>();
  for (const { nameInFacts, account } of 'key' in subject ? keys : []) {
    const found = await proxies.history(sources, nameInFacts);
    const mayHaveCalled = hasGap && (proxies.isIn(account) || people.isDeclared(XKS_PROVIDER));
    if (found.uses.length > 0 || mayHaveCalled) provider.add(XKS_PROVIDER);
    for (const holder of found.creators.flatMap((delivery) => [...reach.issued.holdersOf(delivery)]))
      creators.add(
        holder === caller?.holder ? caller.origin : holder === UNKNOWN_HOLDER ? ANYBODY : originOf(holder),
      );
  }
  return { provider: [...provider], creators: [...creators] };
}

/**
 * Returns the end of the last period for which the audit log does not record who acted as one of these
 * accounts. Returns -1 if there is no such period.
 */
function lastGap(parts: RecipientParts, accounts: ReadonlySet<string>): number {
  const { reach, credentials } = parts;
  const gap = reach.issued.unknownUntil;
  // An access key that was issued during a gap in the log is still valid, so the gap has not ended.
  if (credentials.some(({ account, created }) => created <= gap && accounts.has(account))) return Infinity;
  return gap < 0 ? gap : gap + MAX_SESSION_MS;
}
