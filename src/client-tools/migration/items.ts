/**
 * Models an account's configuration as a flat set of items, for `lockholm migrate`. An item is the unit that
 * is copied whole or not at all, such as a user with its policies, a key policy or one grant. The same code
 * reads the items of the source and of the destination, so that the two sets can be compared.
 */
import { hash } from 'node:crypto';
import type { CreateGrantRequest, KeyMetadata } from '@aws-sdk/client-kms';
import type * as s3 from '@aws-sdk/client-s3';
import { isObject } from '../../base/text/json.ts';

export type Tags = Readonly<Record<string, string>>;

/** A policy as parsed JSON, which has not been validated. */
export type PolicyJson = Readonly<Record<string, unknown>>;

interface Entity {
  readonly name: string;
  readonly path: string;
  readonly tags: Tags;
}

export interface ManagedPolicy extends Entity {
  readonly document: PolicyJson;
}

/** A user, group or role. Policies and groups are named by their ARNs. */
export interface PolicyHolder extends Entity {
  readonly inline: Readonly<Record<string, PolicyJson>>;
  readonly attached: readonly string[];
  readonly groups: readonly string[];
  readonly boundary?: string | undefined;
  readonly description?: string | undefined;
  readonly maxSessionSeconds?: number | undefined;
}

export type Grant = Omit<CreateGrantRequest, 'KeyId'>;

/** The value of each kind of item. */
export interface Values {
  'account-block': s3.PublicAccessBlockConfiguration;
  policy: ManagedPolicy;
  provider: {
    readonly url: string;
    readonly clientIds: string[];
    readonly thumbprints: string[];
    readonly tags: Tags;
  };
  group: PolicyHolder;
  user: PolicyHolder;
  role: PolicyHolder;
  trust: PolicyJson;
  key: Pick<KeyMetadata, 'KeySpec' | 'KeyUsage' | 'MultiRegion'>;
  description: string;
  'key-tags': Tags;
  /** The ARN of the alias's target key. */
  alias: string;
  /** The key has the same material at the source and the destination. */
  material: true;
  /** The rotation period in days. */
  rotation: number;
  grant: Grant;
  disabled: true;
  'key-policy': PolicyJson;
  bucket: { readonly region: string; readonly created?: string | undefined };
  block: s3.PublicAccessBlockConfiguration;
  ownership: s3.OwnershipControls;
  versioning: true;
  lock: true;
  encryption: s3.ServerSideEncryptionRule;
  'bucket-tags': Tags;
  cors: s3.CORSRule[];
  retention: s3.DefaultRetention;
  /** The bucket's versioning is suspended. */
  suspension: true;
  'bucket-policy': PolicyJson;
  lifecycle: s3.LifecycleRule[];
}

/** The kind of an item, such as `user` or `bucket-policy`. */
export type Kind = keyof Values;

export interface ItemOf<K extends Kind> {
  readonly kind: K;
  /** The ARN of the resource. An item that is part of a key, bucket or role has that resource's ARN. */
  readonly arn: string;
  /** The ARN, followed by `#` and a word if the item is a part of the resource. */
  readonly name: string;
  readonly region?: string | undefined;
  /** The value, or undefined if the resource has no such setting. */
  readonly value: Values[K] | undefined;
  /**
   * The name of the listing that found the item, such as that of all buckets. If a complete listing lacks the
   * item, the item was deleted.
   */
  readonly listing?: string;
  /** The names of the items that must be in place first, in addition to the item's own resource. */
  readonly needs?: readonly string[];
}

export type Item = { [K in Kind]: ItemOf<K> }[Kind];

export const ofKind = <K extends Kind>(items: Iterable<Item>, kind: K) =>
  [...items].filter((item): item is Extract<Item, { kind: K }> => item.kind === kind);

/** Returns the name of the resource that an item is part of, or undefined for a top-level item. */
export const ownerOf = ({ arn, name, kind }: Item): string | undefined =>
  name === arn || kind === 'account-block' ? undefined : arn;

/** Returns the last part of an ARN: the name of a bucket or an entity, or the id of a key. */
export const lastPartOf = (arn: string): string =>
  arn.slice(Math.max(arn.lastIndexOf('/'), arn.lastIndexOf(':')) + 1);

/**
 * Returns a short hash that is equal for equivalent values. A server may return a policy in a different form
 * than it was given: in another order, with a one-element list as a string, or with `"*"` as `{"AWS": "*"}`.
 */
export const digestOf = (value: unknown): string => hash('sha256', normalForm(value), 'hex').slice(0, 32);

/** The hash of a value that does not exist. */
export const ABSENT = digestOf(undefined);

function normalForm(value: unknown): string {
  if (value === undefined || value === null) return '';
  if (value instanceof Date) return JSON.stringify(value);
  if (Array.isArray(value)) {
    const members = [...new Set(value.map(normalForm))].sort();
    return members.length > 1 ? `[${members}]` : (members[0] ?? '');
  }
  if (!isObject(value)) return JSON.stringify(String(value));
  if (value.AWS === '*' && Object.keys(value).length === 1) return '"*"';
  const members = Object.entries(value).flatMap(([name, member]) => {
    const form = normalForm(member);
    return form === '' ? [] : `${JSON.stringify(name)}:${form}`;
  });
  return members.length > 0 ? `{${members.sort()}}` : '';
}

export const toTags = (
  list: readonly { Key?: string | undefined; Value?: string | undefined }[] = [],
): Tags =>
  Object.fromEntries(
    list.flatMap(({ Key = '', Value = '' }) => (Key.startsWith('aws:') ? [] : [[Key, Value]])),
  );

export const tagList = (tags: Tags = {}) => Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
