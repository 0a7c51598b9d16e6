/**
 * GetVolumeConnection and RevokeVolumeConnection, which issue and revoke the connection keys: the pre-shared
 * keys with which clients connect over TLS to an attached volume. Both belong to the `lockholm` service.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { accessDenied, ServiceError } from '@lockholm/base/errors';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { principalId } from '@lockholm/platform/auth/directory/principal-ids';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import { operationsOf, type Resolver } from '@lockholm/platform/service/operation';
import type { Ec2 } from '../dependencies.ts';
import { incorrectState, rethrowForClient } from '../errors.ts';
import { openKey, requirePermissionToGrant } from '../model/data-keys.ts';
import {
  hasPendingKeys,
  identityOf,
  principalsOf,
  validKeys,
  withKeysRevoked,
} from '../model/key-holders.ts';
import { recordRead } from '../model/provenance.ts';
import { type VolumeRecord, volumeTable } from '../model/rows.ts';
import { connectionTargets, volumeTarget } from '../requests/condition-keys.ts';
import { arnOf, findVolume, volumeResource } from '../resources.ts';
import { issueKey } from './shared/key-issuance.ts';

const operation = operationsOf<typeof model, { readonly ec2: Ec2 }>();

const notAttached = (id: string) =>
  incorrectState(`Volume '${id}' is not attached. Attach it first, with aws ec2 attach-volume.`);

type OnVolume = Resolver<{ readonly VolumeId: string }, Stored<VolumeRecord>, { readonly ec2: Ec2 }>;

const onVolume: OnVolume = async ({ VolumeId }, call, { ec2 }, action) => {
  const found = await findVolume(ec2.rows, call, VolumeId);
  return {
    resolved: () => volumeResource.require(found, VolumeId),
    targets: [volumeTarget(action, call, VolumeId, found?.value)],
  };
};

const onConnection: OnVolume = async ({ VolumeId }, call, { ec2 }) => {
  const found = await findVolume(ec2.rows, call, VolumeId);
  return {
    resolved: () => volumeResource.require(found, VolumeId),
    targets: connectionTargets(call, VolumeId, found?.value),
  };
};

/**
 * Returns the volume's address and the caller's connection key. The key gives access to the plaintext of a
 * volume that another machine may be using. So the caller needs this action as well as every permission that
 * attaching needs.
 */
export const getVolumeConnection = operation('GetVolumeConnection', {
  on: onConnection,
  accepts: 'all',
  audit: ['VolumeId', 'Replaces'],
  readOnly: false,
  async run({ Replaces }, call, found, { ec2 }) {
    const { id, attachment: before, dataKey } = found.value;
    if (before?.state !== 'attached') throw notAttached(id);
    // A federated user chooses its own name, so its key could not be traced to the user behind it.
    if (call.caller.type === 'FederatedUser')
      throw accessDenied('A federated user cannot hold the key of a volume. Call as a user or a role.');
    if (dataKey) await requirePermissionToGrant(ec2, call.caller, dataKey);
    const { attachment, number } = await issueKey(ec2, call, before, Replaces).catch(rethrowForClient);
    using key = await openKey(ec2, dataKey, arnOf(found.value));
    // Concurrent callers give the same new pre-shared key to the volume host, but only the caller whose
    // commit succeeds receives that key.
    const { host, port } = await ec2.attachments
      .serve(found.value, attachment, key.bytes)
      .catch((error: unknown) => {
        if (error instanceof VolumeError && error.code === 'state') throw notAttached(id);
        return rethrowForClient(error);
      });
    const psk = await ec2.attachments.presharedKey(attachment, number, key.bytes);
    const Identity = identityOf(attachment, number);
    recordRead(call, found.value);
    call.record.responseElements = { identity: Identity };
    const change = volumeTable.update(found, { ...found.value, attachment });
    await (hasPendingKeys(attachment)
      ? ec2.attachments.commitAndSettle(call, found.value, change)
      : call.commit(change));
    return {
      Host: host === '0.0.0.0' || host === '::' ? ec2.volumeHost.machine : host,
      Port: port,
      ExportName: id,
      Identity,
      PreSharedKey: psk.toString('hex'),
      Replaces,
    };
  },
});

/**
 * Revokes the keys of one principal, including those that it obtained through a role, and closes their
 * connections. If the volume host is unreachable, a job finishes the work.
 */
export const revokeVolumeConnection = operation('RevokeVolumeConnection', {
  on: onVolume,
  accepts: 'all',
  audit: ['VolumeId', 'Principal'],
  readOnly: false,
  async run({ Principal }, call, found, { ec2 }) {
    const { id, attachment } = found.value;
    if (attachment?.state !== 'attached') throw notAttached(id);
    // A renamed user is found by its id, and a deleted one by the ARN that it had.
    const uniqueId = (await principalId(new Directory(ec2.rows), Principal)) ?? null;
    const keys = validKeys(attachment);
    const numbers = keys
      .filter((key) => principalsOf(key).some((each) => each.arn === Principal || each.id === uniqueId))
      .map(({ number }) => number);
    if (numbers.length === 0) {
      const holders = [...new Set(keys.map(({ holder }) => holder.arn))];
      throw new ServiceError(
        'NotFoundException',
        `${Principal} has no key to revoke. The holders are: ${holders.join(', ') || 'none'}.`,
      );
    }
    const volume = { ...found.value, attachment: withKeysRevoked(attachment, numbers) };
    await ec2.attachments.commitAndSettle(call, volume, volumeTable.update(found, volume));
    const { revoking = [] } = (await findVolume(ec2.rows, call, id))?.value.attachment ?? {};
    return { Pending: revoking.some((number) => numbers.includes(number)) };
  },
});
