/**
 * The generic code that examines one kind of AWS resource, such as SQS queues, for the custody report. A
 * `KindRow` describes how to list the resources of a kind, read their key setting, and find their external
 * access ("openings"). `defineKind` turns it into a function. kinds.ts has most of these definitions. A
 * `Scope` makes calls in one Region, and records anything that could not be examined as a "gap".
 */

import type { Access } from './keys.ts';
import type { KindName } from './lifetimes.ts';
import type { Opening } from './openings.ts';
import type { Scope } from './scope.ts';

/**
 * A resource's encryption setting. `key` is a key ARN, key ID, alias or alias ARN, as the resource gives it.
 */
export type KeySetting = 'none' | 'aws-owned' | 'aws-managed' | 'unknown' | { readonly key: string };

export interface KindFacts {
  /** The name of one resource, such as `S3 bucket`. */
  readonly kind: KindName;
  /** The part of the data that the encryption setting covers, if that is not all of it. */
  readonly covers?: string;
  /** Set if AWS states that the service gives its operators no access, always or only on Nitro instances. */
  readonly noOperators?: 'stated' | 'on Nitro';
}

/**
 * The inputs that determine whether AWS has a resource's data key in memory: see ../evaluate/held-keys.ts.
 */
interface Usage {
  readonly isInUse: boolean;
  /** Resources under one KMS key share their data key if they have a link in common, such as an id. */
  readonly links: readonly string[];
  /**
   * The name of the resource from which this resource was created, and whose data key it may have inherited.
   */
  readonly source?: string | undefined;
}

export interface FoundResource extends KindFacts {
  readonly name: string;
  readonly arn: string;
  readonly account: string;
  readonly region: string;
  readonly settings: readonly KeySetting[];
  /** Undefined if the report does not examine how this resource is shared. */
  readonly access: Access | undefined;
  readonly usage: Usage;
}

type Later<T> = T | Promise<T>;

interface KindRow<Item> extends KindFacts {
  list(scope: Scope): Promise<readonly Item[] | undefined>;
  name(item: Item): string | undefined;
  arn(name: string, scope: Scope, item: Item): string;
  /**
   * Returns the encryption setting: undefined if a call failed, or `unknown` if a field is missing or has an
   * unrecognised value.
   */
  key(item: NoInfer<Item>, found: NamedResource): Later<KeySetting | readonly KeySetting[] | undefined>;
  /**
   * Returns the external access. It is undefined if access depends only on settings that are not examined, or
   * if the resource is in a state in which AWS serves neither its data nor its policy.
   */
  openings?(item: Item, found: NamedResource): Later<readonly Opening[] | undefined>;
  /** By default, a resource is in use, and shares its data key with no other. */
  usage?(item: Item): Usage;
}

/** An identified resource, with the scope for calls about it. */
export interface NamedResource {
  readonly name: string;
  readonly arn: string;
  readonly scope: Scope;
}

export type ExamineKind = (scope: Scope) => Promise<readonly FoundResource[]>;

/** Turns a row into the function that examines its resources in one Region. */
export const defineKind =
  <Item>(row: KindRow<Item>): ExamineKind =>
  async (scope) => {
    const items = (await row.list(scope)) ?? [];
    return (await Promise.all(items.map((item) => examine(row, item, scope)))).flat();
  };

async function examine<Item>(
  row: KindRow<Item>,
  item: Item,
  scope: Scope,
): Promise<readonly FoundResource[]> {
  const { kind, covers, noOperators } = row;
  const name = row.name(item);
  if (!name) {
    scope.addGap('data', `${kind}: one was listed without its name`);
    return [];
  }
  const arn = row.arn(name, scope, item);
  const forKey = scope.about(arn);
  const forAccess = scope.about(arn);
  const given = [(await row.key(item, { name, arn, scope: forKey })) ?? 'unknown'].flat();
  if (forKey.isComplete && given.includes('unknown'))
    forKey.addGap('data', `${kind}: its encryption setting is missing or new`);
  const settings = forKey.isComplete ? given : [...given, 'unknown' as const];
  const openings = await row.openings?.(item, { name, arn, scope: forAccess });
  const usage = row.usage?.(item) ?? { isInUse: true, links: [] };
  const facts = { kind, ...(covers && { covers }), ...(noOperators && { noOperators }) };
  const access = openings && { openings, isComplete: forAccess.isComplete };
  return [{ ...facts, name, arn, account: scope.account.id, region: scope.region, settings, access, usage }];
}

/** Returns the setting for the named key, or `otherwise` if no key is named. */
export function keyOr(key: string | undefined, otherwise: KeySetting): KeySetting {
  if (key === 'AWS_OWNED_KMS_KEY') return 'aws-owned';
  return key ? { key } : otherwise;
}

/** Converts an "is encrypted" flag and a key name to a setting. */
export function keyIf(isEncrypted: boolean | undefined, key: string | undefined): KeySetting {
  if (isEncrypted === undefined) return 'unknown';
  return isEncrypted ? keyOr(key, 'unknown') : 'none';
}

/** Converts an enum value to a setting. A value that is not among the cases gives `unknown`. */
export const byType = (type: string | undefined, cases: Readonly<Record<string, KeySetting>>): KeySetting =>
  (type !== undefined && Object.hasOwn(cases, type) && cases[type]) || 'unknown';

/** Returns the `arn` function for a kind of resource whose ARNs end in `prefix` and the resource's name. */
export const arnOf = (service: string, prefix: string) => (name: string, scope: Scope) =>
  scope.arn(service, prefix + name);
