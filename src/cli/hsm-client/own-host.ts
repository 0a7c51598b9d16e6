/**
 * Finds the HSMs that a tenant's HSM host runs on this machine.
 *
 * The server reports each HSM at the address at which the server reaches it. Behind NAT, that is the router's
 * address, and many routers do not forward to it from the inside. Commands on the host therefore use the
 * address on which the host listens. A hostile server gains nothing by naming other HSMs, because the command
 * then still connects to this machine.
 */

import { join } from 'node:path';
import type * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { assertDefined, parseAccountId } from '@lockholm/base/ids';
import { addressText } from '@lockholm/base/net/address';
import { HSM_HOST } from '@lockholm/keys/hosts/preshared-key';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import { tenantMachineId } from '@lockholm/keys/hsm-host/tenant-machine-id';
import type { ApiClient } from '../client/api-client.ts';
import { describeMachine } from '../client/key-host-client.ts';
import { ignoreError } from '../client/task.ts';
import { Failure } from '../terminal/failure.ts';
import { parseAddress } from './selection.ts';

/** An HSM as the server describes it. `LocalHost` is its IP address if it runs on this machine. */
export type LocatedHsm = cloudhsm.Hsm & { readonly LocalHost?: string };

/** Whether a host in the account's list is the one whose data folder has this `hostId`. */
export function isSameMachine({ MachineId, AddedBy }: model.HsmMachine, hostId: string | undefined): boolean {
  const account = assertDefined(parseAccountId(AddedBy.split(':')[4] ?? ''), 'account');
  return hostId !== undefined && MachineId === tenantMachineId(account, hostId);
}

/** Adds `LocalHost` to the HSMs of the host that is running on the command's data folder, if there is one. */
export async function locateHsms(
  api: ApiClient,
  hsms: readonly cloudhsm.Hsm[],
): Promise<readonly LocatedHsm[]> {
  const { data } = api.target;
  if (data === undefined || hsms.every(({ EniIp }) => !EniIp || isOwnAddress(parseAddress(EniIp).host)))
    return hsms;
  const host = await findRunningHost(data);
  if (host === undefined) return hsms;
  const listed = await api.call(model, 'ListHsmMachines', {}).catch(ignoreError('AccessDeniedException'));
  const { Clusters = [] } = listed?.Machines.find((machine) => isSameMachine(machine, host.id)) ?? {};
  const own = Clusters.flatMap(({ HsmIds }) => HsmIds);
  return hsms.map((hsm) => (own.includes(hsm.HsmId ?? '') ? withLocalHost(hsm, host.address) : hsm));
}

/** Also replaces the address in the HSM's message, which may suggest a command with `--hsm`. */
function withLocalHost(hsm: cloudhsm.Hsm, host: string): LocatedHsm {
  const StateMessage = hsm.StateMessage && withHsmsAt(hsm.StateMessage, host);
  return { ...hsm, LocalHost: host, ...(StateMessage !== undefined && { StateMessage }) };
}

/** Makes the commands in a message about one of this machine's HSMs connect to `host`. */
export const withHsmsAt = (message: string, host: string): string =>
  message.replaceAll(/(?<=--hsm )\S+:(\d+)/g, (_, port) => addressText({ host, port: Number(port) }));

export async function findRunningHost(data: string): Promise<{ id: string; address: string } | undefined> {
  const id = await readFileIfExists(join(data, HSM_HOST.mark)).catch(() => undefined);
  if (id === undefined) return undefined;
  try {
    const { host: address } = parseAddress((await describeMachine(data)).Address);
    return isOwnAddress(address) ? { id: id.trim(), address } : undefined;
  } catch (error) {
    if (error instanceof Failure) return undefined;
    throw error;
  }
}
