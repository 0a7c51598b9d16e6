/**
 * Helpers that the operations of the EBS direct APIs share: looking up the snapshot, checking a block index,
 * and decrypting the snapshot's data key.
 */

import type * as model from '@lockholm/base/aws/shapes/ebs';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import { operationsOf, type Resolver, type ServiceCall } from '@lockholm/platform/service/operation';
import { contextOf, type Ec2, findSnapshot, GIB, type SnapshotRecord, snapshotTarget } from '../index.ts';
import { invalid, keyFailure, noSuchSnapshot } from './errors.ts';

/**
 * Defines an operation. It uses EC2's dependencies, so KMS sees its calls as made via EC2, which the policy
 * of `aws/ebs` requires.
 */
export const operation = operationsOf<typeof model, Ec2>();

const states = {
  completed: ({ state }: SnapshotRecord) => state === 'ready',
  uploading: ({ state, upload }: SnapshotRecord) => upload !== undefined && state === 'pending',
  uploaded: ({ state, upload }: SnapshotRecord) => upload !== undefined && state !== 'error',
};

/**
 * Looks up the snapshot that SnapshotId names, and requires the state `wanted`. A snapshot that another
 * account shares can only be read.
 */
export const onSnapshot =
  (
    wanted: keyof typeof states,
    request?: Parameters<typeof snapshotTarget>[4],
  ): Resolver<{ readonly SnapshotId: string }, Stored<SnapshotRecord>, Ec2> =>
  async ({ SnapshotId: id }, call, { rows }, action) => {
    const visible = await findSnapshot(rows, call, id);
    const found = wanted === 'completed' || visible?.value.account === call.account ? visible : undefined;
    return {
      targets: [snapshotTarget(action, call, id, found?.value, request)],
      resolved() {
        if (found === undefined) throw noSuchSnapshot(id);
        if (states[wanted](found.value)) return found;
        throw invalid(
          'INVALID_SNAPSHOT_ID',
          `The snapshot '${id}' is not ${wanted === 'completed' ? wanted : 'a pending upload'}.`,
        );
      },
    };
  };

export function requireIndex({ size }: SnapshotRecord, index: number): void {
  const count = (size * GIB) / BLOCK_SIZE;
  if (index >= count) throw invalid('INVALID_BLOCK', `The block index must be less than ${count}.`);
}

/**
 * Decrypts the snapshot's data key, if any, with the caller's permissions, and passes it to `use`. The key is
 * never cached, so disabling the KMS key stops the next call.
 */
export async function withDataKey<T>(
  { dataKeys }: Ec2,
  call: ServiceCall,
  { dataKey }: SnapshotRecord,
  use: (key: Uint8Array | undefined) => Promise<T>,
): Promise<T> {
  const key =
    dataKey &&
    (await dataKeys
      .unwrap(call, dataKey.keyArn, Buffer.from(dataKey.wrapped, 'base64'), contextOf(dataKey))
      .catch(keyFailure));
  return use(key).finally(() => key?.fill(0));
}
