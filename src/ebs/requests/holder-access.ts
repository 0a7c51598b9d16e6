/**
 * Decides whether the holder of a connection key may still use it, by repeating the checks of
 * GetVolumeConnection. Nothing is decrypted or written to the audit log, and the state of the KMS key does
 * not matter.
 */

import type { Caller, Target } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import { parseAccountId } from '@lockholm/base/ids';
import { BudgetExceeded } from '@lockholm/base/scheduling/step-budget';
import { entityCallers, permissionsOf } from '@lockholm/platform/auth/caller-sets';
import { userOrRoleTable } from '@lockholm/platform/auth/directory/entity';
import {
  authenticateAgain,
  type Lapse,
  repeatedCall,
  revokedFor,
  type StoredRequest,
  suspendedFor,
} from '@lockholm/platform/auth/lasting-access';
import { bounds } from '@lockholm/policy/bounds';
import type { Ec2 } from '../dependencies.ts';
import { hasLostPermissionToGrant } from '../model/data-keys.ts';
import type { ConnectionKey, VolumeRecord } from '../model/rows.ts';
import { connectionTargets } from './condition-keys.ts';

const OPERATION = { service: 'lockholm', operation: 'GetVolumeConnection' } as const;

const targetsOf = (volume: VolumeRecord): readonly Target[] => connectionTargets(volume, volume.id, volume);

/**
 * Returns why a key must stop working, or undefined if its holder still has access. Rejects if that cannot be
 * determined, which MUST NOT be taken as a refusal.
 */
export async function findLapse(
  ec2: Ec2,
  volume: VolumeRecord,
  { request, holder }: ConnectionKey,
): Promise<Lapse | undefined> {
  if (request === undefined) return findLapseWithoutRequest(ec2, volume, holder.id);
  const caller = await authenticateAgain(ec2, request, ec2.clock.now());
  return 'outcome' in caller ? caller : findRefusal(ec2, volume, request, caller);
}

async function findRefusal(
  ec2: Ec2,
  volume: VolumeRecord,
  request: StoredRequest,
  caller: Caller,
): Promise<Lapse | undefined> {
  const call = repeatedCall(request, { ...OPERATION, caller, region: volume.region, time: ec2.clock.now() });
  for (const target of targetsOf(volume))
    try {
      await ec2.authorizer.authorize(call, target);
    } catch (error) {
      const isDenied = error instanceof ServiceError && error.code === 'AccessDeniedException';
      // A real request would be refused too if its policies are too complex to evaluate.
      if (isDenied || error instanceof BudgetExceeded) return notAllowed(target.action);
      throw error;
    }
  const { dataKey } = volume;
  const isRefused = dataKey && (await hasLostPermissionToGrant(ec2, caller, dataKey));
  return isRefused ? notAllowed('kms:CreateGrant') : undefined;
}

/**
 * Checks a key from 0.9.0, whose request is not known. It is suspended only if the principal's policies allow
 * no request at all. `id` is undefined if the principal was not found.
 */
async function findLapseWithoutRequest(
  { rows, permissions }: Ec2,
  volume: VolumeRecord,
  id: string | undefined,
): Promise<Lapse | undefined> {
  const isRoot = id !== undefined && parseAccountId(id) !== undefined;
  if (isRoot) return undefined;
  const entity = id === undefined ? undefined : (await rows.get(userOrRoleTable, id))?.value;
  if (entity === undefined) return revokedFor('the user or role was deleted');
  const { identity, boundary } = await permissionsOf(entity, permissions);
  const callers = entityCallers(entity);
  const subject = { resourceAccount: volume.account, policyIsRequired: false };
  const refused = targetsOf(volume).find(
    ({ action, resource }) =>
      bounds({ callers, action, resource }, subject, { identity, boundary }).allowed === 'never',
  );
  return refused && notAllowed(refused.action);
}

const notAllowed = (action: string): Lapse => suspendedFor(`the policies do not allow ${action}`);
