/**
 * The operator operation that suspends an account (docs/deployment/multi-tenancy.md#suspend-an-account). It records the
 * suspension in the account's row, from which every node enforces it
 * (platform/auth/suspension/states.ts).
 */

import { accountId, isoTime, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { rootArn } from '@lockholm/base/ids';
import { awaitSuspendedHsms, cloudHsmService } from '@lockholm/cloudhsm';
import { ec2Service } from '@lockholm/ebs';
import { accountTable } from '@lockholm/platform/auth/accounts';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import { joinChanges } from '@lockholm/platform/database/table';
import type { ServiceHost } from '@lockholm/platform/service/host';
import { noSuchAccount } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';
import { withdrawAnnouncement } from './withdraw-announcement.ts';

export interface SuspendParts {
  readonly suspension: Suspension;
  readonly host: ServiceHost;
}

/** How long the hosts of HSMs and volumes have to confirm that they have disconnected their clients. */
const HOST_WAIT_MS = 15_000;

/** Suspends an account. Repeating the call keeps the suspension, and asks the hosts again. */
export function suspendAccount(parts: OperatorParts, { suspension, host }: SuspendParts) {
  async function requireAccount(id: string) {
    const stored = await parts.rows.get(accountTable, id);
    if (stored === undefined) throw noSuchAccount(id);
    if (!suspension.serverAllows('production'))
      throw validationError('Promote this server first: run lockholm recover with the same --data.');
    return stored;
  }

  return operatorOperation({
    name: 'SuspendAccount',
    input: structure({ AccountId: accountId }),
    output: structure({
      AccountId: accountId,
      SuspendedSince: text,
      /** The ids of the HSMs on the tenant's own machines, which keep serving their clients. */
      TenantHsms: listOf(text),
      /** The ids of the HSMs and volumes whose hosts have not confirmed the suspension. */
      Unconfirmed: listOf(text),
    }),
    readOnly: false,
    approval: {
      async describe({ AccountId }) {
        const { id, name, deletionsHeldUntil = 0 } = (await requireAccount(AccountId)).value;
        const effects = [
          `Suspend account ${id} (${JSON.stringify(name)}), and disconnect the clients of its volumes and HSMs.`,
          'No account can use its keys and data until it is resumed. Nothing is deleted.',
        ];
        // Each resumption changes this time. The row's version would let the tenant void the request.
        return { effects, accounts: [id], boundTo: [deletionsHeldUntil] };
      },
    },
    audit: ['AccountId'],
    async run({ AccountId }, call) {
      const stored = await requireAccount(AccountId);
      const { suspendedSince = call.time } = stored.value;
      call.record.resources.push(rootArn(stored.value.id));
      const change = joinChanges(
        accountTable.update(stored, { ...stored.value, suspendedSince }),
        await withdrawAnnouncement(parts, AccountId),
      );
      // Reload after a failure too, because the change may have been committed nevertheless.
      await call.commit(change).finally(() => suspension.load());
      const { attachments } = await host.use(ec2Service);
      const [hsms, volumes] = await Promise.all([
        awaitSuspendedHsms(await host.use(cloudHsmService), AccountId, HOST_WAIT_MS),
        attachments.disconnectAccount(AccountId, HOST_WAIT_MS),
      ]);
      return {
        AccountId,
        SuspendedSince: isoTime(suspendedSince),
        TenantHsms: hsms.onTenantMachines,
        Unconfirmed: [...hsms.unconfirmed, ...volumes],
      };
    },
  });
}
