/**
 * Selects the hardware HSM ("device" in the code) that holds a cluster's keys. See docs/kms/hardware-hsms.md.
 */
import { DEVICE_NAME, DEVICE_TAG } from '@lockholm/base/aws/device-tag';
import type { Tag } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { deviceDigest } from '@lockholm/keys/hsm-host/devices';
import type { RunRequest } from '@lockholm/keys/hsm-host/messages';
import type { CloudHsm } from '../dependencies.ts';
import { invalidRequest, tagError } from '../errors.ts';
import type { BackupRecord } from '../model/backup.ts';
import type { ClusterRecord } from '../model/cluster.ts';

const findDevice = (name: string, account: string, parts: CloudHsm) =>
  parts.devices().find((device) => device.name === name && device.account === account);

/**
 * Returns the hardware HSM of a new cluster: that of its backup, or the one that its tags name. Throws if the
 * account may not use it. An HSM host on another machine checks this itself, when the hardware HSM's PIN is
 * entered.
 */
export function chosenDevice(
  tags: readonly Tag[],
  account: string,
  source: BackupRecord | undefined,
  parts: CloudHsm,
): string | undefined {
  const name = tags.find(({ Key }) => Key === DEVICE_TAG)?.Value;
  if (source !== undefined && name !== undefined && name !== source.device)
    throw invalidRequest(
      `The keys of the backup are not in the hardware HSM ${name}, and cannot be moved there.`,
    );
  if (source !== undefined || name === undefined) return source?.device;
  if (!DEVICE_NAME.test(name)) throw tagError(`The value of ${DEVICE_TAG} must be the name of a device.`);
  if (parts.host.usableBy(account).length === 0 && findDevice(name, account, parts) === undefined)
    throw invalidRequest(
      `This account has no device ${name}. The operator adds devices to the setting devices: docs/kms/hardware-hsms.md.`,
    );
  return name;
}

/**
 * Returns the hardware HSM's part of the request that asks an HSM host to run an HSM. A remote machine looks
 * the name up in its own configuration.
 */
export function deviceRequest(
  { device: name, account, elsewhere }: ClusterRecord,
  parts: CloudHsm,
): RunRequest['device'] {
  if (name === undefined) return undefined;
  const found = elsewhere === undefined ? findDevice(name, account, parts) : undefined;
  return { name, account, digest: found && deviceDigest(found) };
}
