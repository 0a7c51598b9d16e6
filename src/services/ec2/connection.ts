/** GetVolumeConnection, an operation of the `lockholm` service. */

import { ServiceError } from '../../core/errors.ts';
import type * as model from '../../core/shapes/lockholm.ts';
import { principalArnOf } from '../../platform/auth/principal-of.ts';
import type { Stored } from '../../platform/database/rows-contract.ts';
import { operationsOf } from '../../platform/service/operation.ts';
import { VolumeError } from '../../volume-host/errors.ts';
import type { Ec2 } from './ec2.ts';
import { incorrectState, rethrowForClient } from './errors.ts';
import { openKey, requireRightToGrant } from './keys.ts';
import { recordRead } from './provenance.ts';
import { arnOf } from './resources.ts';
import { onAttachment } from './rules/targets.ts';
import { type VolumeRecord, volumeTable } from './tables.ts';

const MAX_KEY_HOLDERS = 100;

const notAttached = (id: string) =>
  incorrectState(`Volume '${id}' is not attached. Attach it first, with aws ec2 attach-volume.`);

/** The pre-shared key gives access to the plaintext, so the caller needs every permission that attaching needs. */
export const getVolumeConnection = operationsOf<typeof model, { readonly ec2: Ec2 }>()(
  'GetVolumeConnection',
  {
    on: (input, call, { ec2 }) => onAttachment(input, call, ec2, 'ec2:AttachVolume'),
    // It adds no action to those of EC2.
    actions: [],
    accepts: 'all',
    audit: ['VolumeId'],
    readOnly: false,
    async run(_input, call, found: Stored<VolumeRecord>, { ec2 }) {
      const { id, attachment, dataKey } = found.value;
      if (attachment?.state !== 'attached') throw notAttached(id);
      if (dataKey) await requireRightToGrant(ec2, call.caller, dataKey);
      const keyHolders = [...new Set([...attachment.keyHolders, principalArnOf(call.caller)])];
      if (keyHolders.length > MAX_KEY_HOLDERS)
        throw new ServiceError(
          'LimitExceededException',
          `${MAX_KEY_HOLDERS} principals have the key of this attachment. Detach the volume and attach it again.`,
        );
      using key = await openKey(ec2, dataKey, arnOf(found.value));
      const { host, port, psk } = await ec2.attachments
        .serve(found.value, attachment, key.bytes)
        .catch((error: unknown) => {
          if (error instanceof VolumeError && error.code === 'state') throw notAttached(id);
          return rethrowForClient(error);
        });
      recordRead(call, found.value);
      await call.commit(
        volumeTable.update(found, { ...found.value, attachment: { ...attachment, keyHolders } }),
      );
      const Host = host === '0.0.0.0' || host === '::' ? ec2.volumeHost.machine : host;
      return { Host, Port: port, ExportName: id, Identity: attachment.id, PreSharedKey: psk.toString('hex') };
    },
  },
);
