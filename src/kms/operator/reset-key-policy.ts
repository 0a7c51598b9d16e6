import { defaultKeyPolicy } from '@lockholm/base/aws/default-key-policy';
import { structure, text } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { Kms } from '../dependencies.ts';
import { arnOf, type KeyRecord } from '../model/key.ts';
import { putKey } from '../model/key-writes.ts';
import { findNamedKey } from './find-key.ts';
import { findKeyManager } from './key-manager.ts';

/**
 * Lets the operator recover a key whose policy locks out all its administrators. It restores the default key
 * policy, but only if no principal can change the policy unconditionally. The audit event is committed with
 * the change, and is recorded in the account that owns the key.
 */
export const resetKeyPolicy = (kms: Kms) =>
  operatorOperation({
    name: 'ResetKeyPolicy',
    input: structure({ Key: text }),
    output: structure({ KeyArn: text }),
    readOnly: false,
    approval: {
      async describe({ Key }) {
        const { value: key, version } = await findNamedKey(Key, kms);
        await requireUnmanageable(key, kms);
        const effects = [
          `Replace the policy of ${arnOf(key)} with the default one.`,
          `The root of account ${key.account}, and everyone whom its IAM policies allow, can then use and delete the key.`,
        ];
        // `boundTo` ties the custodians' approval to this version of the key's database row.
        return { effects, account: key.account, accounts: [key.account], boundTo: [version] };
      },
    },
    audit: ['Key'],
    async run({ Key }, call) {
      const stored = await findNamedKey(Key, kms);
      const { value: key } = stored;
      const KeyArn = arnOf(key);
      call.record.resources.push(KeyArn);
      await requireUnmanageable(key, kms);
      const policy = defaultKeyPolicy(key.account);
      call.record.additionalEventData = { policy };
      await call.commit(putKey(stored, { policy }));
      return { KeyArn };
    },
  });

async function requireUnmanageable(key: KeyRecord, kms: Kms): Promise<void> {
  const KeyArn = arnOf(key);
  if (key.manager === 'AWS')
    throw new ServiceError('ValidationException', `${KeyArn} is an AWS managed key, whose policy is fixed.`);
  const manager = await findKeyManager(key, kms.rows);
  if (manager !== undefined)
    throw new ServiceError(
      'ValidationException',
      `${manager} can change the policy of ${KeyArn}, so an operator may not reset it.`,
    );
}
