/**
 * GetVolumeConnection and RevokeVolumeConnection, which issue and revoke the pre-shared keys with which
 * clients connect over TLS to an attached volume. Each principal gets its own key. Both belong to the
 * `lockholm` service.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { accessDenied, ServiceError } from '@lockholm/base/errors';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { principalArnOf } from '@lockholm/platform/auth/principal-of';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import { operationsOf, type Resolver } from '@lockholm/platform/service/operation';
import type { Ec2 } from '../dependencies.ts';
import { incorrectState, rethrowForClient } from '../errors.ts';
import { openKey, requirePermissionToGrant } from '../model/data-keys.ts';
import { holdersOf, identityOf, keyNumberOf } from '../model/key-holders.ts';
import { recordRead } from '../model/provenance.ts';
import { type VolumeRecord, volumeTable } from '../model/rows.ts';
import { onAttachment, volumeTarget } from '../requests/condition-keys.ts';
import { arnOf, findVolume, volumeResource } from '../resources.ts';

/** The most pre-shared keys that one attachment can ever have. */
const MAX_KEYS = 100;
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

/**
 * Requires the operation's own action on the volume, and `ec2:AttachVolume` on the volume and the instance.
 */
const onConnection: OnVolume = async (input, call, { ec2 }, action) => {
  const { resolved, targets } = await onAttachment(input, call, ec2, 'ec2:AttachVolume');
  return { resolved, targets: [...targets.slice(0, 1).map((volume) => ({ ...volume, action })), ...targets] };
};

/**
 * Returns the volume's address and the caller's pre-shared key. The pre-shared key gives access to the
 * plaintext of a volume that another machine may be using. So the caller needs this action as well as every
 * permission that attaching needs.
 */
export const getVolumeConnection = operation('GetVolumeConnection', {
  on: onConnection,
  accepts: 'all',
  audit: ['VolumeId'],
  readOnly: false,
  async run(_input, call, found, { ec2 }) {
    const { id, attachment: before, dataKey } = found.value;
    if (before?.state !== 'attached') throw notAttached(id);
    // A federated user chooses its own name, so its key could not be traced to the user behind it.
    if (call.caller.type === 'FederatedUser')
      throw accessDenied('A federated user cannot hold the key of a volume. Call as a user or a role.');
    if (dataKey) await requirePermissionToGrant(ec2, call.caller, dataKey);
    const holder = principalArnOf(call.caller);
    const number = keyNumberOf(before, holder) ?? before.keyHolders.length;
    if (number >= MAX_KEYS)
      throw new ServiceError(
        'LimitExceededException',
        `This attachment has had ${MAX_KEYS} connection keys. Detach the volume and attach it again.`,
      );
    const isNew = number === before.keyHolders.length;
    const attachment = isNew ? { ...before, keyHolders: [...before.keyHolders, holder] } : before;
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
    recordRead(call, found.value);
    await call.commit(volumeTable.update(found, { ...found.value, attachment }));
    return {
      Host: host === '0.0.0.0' || host === '::' ? ec2.volumeHost.machine : host,
      Port: port,
      ExportName: id,
      Identity: identityOf(attachment, number),
      PreSharedKey: psk.toString('hex'),
    };
  },
});

/**
 * Revokes one principal's key and closes its connections. If the volume host is unreachable, a job finishes
 * the work.
 */
export const revokeVolumeConnection = operation('RevokeVolumeConnection', {
  on: onVolume,
  accepts: 'all',
  audit: ['VolumeId', 'Principal'],
  readOnly: false,
  async run({ Principal }, call, found, { ec2 }) {
    const { id, attachment } = found.value;
    if (attachment?.state !== 'attached') throw notAttached(id);
    const number = keyNumberOf(attachment, Principal);
    if (number === undefined)
      throw new ServiceError(
        'NotFoundException',
        `${Principal} has no key to revoke. The holders are: ${holdersOf(attachment).join(', ') || 'none'}.`,
      );
    const { revoked = [], revoking = [] } = attachment;
    const volume = {
      ...found.value,
      attachment: { ...attachment, revoked: [...revoked, number], revoking: [...revoking, number] },
    };
    await ec2.attachments.commitAndSettle(call, volume, volumeTable.update(found, volume));
    const settled = (await findVolume(ec2.rows, call, id))?.value.attachment;
    return { Pending: settled?.revoking?.includes(number) ?? false };
  },
});
