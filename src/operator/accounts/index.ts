/** The operator's operations on accounts and their root credentials. */

import type { OperatorParts } from '../parts.ts';
import { announceRootRecipient } from './announce-root-recipient.ts';
import { createAccessKey } from './create-access-key.ts';
import { createAccount } from './create-account.ts';
import { listAccessKeys } from './list-access-keys.ts';
import { listAccounts } from './list-accounts.ts';
import { updateAccessKey } from './update-access-key.ts';

export const accountOperations = (parts: OperatorParts) =>
  [createAccount, listAccounts, createAccessKey, listAccessKeys, updateAccessKey, announceRootRecipient].map(
    (operation) => operation(parts),
  );
