/**
 * The operator operation that returns the join code of an account. A new tenant compares it with the code
 * computed from its join file, which has the account's access keys and the server's endpoint and CA
 * (join-file.ts). That detects a file that was replaced on its way.
 */

import type { ApprovedAction } from '@lockholm/audit-verifier/approvals/actions';
import { accountId, structure, text } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { assertDefined, parseAccountId } from '@lockholm/base/ids';
import { listActions } from '@lockholm/platform/service/custodians/actions';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';
import { joinCodeOf } from './join-file.ts';
import { type JoinInput, joinAddress, joinMembers } from './joining.ts';

/**
 * Returns the verification code of the last join file (join-file.ts) that the custodians (the people who
 * approve sensitive operations) approved for an account.
 *
 * Only an action that has run counts. A requester can write any account, address or CA into a request, and
 * the server finds that out only when the request is run. A code that came from the request would therefore
 * confirm the requester's false values.
 */
export const getJoinCode = (parts: OperatorParts) =>
  operatorOperation({
    name: 'GetJoinCode',
    /** `Endpoint` and `CaBundle` replace those of the file, for an owner who joins with other values. */
    input: structure(
      { AccountId: accountId, Endpoint: joinMembers.Endpoint, CaBundle: joinMembers.CaBundle },
      ['Endpoint', 'CaBundle'],
    ),
    output: structure({
      Code: text,
      Recipient: text,
      Endpoint: text,
      Requester: text,
      /**
       * Whether the account's access keys were always encrypted to this recipient (an age public key). If
       * not, the holder of another recipient has had access keys of the account.
       */
      IsFirstRecipient: { type: 'boolean' },
    }),
    readOnly: true,
    audit: ['AccountId', 'Endpoint'],
    async run({ AccountId, Endpoint, CaBundle }) {
      const account = assertDefined(parseAccountId(AccountId), 'account id');
      const actions = await listActions(parts.rows, account);
      const last = actions.findLast((action) => recipientOf(action) !== undefined);
      if (last === undefined)
        throw validationError(
          `Account ${account} has no join code, because no approved request for its access keys has been run.`,
        );
      const recipient = assertDefined(recipientOf(last), 'recipient');
      const requested: JoinInput = last.statement.input;
      const { endpoint, ca } = await joinAddress(parts, requested);
      const address = { endpoint: Endpoint ?? endpoint, ca: CaBundle ?? ca };
      const creation = actions.find(({ statement }) => statement.operation === 'CreateAccount');
      return {
        Code: joinCodeOf({ account, ...address }, recipient),
        Recipient: recipient,
        Endpoint: address.endpoint,
        Requester: last.statement.requester,
        IsFirstRecipient:
          creation !== undefined && actions.every((each) => (recipientOf(each) ?? recipient) === recipient),
      };
    },
  });

/** Returns the recipient to which an action encrypted a join file, if it did. */
function recipientOf({ statement, recipient }: ApprovedAction): string | undefined {
  if (statement.operation === 'CreateAccount') return String(statement.input.Recipient);
  return statement.operation === 'CreateAccessKey' ? recipient : undefined;
}
