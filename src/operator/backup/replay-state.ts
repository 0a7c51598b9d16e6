/**
 * Reads from the journal the final state of all keys and access keys that changed after the backup. A restored store is
 * brought to this state (docs/backup.md, "What a restore repeats").
 */

import { DAY_MS } from '../../core/clock.ts';
import { isOwnerCopy, type Journal, type JournalEntry } from '../../platform/audit/contract.ts';
import { type Body, type Envelope, parseBody, parseEnvelope } from '../../platform/audit/entry.ts';
import { OPERATOR_EVENTS } from '../service.ts';

export type DesiredKey =
  | { readonly state: 'Enabled' | 'Disabled' | 'Deleted' }
  /** Milliseconds since the epoch. */
  | { readonly state: 'PendingDeletion'; readonly deletionDate: number }
  /** A primary key that waits for its replicas to be deleted. `deletionWindow` is the further wait, in days. */
  | { readonly state: 'PendingReplicaDeletion'; readonly deletionWindow: number };

/** The final state of imported key material. */
export type DesiredMaterial =
  | { readonly gone: 'deleted' | 'expired' }
  /** `validTo`: milliseconds since the epoch, null when it does not expire. */
  | { readonly gone: false; readonly validTo: number | null };

export type AccessKeyStatus = 'Active' | 'Inactive' | 'Deleted';

/** A final state, with the id of the event that led to it in `by`. */
export type Desired<T> = T & { readonly by: string };

export interface ReplayState {
  /** Keyed by key ARN. */
  readonly keys: Map<string, Desired<DesiredKey>>;
  /** Keyed by key ARN, then by key material id. */
  readonly materials: Map<string, Map<string, Desired<DesiredMaterial>>>;
  readonly policies: Map<string, Desired<{ readonly policy: string }>>;
  /** Grants that were revoked or retired, by grant id. */
  readonly grants: Map<string, Desired<{ readonly arn: string }>>;
  /** Keyed by access key id. */
  readonly accessKeys: Map<string, Desired<{ readonly status: AccessKeyStatus }>>;
  /** ARNs of keys that were created after the backup and not deleted. */
  readonly made: Set<string>;
  /** Ids of the key material that rotations created, keyed by key ARN. */
  readonly rotated: Map<string, string[]>;
  /** Ids of events that cannot be replayed because their details were erased. */
  readonly unreadable: string[];
}

const KMS = 'kms.amazonaws.com';
const IAM = 'iam.amazonaws.com';
/** The longest that a key waits for its deletion (KMS API reference, "ScheduleKeyDeletion"). */
const LONGEST_WAIT_MS = 30 * DAY_MS;

/** Applies an event to the replay state. `resources` are the event's ARNs, and `arn` is the first of them. */
type EventHandler = (
  replay: ReplayState,
  envelope: Envelope,
  body: Body | undefined,
  arn: string,
  resources: readonly string[],
) => void;

/**
 * Records a key's state. `Deleted` is final even if a replica was recreated later, because the restored row has the
 * grants and the policy of the deleted replica.
 */
function noteState({ keys }: ReplayState, arn: string, desired: Desired<DesiredKey>): void {
  if (keys.get(arn)?.state !== 'Deleted') keys.set(arn, desired);
}

const setState =
  (state: 'Enabled' | 'Disabled'): EventHandler =>
  (replay, { id }, _body, arn) =>
    noteState(replay, arn, { state, by: id });

const eventHandlers: Readonly<Record<string, EventHandler>> = {
  EnableKey: setState('Enabled'),
  DisableKey: setState('Disabled'),
  // The key is disabled afterwards (KMS API reference, "CancelKeyDeletion").
  CancelKeyDeletion: setState('Disabled'),
  DeleteKey({ keys, made }, { id }, _body, arn) {
    keys.set(arn, { state: 'Deleted', by: id });
    made.delete(arn);
  },
  ScheduleKeyDeletion(replay, { id, time }, body, arn) {
    const { keyState: state, pendingWindowInDays: days } = body?.responseElements ?? {};
    if (state === 'PendingReplicaDeletion' && typeof days === 'number') {
      noteState(replay, arn, { state, deletionWindow: days, by: id });
      return;
    }
    const date = Date.parse(String(body?.responseElements?.deletionDate));
    const deletionDate = Number.isNaN(date) ? Date.parse(time) + LONGEST_WAIT_MS : date;
    noteState(replay, arn, { state: 'PendingDeletion', deletionDate, by: id });
  },
  PutKeyPolicy({ policies, unreadable }, { id }, body, arn) {
    const policy = body?.additionalEventData?.storedPolicy ?? body?.requestParameters?.policy;
    if (typeof policy === 'string') policies.set(arn, { policy, by: id });
    // The ids of a very large policy do not fit into the event. It is replayed by name, and reported.
    if (typeof policy !== 'string' || body?.additionalEventData?.omitted) unreadable.push(id);
  },
  // A grant with a name can be created again under the same id.
  CreateGrant({ grants }, _envelope, body) {
    grants.delete(String(body?.responseElements?.grantId));
  },
  RevokeGrant: noteRevocation,
  RetireGrant: noteRevocation,
  ResetKeyPolicy({ policies }, { id }, body, arn) {
    const policy = body?.additionalEventData?.policy;
    if (typeof policy === 'string') policies.set(arn, { policy, by: id });
  },
  CreateKey({ made }, _envelope, _body, arn) {
    made.add(arn);
  },
  ReplicateKey({ made }, _envelope, _body, _arn, [, replica]) {
    if (replica !== undefined) made.add(replica);
  },
  RotateKey: noteRotation,
  RotateKeyOnDemand: noteRotation,
  ImportKeyMaterial(replay, { id }, body, arn) {
    const { keyState, validTo } = body?.additionalEventData ?? {};
    const date = Date.parse(String(validTo));
    noteMaterial(replay, id, body, arn, { gone: false, validTo: Number.isNaN(date) ? null : date });
    if (keyState === 'Enabled') noteState(replay, arn, { state: 'Enabled', by: id });
  },
  DeleteImportedKeyMaterial: (replay, { id }, body, arn) =>
    noteMaterial(replay, id, body, arn, { gone: 'deleted' }),
  DeleteExpiredKeyMaterial: (replay, { id }, body, arn) =>
    noteMaterial(replay, id, body, arn, { gone: 'expired' }),
};

function noteRevocation(
  { grants, unreadable }: ReplayState,
  { id: by }: Envelope,
  body: Body | undefined,
  arn: string,
): void {
  const grantId = body?.additionalEventData?.grantId;
  if (typeof grantId === 'string') grants.set(grantId, { arn, by });
  else unreadable.push(by);
}

function noteMaterial(
  { materials, unreadable }: ReplayState,
  by: string,
  body: Body | undefined,
  arn: string,
  desired: DesiredMaterial,
): void {
  const material = body?.additionalEventData?.keyMaterialId;
  const ofKey = materials.get(arn) ?? new Map<string, Desired<DesiredMaterial>>();
  materials.set(arn, ofKey);
  if (typeof material === 'string') ofKey.set(material, { ...desired, by });
  // A deletion of material that did not exist has no material id, and changed nothing.
  else if (body === undefined) unreadable.push(by);
}

function noteRotation(
  { rotated }: ReplayState,
  _envelope: Envelope,
  body: Body | undefined,
  arn: string,
): void {
  const material = body?.additionalEventData?.currentKeyMaterialId;
  if (typeof material === 'string') rotated.set(arn, [...(rotated.get(arn) ?? []), material]);
}

/** Collects the final states from the successful events in the journal, starting at index `from`. */
export async function readReplayState(journal: Pick<Journal, 'read'>, from: number): Promise<ReplayState> {
  const replay: ReplayState = {
    keys: new Map(),
    materials: new Map(),
    policies: new Map(),
    grants: new Map(),
    accessKeys: new Map(),
    made: new Set(),
    rotated: new Map(),
    unreadable: [],
  };
  for await (const entry of journal.read(from)) applyEntry(replay, entry);
  return replay;
}

function applyEntry(replay: ReplayState, entry: JournalEntry): void {
  const envelope = parseEnvelope(entry);
  if (envelope.errorCode !== undefined || isOwnerCopy(envelope)) return;
  const known = envelope.source === KMS && Object.hasOwn(eventHandlers, envelope.name);
  const handler = known ? eventHandlers[envelope.name] : undefined;
  if (handler !== undefined) {
    const body = parseBody(entry);
    const resources = body?.resources ?? envelope.resources;
    const [arn] = resources;
    if (arn !== undefined) handler(replay, envelope, body, arn, resources);
  } else if (isAccessKeyChange(envelope)) {
    noteAccessKey(replay, envelope, parseBody(entry));
  }
}

/** Whether the event updates or deletes an access key, through IAM or by an operator's command. */
export const isAccessKeyChange = ({ source, name }: Envelope): boolean =>
  (source === IAM || source === OPERATOR_EVENTS) &&
  (name === 'UpdateAccessKey' || name === 'DeleteAccessKey');

function noteAccessKey(
  { accessKeys, unreadable }: ReplayState,
  { id: by, name }: Envelope,
  body: Body | undefined,
): void {
  const { accessKeyId, status } = body?.requestParameters ?? {};
  if (typeof accessKeyId !== 'string') unreadable.push(by);
  else if (name === 'DeleteAccessKey') accessKeys.set(accessKeyId, { status: 'Deleted', by });
  // A renaming has no status. A deletion is final, even if `--init` gave the id to a new key.
  else if (status !== undefined && accessKeys.get(accessKeyId)?.status !== 'Deleted')
    accessKeys.set(accessKeyId, { status: status === 'Active' ? 'Active' : 'Inactive', by });
}
