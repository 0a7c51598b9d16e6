/**
 * GetRootRecipient and PutRootRecipient. With them, a tenant reads and sets its recipient: the `age` public
 * key to which the server encrypts the account's new root access keys.
 */

import { rootArn } from '@lockholm/base/ids';
import {
  recipientAt,
  recipientTable,
  requireRecipient,
} from '@lockholm/platform/service/custodians/recipients';
import { noResource } from '@lockholm/platform/service/resolvers';
import { withIamPermission } from './iam-permission.ts';
import { operation } from './operation.ts';

export const getRootRecipient = operation('GetRootRecipient', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  async run(_input, { account, time }, _, { rows, guard }) {
    const stored = await rows.get(recipientTable, account);
    const { recipient, announced } = recipientAt(stored?.value, await guard.trustedTime(time));
    return {
      ...(recipient !== undefined && { Recipient: recipient }),
      ...(announced && { Announced: { Recipient: announced.recipient, Effective: announced.effective } }),
    };
  },
});

/**
 * Sets or removes the recipient at once, and cancels any replacement that the custodians (who approve
 * sensitive operator actions) have announced.
 */
export const putRootRecipient = operation('PutRootRecipient', {
  // Require the permission to create a root access key, because the holder of the recipient's private key
  // receives the next root access key.
  on: withIamPermission('CreateAccessKey', rootArn),
  accepts: 'all',
  readOnly: false,
  // Only a valid recipient is logged, because an invalid one may be the private key.
  audit: [],
  async run({ Recipient: recipient }, call, _, { rows, guard }) {
    if (recipient !== undefined) await requireRecipient(recipient);
    const value = recipient === undefined ? {} : { recipient };
    call.record.responseElements = value;
    const stored = await rows.get(recipientTable, call.account);
    // Keep the record of the recipient that the custodians have confirmed. A tenant cannot change it.
    const { confirmed } = recipientAt(stored?.value, await guard.trustedTime(call.time));
    await call.commit(
      recipientTable.upsert(call.account, stored, { ...value, ...(confirmed && { confirmed }) }),
    );
  },
});
