/** The order in which items are written, and what a run must know about each kind. */
import type { Item, Kind, PolicyJson } from './items.ts';
import { holderOf } from './rights/identities.ts';
import { INTERIM_BOUNDARY, isInterim } from './rights/interim.ts';

export interface Traits {
  /** The word for it in the plan, if it is counted there. */
  readonly plural?: string;
  /** It is written after the objects. */
  readonly isLate?: true;
  /** It takes several writes, and nothing in its value shows that they were interrupted. */
  readonly isStepwise?: true;
  /** It is written only by the cutover. */
  readonly opens?: true;
  /** It holds data, and is empty and closed when it is new. */
  readonly isContainer?: true;
  /** A new bucket has it, even if that of the source does not. */
  readonly isPreset?: true;
}

/**
 * The items are written in this order. Blocks of public access come first. A resource's own policy opens it,
 * and may shut the migrating user out, so it follows everything else of that resource. Keys open after all
 * buckets, because a bucket that stays closed needs its keys for the next run.
 */
export const kinds: Readonly<Record<Kind, Traits>> = {
  'account-block': {},
  policy: { plural: 'policies', isStepwise: true },
  provider: { plural: 'providers', isStepwise: true },
  group: { plural: 'groups', isStepwise: true },
  user: { plural: 'users' },
  role: { plural: 'roles' },
  trust: {},
  key: { plural: 'keys', isStepwise: true, isContainer: true },
  description: {},
  'key-tags': { isStepwise: true },
  alias: { plural: 'aliases' },
  bucket: { plural: 'buckets', isStepwise: true, isContainer: true },
  block: { isPreset: true },
  ownership: {},
  versioning: {},
  lock: {},
  encryption: {},
  'bucket-tags': {},
  cors: {},
  material: { isLate: true },
  rotation: { isLate: true },
  grant: { plural: 'grants', isLate: true },
  disabled: { isLate: true },
  retention: { opens: true },
  suspension: { opens: true },
  lifecycle: { opens: true },
  'bucket-policy': { opens: true },
  'key-policy': { opens: true },
};

export const hasInterimPolicy = (item: Item | undefined): boolean =>
  (item?.kind === 'trust' || item?.kind === 'key-policy' || item?.kind === 'bucket-policy') &&
  isInterim(item.value);

/** Returns whether an item has the value that it gets when this command creates its resource. */
export function hasInitialValue(item: Item | undefined): boolean {
  if (item?.value === undefined) return true;
  switch (item.kind) {
    case 'user':
    case 'role':
      return item.value.boundary === INTERIM_BOUNDARY;
    case 'block':
      return Object.values(item.value).every((isOn) => isOn === true);
    case 'ownership':
      return item.value.Rules?.[0]?.ObjectOwnership === 'BucketOwnerEnforced';
    case 'encryption':
      return item.value.ApplyServerSideEncryptionByDefault?.SSEAlgorithm === 'AES256';
    case 'key-tags':
    case 'bucket-tags':
      return Object.keys(item.value).length === 0;
    default:
      return hasInterimPolicy(item);
  }
}

/** Returns the policy documents that an item contains. */
export function policiesOf(item: Item): readonly (PolicyJson | undefined)[] {
  if (item.kind === 'policy') return [item.value?.document];
  if (item.kind === 'trust' || item.kind === 'key-policy' || item.kind === 'bucket-policy')
    return [item.value];
  return Object.values(holderOf(item)?.inline ?? {});
}
