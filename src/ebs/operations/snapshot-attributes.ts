/**
 * The operations that share snapshots (EBS user guide, "Share an Amazon EBS snapshot with other AWS
 * accounts").
 */

import type { ModifySnapshotAttributeRequest } from '@lockholm/base/aws/shapes/ec2';
import { ServiceError } from '@lockholm/base/errors';
import { assertDefined, parseAccountId, parseKmsArn } from '@lockholm/base/ids';
import { keyTable } from '@lockholm/kms';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { operation } from '../dependencies.ts';
import { invalidCombination, invalidValue, missingParameter, unsupported } from '../errors.ts';
import { type SnapshotRecord, shareTable, snapshotTable } from '../model/rows.ts';
import { attributeKeys, eachValueOf, onOwnSnapshot } from '../requests/condition-keys.ts';
import { rowId } from '../resources.ts';

const MAX_SHARES = 500;
const PERMISSION = 'createVolumePermission';

export const describeSnapshotAttribute = operation('DescribeSnapshotAttribute', {
  on: onOwnSnapshot(),
  accepts: 'all',
  audit: ['SnapshotId', 'Attribute'],
  readOnly: true,
  run: ({ SnapshotId, Attribute }, _call, { value }) => ({
    SnapshotId,
    CreateVolumePermissions:
      Attribute === PERMISSION ? value.sharedWith.map((UserId) => ({ UserId })) : undefined,
  }),
});

export const modifySnapshotAttribute = operation('ModifySnapshotAttribute', {
  on: onOwnSnapshot((input: ModifySnapshotAttributeRequest) => {
    const added = requested(input, 'Add');
    const removed = requested(input, 'Remove');
    const keys = {
      ...attributeKeys({
        [PERMISSION]: [added, removed].flatMap(({ users, groups }) => [...users, ...groups]),
      }),
      'ec2:add/userid': added.users,
      'ec2:add/group': added.groups,
      'ec2:remove/userid': removed.users,
      'ec2:remove/group': removed.groups,
    };
    return eachValueOf(keys, [
      'ec2:add/userid',
      'ec2:remove/userid',
      `ec2:attribute/${PERMISSION.toLowerCase()}`,
    ]);
  }),
  accepts: 'all',
  audit: ['SnapshotId', 'Attribute', 'OperationType', 'UserIds', 'GroupNames', 'CreateVolumePermission'],
  readOnly: false,
  async run(input, call, found, { rows }) {
    requirePermissionAttribute(input.Attribute);
    if (!input.OperationType && (input.UserIds || input.GroupNames || !input.CreateVolumePermission))
      throw missingParameter('OperationType');
    const { users, groups } = requested(input, 'Add');
    if (groups.length > 0) throw unsupported('Making a snapshot public');
    const removed = requested(input, 'Remove').users;
    if (![...users, ...removed].every(parseAccountId))
      throw invalidValue('A user id must be an account id of 12 digits.');
    if (users.length > 0) await requireShareableKey(rows, found.value);
    const accounts = new Set([...found.value.sharedWith, ...users]).difference(
      new Set([...removed, call.account]),
    );
    if (accounts.size > MAX_SHARES)
      throw invalidValue(`A snapshot can be shared with ${MAX_SHARES} accounts.`);
    await call.commit(share(found, [...accounts]));
  },
});

export const resetSnapshotAttribute = operation('ResetSnapshotAttribute', {
  on: onOwnSnapshot(() => [attributeKeys({ [PERMISSION]: '' })]),
  accepts: 'all',
  audit: ['SnapshotId', 'Attribute'],
  readOnly: false,
  run({ Attribute }, call, found) {
    requirePermissionAttribute(Attribute);
    return call.commit(share(found, []));
  },
});

function requirePermissionAttribute(attribute = PERMISSION): void {
  if (attribute !== PERMISSION) throw invalidCombination(`Only the attribute ${PERMISSION} can be changed.`);
}

/** Merges the two forms in which a request can name accounts. */
function requested(input: ModifySnapshotAttributeRequest, kind: 'Add' | 'Remove') {
  const entries = input.CreateVolumePermission?.[kind] ?? [];
  const { UserIds = [], GroupNames = [] } = input.OperationType === kind.toLowerCase() ? input : {};
  if (entries.length + UserIds.length > MAX_SHARES)
    throw invalidValue(`A call can name ${MAX_SHARES} accounts.`);
  return {
    users: [...UserIds, ...entries.flatMap(({ UserId }) => UserId ?? [])],
    groups: [...GroupNames, ...entries.flatMap(({ Group }) => Group ?? [])],
  };
}

async function requireShareableKey(rows: Rows, { dataKey }: SnapshotRecord): Promise<void> {
  if (dataKey === undefined) return;
  const arn = assertDefined(parseKmsArn(dataKey.keyArn), 'key ARN');
  const key = await rows.get(keyTable, rowId(arn, arn.resource.slice('key/'.length)));
  if (key?.value.manager === 'AWS')
    throw new ServiceError(
      'OperationNotPermitted',
      'Encrypted snapshots with EBS default key cannot be shared. Copy the snapshot under a customer managed key.',
    );
}

const share = (found: Stored<SnapshotRecord>, sharedWith: readonly string[]): RowsChange =>
  withShares(snapshotTable.update(found, { ...found.value, sharedWith }), found.value, sharedWith);

/** Extends `change` with the index updates that make the snapshot shared with exactly `accounts`. */
export function withShares(
  change: RowsChange,
  { account: owner, region, id, sharedWith }: SnapshotRecord,
  accounts: readonly string[],
): RowsChange {
  const idsOf = (all: readonly string[], except: readonly string[]) =>
    [...new Set(all).difference(new Set(except))].map((account) => `${account}/${region}/${id}`);
  return joinChanges(
    shareTable.deleteWith(change, ...idsOf(sharedWith, accounts)),
    idsOf(accounts, sharedWith).map((each) => shareTable.insert(each, { owner })),
  );
}
