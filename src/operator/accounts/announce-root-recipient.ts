/**
 * The operator operation that recovers access to an account on a server with custodians (the people who must
 * approve sensitive operations). New root access keys are then encrypted to the account's recipient, a public
 * key for the encryption tool age. If the owner has lost the matching private key too, the custodians can
 * announce a new recipient.
 */

import { accountId, isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { DAY_MS } from '@lockholm/base/clock';
import { validationError } from '@lockholm/base/errors';
import { assertDefined, parseAccountId, rootArn } from '@lockholm/base/ids';
import { type Account, accountTable } from '@lockholm/platform/auth/accounts';
import { accessKeysOf } from '@lockholm/platform/auth/damaged-owners';
import { getLastRestore, suspendingRestore } from '@lockholm/platform/auth/suspension/restore-record';
import { getTheft, isSecured } from '@lockholm/platform/auth/theft';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import {
  ageRecipient,
  findFirstRecipient,
  NOTICE_DAYS,
  recipientAt,
  recipientTable,
  requireRecipient,
} from '@lockholm/platform/service/custodians/recipients';
import { noSuchAccount } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { noCustodians } from '../custodians/gate.ts';
import type { OperatorParts } from '../parts.ts';

/**
 * Replaces the age recipient of an account that has lost all its keys, after a delay in which the account can
 * object.
 */
export const announceRootRecipient = ({ rows, clockGuard }: Pick<OperatorParts, 'rows' | 'clockGuard'>) =>
  operatorOperation({
    name: 'AnnounceRootRecipient',
    input: structure({ AccountId: accountId, Recipient: ageRecipient }),
    output: structure({ Effective: text }),
    readOnly: false,
    approval: {
      async describe({ AccountId, Recipient }) {
        await requireRecipient(Recipient);
        const account = (await rows.get(accountTable, AccountId))?.value;
        if (account === undefined) throw noSuchAccount(AccountId);
        const effects = [
          `Announce to account ${AccountId} (${JSON.stringify(account.name)}) that its age recipient will be ${Recipient}.`,
          `Unless the account objects within ${NOTICE_DAYS} days, the holder of that age key can then be given its root access keys.`,
          ...(await checkSuspension(rows, account)),
          ...(await inactiveKeys(rows, AccountId)),
        ];
        const stored = await rows.get(recipientTable, AccountId);
        return { effects, accounts: [account.id], boundTo: [stored?.version ?? 0] };
      },
    },
    audit: ['AccountId', 'Recipient'],
    async run({ AccountId, Recipient: recipient }, call) {
      if (call.approved === undefined) throw noCustodians();
      const stored = await rows.get(recipientTable, AccountId);
      const time = await clockGuard.trustedTime(call.time);
      const account = assertDefined(parseAccountId(AccountId), 'account id');
      // Keep the recipient that the custodians have confirmed so far, because it still applies if the account
      // objects.
      const confirmed = await findFirstRecipient(rows, account);
      const current = { ...(confirmed && { confirmed }), ...recipientAt(stored?.value, time) };
      const effective = call.time + NOTICE_DAYS * DAY_MS;
      call.record.resources.push(...call.record.owners.map(rootArn));
      call.record.responseElements = { effective: isoTime(effective) };
      await call.commit(
        recipientTable.upsert(AccountId, stored, { ...current, announced: { recipient, effective } }),
      );
      return { Effective: isoTime(effective) };
    },
  });

/**
 * Rejects for a suspended account, because it cannot object. The exception is an account that must be secured
 * before it can be resumed: that needs a new root access key, and so a recipient. For such an account,
 * returns a warning for the approvers.
 */
async function checkSuspension(rows: Rows, account: Account): Promise<readonly string[]> {
  const restore = (await getLastRestore(rows))?.value;
  const isByOperator = account.suspendedSince !== undefined;
  if (!isByOperator && suspendingRestore(account, restore) === undefined) return [];
  const theft = await getTheft(rows);
  if (isByOperator || theft === undefined || isSecured(theft, account))
    throw validationError(`Account ${account.id} is suspended, so it could not object. Resume it first.`);
  // Require the promotion, because one operator can restore a copy to a time at which the account was not yet
  // secured.
  if (restore?.promoted === 'no')
    throw validationError('Promote this server first: run lockholm recover with the same --data.');
  return [
    'The account is suspended after a compromise, so it cannot object. Confirm the recipient with its owner.',
  ];
}

/**
 * Returns a warning for approvers if the account has inactive access keys. One operator alone can deactivate
 * keys, and so keep the account from objecting.
 */
async function inactiveKeys(rows: Rows, account: string): Promise<readonly string[]> {
  const statuses: string[] = [];
  for await (const { value } of accessKeysOf(rows, account)) statuses.push(value.status);
  const { length } = statuses.filter((status) => status === 'Inactive');
  return length === 0
    ? []
    : [
        `The account cannot object with its inactive access keys: ${length} of ${statuses.length}. Find out who deactivated them.`,
      ];
}
