/**
 * The operator operation that creates an account. On a server with custodians (the people who must approve
 * sensitive operations), it needs their approval. The new access keys are then encrypted to the owner's
 * *recipient*, a public key for the encryption tool age, so that the operator never sees them.
 */

import { accountId, displayName, structure, text } from '@lockholm/base/aws/operator-shapes';
import { encryptToRecipient } from '@lockholm/base/crypto/age';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { type AccountId, assertDefined, OPERATOR_ACCOUNT, parseAccountId, rootArn } from '@lockholm/base/ids';
import { getAccount, newAccount, newAccountId } from '@lockholm/platform/auth/accounts';
import { ADMINISTRATOR, newAdministrator } from '@lockholm/platform/auth/administrator';
import { joinChanges } from '@lockholm/platform/database/table';
import {
  ageRecipient,
  recipientTable,
  requireRecipient,
} from '@lockholm/platform/service/custodians/recipients';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';
import { accessKeySecret, secretOf } from './access-key-secret.ts';
import { formatJoinFile, joinEffects, joinMemberNames, joinMembers } from './joining.ts';

/**
 * Creates an account with an administrator user, and access keys for that user and for the account's root.
 * Only this response has the secrets.
 */
export const createAccount = (parts: OperatorParts) =>
  operatorOperation({
    name: 'CreateAccount',
    input: structure(
      {
        Name: displayName,
        /** The default is a random id. */
        AccountId: accountId,
        Recipient: ageRecipient,
        ...joinMembers,
      },
      ['Name', 'AccountId', 'Recipient', ...joinMemberNames],
    ),
    output: structure(
      {
        AccountId: accountId,
        Name: displayName,
        /** The access key of the account's root. */
        AccessKey: accessKeySecret,
        Administrator: structure({ UserName: text, AccessKey: accessKeySecret }),
        JoinFile: { type: 'string', sensitive: true },
        /**
         * With custodians, this replaces both access keys. It is the encrypted *join file*, which has the
         * keys and the server's endpoint and CA.
         */
        EncryptedCredentials: text,
      },
      ['AccessKey', 'Administrator', 'JoinFile', 'EncryptedCredentials'],
    ),
    readOnly: false,
    approval: {
      async describe({ Name, AccountId, Recipient, ...join }) {
        const id = requestedId(AccountId);
        if (id === undefined) throw validationError('With custodians, a new account needs an id.');
        if (Recipient === undefined)
          throw validationError(
            "With custodians, a new account needs its owner's age recipient (--recipient). The owner gets one with: lockholm login --new-key",
          );
        if ((await getAccount(parts.rows, id)) !== undefined) throw alreadyExists(id);
        await requireRecipient(Recipient);
        const effects = [
          `Create account ${id}, named ${JSON.stringify(Name ?? id)}.`,
          `Encrypt its access keys to ${Recipient}. The holder of that age key owns the account.`,
          ...joinEffects(join),
        ];
        return { effects, accounts: [id], boundTo: [] };
      },
    },
    audit: ['Name', 'AccountId', 'Recipient', 'Endpoint'],
    async run(input, call) {
      const { rows, engine, clock } = parts;
      const id = requestedId(input.AccountId) ?? randomId();
      if ((await getAccount(rows, id)) !== undefined) throw alreadyExists(id);
      const made = await newAccount(engine, clock, id, input.Name ?? id);
      const administrator = await newAdministrator({ rows, engine, clock }, id);
      const { accessKeyId } = made.accessKey;
      call.record.resources.push(rootArn(id));
      call.record.responseElements = {
        accountId: id,
        accessKeyId,
        administratorAccessKeyId: administrator.accessKey.accessKeyId,
      };
      const change = joinChanges(made.change, administrator.change);
      const joinFile = () =>
        formatJoinFile(parts, input, made.account, {
          administrator: administrator.accessKey,
          root: made.accessKey,
        });
      const { Recipient: recipient } = input;
      if (recipient !== undefined) {
        if (call.approved === undefined)
          throw validationError(
            'This server has no custodians, so it needs no recipient. Omit --recipient, and write the file for the owner with --out FILE.',
          );
        const EncryptedCredentials = await encryptToRecipient(recipient, await joinFile());
        await call.commit(joinChanges(change, recipientTable.insert(id, { recipient })));
        return { AccountId: id, Name: made.account.name, EncryptedCredentials };
      }
      const file = input.WithJoinFile && { JoinFile: await joinFile() };
      await call.commit(change);
      return {
        ...file,
        AccountId: id,
        Name: made.account.name,
        AccessKey: secretOf(made.accessKey),
        Administrator: { UserName: ADMINISTRATOR, AccessKey: secretOf(administrator.accessKey) },
      };
    },
  });

function requestedId(AccountId: string | undefined): AccountId | undefined {
  if (AccountId === undefined) return undefined;
  if (AccountId === OPERATOR_ACCOUNT) throw alreadyExists(OPERATOR_ACCOUNT);
  return assertDefined(parseAccountId(AccountId), 'account id');
}

function randomId(): AccountId {
  const id = newAccountId();
  return id === OPERATOR_ACCOUNT ? randomId() : id;
}

const alreadyExists = (id: AccountId): ServiceError =>
  new ServiceError(
    'AlreadyExistsException',
    id === OPERATOR_ACCOUNT
      ? `Account ${id} is reserved for the operator.`
      : `Account ${id} exists. For a further access key: lockholm account create-access-key ${id}`,
  );
