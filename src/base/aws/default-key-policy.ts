import { type AccountId, rootArn } from '../ids.ts';

/** Returns AWS's default policy, which delegates all access to the account and its identity policies. */
export function defaultKeyPolicy(account: AccountId): string {
  return JSON.stringify(
    {
      Version: '2012-10-17',
      Id: 'key-default-1',
      Statement: [
        {
          Sid: 'Enable IAM User Permissions',
          Effect: 'Allow',
          Principal: { AWS: rootArn(account) },
          Action: 'kms:*',
          Resource: '*',
        },
      ],
    },
    null,
    2,
  );
}
