/**
 * The credential with which a tenant's HSM host calls ReportHsmMachine.
 *
 * The host runs unattended, so a thief gets whatever credential it has. An access key would be too much: its
 * user is a principal of the account, whom any key policy or bucket policy may allow. This credential is
 * instead a bearer token that only one operation authenticates. It cannot change the machine's pre-shared key,
 * so the server refuses any other machine at an address that was reported with it.
 */

import { hash } from 'node:crypto';
import type { Call } from '@lockholm/base/aws/call';
import { randomBytes } from '@lockholm/base/crypto/random';
import { PARTITION, type Region } from '@lockholm/base/ids';
import { newAccessKeyId } from '@lockholm/platform/auth/access-keys';
import type { Authenticator } from '@lockholm/platform/auth/authenticator';
import { credentialOriginOf } from '@lockholm/platform/auth/people';
import { unrecognized } from '@lockholm/platform/auth/signature-errors';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { type MachineCredential, type TenantMachine, tenantMachineTable } from '../model/machine.ts';

/** Captures the credential, and within it the id of the machine's row. */
const BEARER = /^Bearer ((\d{12}\/machine_[0-9a-f]{24})\/[0-9a-f]{64})$/;

/** Returns a new credential for the machine with this row id, and the record that verifies it. */
export function createCredential(
  rowId: string,
  { caller, time }: Pick<Call, 'caller' | 'time'>,
): { readonly secret: string; readonly record: MachineCredential } {
  const secret = `${rowId}/${randomBytes(32).toString('hex')}`;
  const origin = { ...credentialOriginOf(caller), by: caller.arn, created: time };
  return { secret, record: { id: newAccessKeyId('HSMA'), hash: hash('sha256', secret), ...origin } };
}

/** Returns the authenticator of ReportHsmMachine. Its calls are logged in `region`. */
export const machineAuthenticator = (rows: Rows, region: Region): Authenticator => ({
  async authenticate(head) {
    const [, secret = '', rowId] = BEARER.exec(head.get('authorization') ?? '') ?? [];
    const machine = rowId === undefined ? undefined : (await rows.get(tenantMachineTable, rowId))?.value;
    // The time of this comparison can reveal only a part of a hash, which does not help to find the secret.
    if (machine?.credential?.hash !== hash('sha256', secret)) throw unrecognized();
    const { account, id, credential } = machine;
    const arn = `arn:${PARTITION}:lockholm::${account}:hsm-machine/${id}`;
    return {
      region,
      caller: { type: 'HsmMachine', account, arn, principalId: id, accessKeyId: credential.id },
    };
  },
});

export interface HeldCredential {
  readonly machine: Stored<TenantMachine>;
  readonly credential: MachineCredential;
}

/** Returns the usable credentials of an account's machines. Rejects with RowError if a row is damaged. */
export async function listMachineCredentials(
  rows: Rows,
  account: string,
): Promise<readonly HeldCredential[]> {
  const machines = await Array.fromAsync(scanAll(rows, tenantMachineTable, `${account}/`));
  return machines.flatMap((machine) => {
    const { credential, markedLost } = machine.value;
    return credential === undefined || markedLost !== undefined ? [] : { machine, credential };
  });
}

/** Returns the change that ends a machine's credential. The server keeps using the machine. */
export function endMachineCredential({ machine }: HeldCredential): RowsChange {
  const { credential: _, ...value } = machine.value;
  return tenantMachineTable.update(machine, value);
}
