import { assertDefined, parseAccountId, rootArn } from '../../core/ids.ts';
import { newRootAccessKey } from '../../platform/auth/access-keys.ts';
import { accountTable } from '../../platform/auth/accounts.ts';
import { joinChanges } from '../../platform/database/table.ts';
import { noSuchAccount } from '../../platform/service/operator/not-found.ts';
import { type OperatorOperation, operatorOperation } from '../../platform/service/operator/operation.ts';
import { accountId, displayName, structure } from '../../platform/service/operator/shapes.ts';
import type { OperatorParts } from '../parts.ts';
import { accessKeySecret, secretOf } from './access-key-secret.ts';

/** Creates another root access key, to replace a lost one or to rotate one without downtime. */
export const createAccessKey = ({ rows, engine, clock }: OperatorParts): OperatorOperation =>
  operatorOperation({
    name: 'CreateAccessKey',
    input: structure({ AccountId: accountId, Name: displayName }, ['Name']),
    output: structure({ AccessKey: accessKeySecret }),
    readOnly: false,
    approval: 'none',
    audit: ['AccountId', 'Name'],
    async run({ AccountId, Name }, call) {
      const id = assertDefined(parseAccountId(AccountId), 'account id');
      const account = await rows.get(accountTable, id);
      if (account === undefined) throw noSuchAccount(id);
      const made = await newRootAccessKey(engine, clock, id, Name);
      call.record.resources.push(rootArn(id));
      call.record.responseElements = { accountId: id, accessKeyId: made.accessKeyId };
      await call.commit(joinChanges(accountTable.expect(account), made.change));
      return { AccessKey: secretOf(made) };
    },
  });
