/**
 * The operations that read and set an account's default EBS encryption and default KMS key in a Region (EBS
 * user guide, "Enable Amazon EBS encryption by default").
 */
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { type Ec2, operation } from '../dependencies.ts';
import { MANAGED_KEY, resolveKey } from '../model/data-keys.ts';
import { findDefaults } from '../model/defaults.ts';
import { defaultsTable, type EncryptionDefaults } from '../model/rows.ts';
import { onRegion } from '../requests/condition-keys.ts';
import { rowId } from '../resources.ts';

const reading = { on: onRegion, accepts: 'all', audit: [], readOnly: true } as const;
const writing = { ...reading, readOnly: false } as const;

const responseOf = ({ isEnabled, keyArn = MANAGED_KEY }: EncryptionDefaults) => ({
  EbsEncryptionByDefault: isEnabled,
  KmsKeyId: keyArn,
});

const get = async (_input: unknown, call: ServiceCall, _found: null, { rows }: Ec2) =>
  responseOf((await findDefaults(rows, call)).defaults);

const set =
  (change: (before: EncryptionDefaults) => EncryptionDefaults): typeof get =>
  async (_input, call, _found, { rows }) => {
    const { defaults: before, row } = await findDefaults(rows, call);
    const defaults = change(before);
    await call.commit(defaultsTable.upsert(rowId(call, ''), row, defaults));
    return responseOf(defaults);
  };

export const getEbsEncryptionByDefault = operation('GetEbsEncryptionByDefault', { ...reading, run: get });
export const getEbsDefaultKmsKeyId = operation('GetEbsDefaultKmsKeyId', { ...reading, run: get });
export const enableEbsEncryptionByDefault = operation('EnableEbsEncryptionByDefault', {
  ...writing,
  run: set((before) => ({ ...before, isEnabled: true })),
});
export const disableEbsEncryptionByDefault = operation('DisableEbsEncryptionByDefault', {
  ...writing,
  run: set((before) => ({ ...before, isEnabled: false })),
});
export const resetEbsDefaultKmsKeyId = operation('ResetEbsDefaultKmsKeyId', {
  ...writing,
  run: set(({ isEnabled }) => ({ isEnabled })),
});
export const modifyEbsDefaultKmsKeyId = operation('ModifyEbsDefaultKmsKeyId', {
  ...writing,
  audit: ['KmsKeyId'],
  async run(input, call, found, ec2) {
    const keyArn = await resolveKey(ec2, call, input.KmsKeyId);
    return set((before) => ({ ...before, keyArn }))(input, call, found, ec2);
  },
});
