/**
 * The kinds of item that a migration copies (users, keys, bucket settings and so on), their properties, and
 * the order in which they are written.
 */
import type { Item, Kind, PolicyJson } from './items.ts';
import { holderOf } from './permissions/identities.ts';
import { INTERIM_BOUNDARY, isInterim } from './permissions/interim.ts';

export interface Traits {
  /** The word under which the plan counts items of this kind. Other kinds are counted as settings. */
  readonly plural?: string;
  /** The item is written after the objects are copied. */
  readonly isLate?: true;
  /**
   * The item takes several writes, and its value at the destination does not show whether they were
   * interrupted.
   */
  readonly isStepwise?: true;
  /** The item is written only by the cutover, which opens its resource to applications. */
  readonly opens?: true;
  /** The item is a key or bucket. It is created empty and closed to applications. */
  readonly isContainer?: true;
  /** A new bucket has this setting by default, even if the source's bucket does not. */
  readonly isPreset?: true;
}

/**
 * The kinds, in the order in which items are written. The account's Block Public Access setting comes first.
 * A resource's own policy opens the resource and may lock out the migrating user, so it is written after the
 * resource's other items. Key policies come after all bucket policies. If a bucket cannot be opened, the next
 * run still needs access to that bucket's keys.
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

/** Whether an item is an interim policy, which keeps its resource closed during the migration. */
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
