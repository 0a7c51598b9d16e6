import { ServiceError } from '../../core/errors.ts';
import { type AccountId, assertDefined, parseAccountId, rootArn } from '../../core/ids.ts';
import { getAccount, newAccount, newAccountId } from '../../platform/auth/accounts.ts';
import { ADMINISTRATOR, newAdministrator } from '../../platform/auth/administrator.ts';
import { joinChanges } from '../../platform/database/table.ts';
import {
  OPERATOR_ACCOUNT,
  type OperatorOperation,
  operatorOperation,
} from '../../platform/service/operator/operation.ts';
import { accountId, displayName, structure, text } from '../../platform/service/operator/shapes.ts';
import type { OperatorParts } from '../parts.ts';
import { accessKeySecret, secretOf } from './access-key-secret.ts';

/**
 * Creates an account with an administrator, and access keys for it and the root. Only this response has the secrets.
 */
export const createAccount = ({ rows, engine, clock }: OperatorParts): OperatorOperation =>
  operatorOperation({
    name: 'CreateAccount',
    input: structure(
      {
        Name: displayName,
        /** Default: a random id. */
        AccountId: accountId,
      },
      ['Name', 'AccountId'],
    ),
    output: structure({
      AccountId: accountId,
      Name: displayName,
      /** The access key of the account's root. */
      AccessKey: accessKeySecret,
      Administrator: structure({ UserName: text, AccessKey: accessKeySecret }),
    }),
    readOnly: false,
    approval: 'none',
    audit: ['Name', 'AccountId'],
    async run(input, call) {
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
      await call.commit(joinChanges(made.change, administrator.change));
      return {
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
