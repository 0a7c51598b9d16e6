/**
 * Defines how a service describes its resource types. Authorization, the tagging API and the custody report
 * find resources through these descriptions.
 */

import type { AccountRegion } from '@lockholm/base/ids';
import { accountRegionPrefix, parseAccountId, parseRegion } from '@lockholm/base/ids';
import type { AnyTags } from '../auth/tag-conditions.ts';
import { isId } from '../database/check.ts';
import type { Rows, Stored } from '../database/rows-contract.ts';
import type { Table } from '../database/table.ts';
import type { KmsDataKey } from './data-keys.ts';
import type { Disclosure } from './disclosure.ts';
import type { OperationRequest } from './operation.ts';

export interface ResourceName extends AccountRegion {
  readonly name: string;
}

/**
 * Describes one type of resource, which is stored as database rows of the type `Row`. `none` means that the
 * type lacks a feature.
 */
export interface ResourceType<Row> {
  /** The type's name in the tagging API, such as `kms:key`. */
  readonly type: string;
  readonly table: Table<Row>;
  /** Returns a resource's ARN, which MUST end with `name`. */
  arn(scope: AccountRegion, name: string): string;
  nameOf(row: Stored<Row>): ResourceName;
  find(rows: Rows, name: ResourceName): Promise<Stored<Row> | undefined>;
  /**
   * Lists resources in the order of their names, and returns fewer than `limit` entries only at the end.
   * Callers skip the entries that have no row.
   */
  list(
    rows: Rows,
    scope: AccountRegion,
    after: string | undefined,
    limit: number,
  ): Promise<readonly (readonly [name: string, row: Row | undefined])[]>;
  /** Returns the row that was found, or throws the service's error for a missing resource. */
  require(found: Stored<Row> | undefined, name: string): Stored<Row>;
  readonly tags: TagAccess<Row> | 'none';
  readonly policy: { of(row: Row): string | undefined } | 'none';
  /**
   * The KMS keys whose data keys encrypt the resource. The custody report covers every resource that has such
   * keys.
   */
  readonly encryptedUnder: { of(row: Row): readonly Pick<KmsDataKey, 'keyArn' | 'materialId'>[] } | 'none';
  /**
   * How the resource's content is disclosed under a legal order. `withheld` is the sentence that the
   * authority gets instead.
   */
  readonly disclosure: Disclosure<Row> | { readonly withheld: string; readonly isImpossible?: true };
}

/**
 * Reads and changes a resource's tags. The tagging API changes tags with the service's own operations, so
 * that their permissions and rules apply.
 */
export interface TagAccess<Row> {
  /** The permission to tag, such as `kms:TagResource`. */
  readonly action: string;
  of(row: Row): AnyTags;
  tag(name: string, tags: readonly { readonly Key: string; readonly Value: string }[]): OperationRequest;
  untag(name: string, keys: readonly string[]): OperationRequest;
}

/** Defines a type whose rows have the ids `<account>/<region>/<name>`. */
export const regionalResource = <Row>(
  type: Omit<ResourceType<Row>, 'nameOf' | 'find' | 'list'>,
): ResourceType<Row> => ({
  ...type,
  nameOf({ id }) {
    const [account, region, ...name] = id.split('/');
    return { account, region, name: name.join('/') } as ResourceName;
  },
  async find(rows, at) {
    const id = accountRegionPrefix(at) + at.name;
    return isId(id) ? rows.get(type.table, id) : undefined;
  },
  async list(rows, scope, after, limit) {
    const prefix = accountRegionPrefix(scope);
    const page = await rows.scan(type.table, prefix, {
      limit,
      ...(after !== undefined && { after: prefix + after }),
    });
    return page.map(({ id, value }) => [id.slice(prefix.length), value]);
  },
});

/**
 * Parses an ARN, or returns undefined unless it is of this type. `scope` supplies the account and Region if
 * the type's ARNs omit them.
 */
export function parseResourceArn(
  type: Pick<ResourceType<object>, 'arn'>,
  arn: string,
  scope?: AccountRegion,
): ResourceName | undefined {
  const [, , , inRegion = '', inAccount = ''] = arn.split(':', 5);
  const account = parseAccountId(inAccount) ?? scope?.account;
  const region = parseRegion(inRegion) ?? scope?.region;
  if (account === undefined || region === undefined) return undefined;
  const prefix = type.arn({ account, region }, '');
  return arn.startsWith(prefix) && arn !== prefix
    ? { account, region, name: arn.slice(prefix.length) }
    : undefined;
}
