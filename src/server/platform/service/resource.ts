/**
 * Defines how a service describes its resource types. Authorisation, the tagging API and the custody report
 * find resources through these descriptions.
 */

import type { AccountRegion } from '../../../base/ids.ts';
import { accountRegionPrefix, parseAccountId, parseRegion } from '../../../base/ids.ts';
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

export interface ResourceType<Row> {
  /** The type's name in the tagging API, such as `kms:key`. */
  readonly type: string;
  readonly table: Table<Row>;
  /** Returns a resource's ARN, which MUST end with `name`. */
  arn(scope: AccountRegion, name: string): string;
  nameOf(row: Stored<Row>): ResourceName;
  find(rows: Rows, name: ResourceName): Promise<Stored<Row> | undefined>;
  /**
   * Lists in order of names, and returns fewer than `limit` only at the end. Entries without a row are
   * skipped.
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
  /** The KMS keys whose data keys encrypt the resource. They make it a subject of the custody report. */
  readonly encryptedUnder: { of(row: Row): readonly Pick<KmsDataKey, 'keyArn' | 'materialId'>[] } | 'none';
  /**
   * How a legal order produces the resource's content. `withheld` is the sentence that the authority gets
   * instead.
   */
  readonly disclosure: Disclosure<Row> | { readonly withheld: string; readonly isImpossible?: true };
}

/**
 * The tagging API changes tags with the service's own operations, so that their permissions and rules apply.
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
 * Returns undefined unless `arn` is of this type. `scope` supplies the account and Region if its ARNs have
 * none.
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
