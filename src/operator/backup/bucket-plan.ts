/**
 * Derives the settings of restored buckets from the journal (docs/backup.md, "Buckets"). A restore brings deleted
 * objects back, so it never relaxes Block Public Access, even if the owner did.
 */

import type { JsonObject } from '../../core/json.ts';
import { isOwnerCopy, type JournalEntry } from '../../platform/audit/contract.ts';
import { type Body, type Envelope, parseBody, parseEnvelope } from '../../platform/audit/entry.ts';
import {
  blockOf,
  blockOfBucket,
  everythingBlocked,
  type PublicAccessBlock,
  policyReach,
  stricterBlock,
} from '../../services/s3/model/buckets/public-access.ts';
import { type BucketLock, parseMode } from '../../services/s3/model/lock.ts';
import { S3_PRINCIPAL } from '../../services/s3/model/names.ts';
import type { BucketRow, StoredBucket } from '../../services/s3/model/rows.ts';

/** A way in which a restored bucket differs from what its owner set last. */
export type BucketWarning = 'LifecycleDisabled' | 'PublicAccessBlocked' | 'PolicyNotReplayed';

export interface PlannedBucket {
  readonly stored: StoredBucket;
  readonly value: BucketRow;
  readonly warnings: readonly BucketWarning[];
}

export interface BucketPlan {
  readonly buckets: readonly PlannedBucket[];
  /** The last Block Public Access settings of each account that set them and did not delete them. */
  readonly accountBlocks: ReadonlyMap<string, PublicAccessBlock>;
}

/** The changes to a bucket after the backup. */
interface History {
  readonly stored: StoredBucket;
  /** The owner's last settings, as far as the journal has them. */
  readonly last: BucketRow;
  readonly isLifecycleStale?: boolean;
  readonly isPolicyStale?: boolean;
  readonly isDeleted?: boolean;
  /** Whether a new bucket has taken the name. It may belong to another account, so its events do not apply. */
  readonly isReplaced?: boolean;
}

type Handler = (history: History, body: Body | undefined) => Partial<History>;

const handlers: ReadonlyMap<string, Handler> = new Map(
  Object.entries<Handler>({
    CreateBucket: ({ isDeleted = false }) => ({ isReplaced: isDeleted }),
    DeleteBucket: () => ({ isDeleted: true, isLifecycleStale: true }),
    // The journal has only the number of rules.
    PutBucketLifecycleConfiguration: () => ({ isLifecycleStale: true }),
    DeleteBucketLifecycle: () => ({ isLifecycleStale: true }),
    PutObjectTagging: noteObjectTags,
    DeleteObjectTagging: noteObjectTags,
    PutBucketVersioning({ last }, body) {
      const isSuspended = parameter(body, 'VersioningConfiguration')?.Status === 'Suspended';
      return {
        last: { ...last, versioning: isSuspended && last.lock === undefined ? 'Suspended' : 'Enabled' },
      };
    },
    PutObjectLockConfiguration({ last }, body) {
      const lock = parameter(body, 'objectLock');
      return lock === undefined ? {} : { last: { ...last, versioning: 'Enabled', lock: bucketLock(lock) } };
    },
    PutBucketPolicy({ last }, body) {
      const { storedPolicy: policy = body?.requestParameters?.bucketPolicy, omitted } =
        body?.additionalEventData ?? {};
      if (typeof policy !== 'string' || omitted) return { isPolicyStale: true };
      return { last: { ...last, policy }, isPolicyStale: false };
    },
    DeleteBucketPolicy: ({ last: { policy: _, ...last } }) => ({ last, isPolicyStale: false }),
    PutPublicAccessBlock: ({ last }, body) => ({ last: { ...last, publicAccessBlock: blockIn(body) } }),
    DeletePublicAccessBlock: ({ last }) => ({ last: { ...last, publicAccessBlock: null } }),
  }),
);

/** Objects get their old tags back, so a rule could expire an object that its owner has since exempted. */
function noteObjectTags({ last }: History): Partial<History> {
  const testsTags = last.lifecycle?.rules.some(({ isEnabled, filter }) => isEnabled && filter?.tags);
  return testsTags ? { isLifecycleStale: true } : {};
}

/** Applies the entries after a backup to the buckets that `find` returns from that backup. It writes nothing. */
export async function planBuckets(
  entries: AsyncIterable<JournalEntry>,
  find: (name: string) => Promise<StoredBucket | undefined>,
): Promise<BucketPlan> {
  const histories = new Map<string, History>();
  const accountBlocks = new Map<string, PublicAccessBlock>();
  for await (const entry of entries) {
    const envelope = parseEnvelope(entry);
    const { source, name, account, errorCode } = envelope;
    if (source !== S3_PRINCIPAL || errorCode !== undefined || isOwnerCopy(envelope)) continue;
    if (name === 'PutAccountPublicAccessBlock') accountBlocks.set(account, blockIn(parseBody(entry)));
    if (name === 'DeleteAccountPublicAccessBlock') accountBlocks.delete(account);
    const handler = handlers.get(name);
    if (handler === undefined) continue;
    const body = parseBody(entry);
    const [, bucket] = /^arn:aws:s3:::([^/]+)/.exec((body?.resources ?? envelope.resources)[0] ?? '') ?? [];
    const stored = bucket === undefined ? undefined : await find(bucket);
    if (stored === undefined) continue;
    // If the bucket was created while the backup ran, earlier events belong to a previous bucket of that name.
    if (isCreationOf(stored.value, envelope)) histories.delete(stored.id);
    const history = histories.get(stored.id) ?? { stored, last: stored.value };
    if (!history.isReplaced) histories.set(stored.id, { ...history, ...handler(history, body) });
  }
  return { buckets: [...histories.values()].map(planBucket), accountBlocks };
}

const isCreationOf = (bucket: BucketRow, { name, account, time }: Envelope): boolean =>
  name === 'CreateBucket' && account === bucket.account && Date.parse(time) === bucket.created;

function planBucket(history: History): PlannedBucket {
  const { stored, last, isLifecycleStale, isPolicyStale } = history;
  const warnings: BucketWarning[] = isPolicyStale ? ['PolicyNotReplayed'] : [];
  let value = last;
  if (isLifecycleStale && last.lifecycle !== undefined) {
    const rules = last.lifecycle.rules.map((rule) => ({ ...rule, isEnabled: false }));
    value = { ...value, lifecycle: { ...last.lifecycle, rules } };
    warnings.push('LifecycleDisabled');
  }
  const minimum = couldExposeObjects(history) ? everythingBlocked : blockOfBucket(stored.value);
  const publicAccessBlock = stricterBlock(blockOfBucket(last), minimum);
  if (publicAccessBlock !== undefined) {
    value = { ...value, publicAccessBlock };
    warnings.push('PublicAccessBlocked');
  }
  return { stored, value, warnings };
}

/** A public policy is safe only if it applied to the objects of the backup and still applied at the end. */
const couldExposeObjects = ({ stored, last, isDeleted, isPolicyStale }: History): boolean =>
  (isDeleted || isPolicyStale || last.policy !== stored.value.policy) && policyReach(last).isPublic;

function parameter(body: Body | undefined, name: string): JsonObject | undefined {
  const value = body?.requestParameters?.[name];
  return typeof value === 'object' && value !== null ? (value as JsonObject) : undefined;
}

/** If the details of the event were erased, every setting counts as on. */
const blockIn = (body: Body | undefined): PublicAccessBlock =>
  blockOf((name) => parameter(body, 'PublicAccessBlockConfiguration')?.[name] !== false);

function bucketLock({ mode, days, years }: JsonObject): BucketLock {
  const known = parseMode(typeof mode === 'string' ? mode : undefined);
  if (known === undefined) return {};
  return {
    default: {
      mode: known,
      ...(typeof days === 'number' && { days }),
      ...(typeof years === 'number' && { years }),
    },
  };
}
