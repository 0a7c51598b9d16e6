/** The operator's operations on accounts, their root credentials and their limits. */

import type { OperatorParts } from '../parts.ts';
import { announceRootRecipient } from './announce-root-recipient.ts';
import { createAccessKey } from './create-access-key.ts';
import { createAccount } from './create-account.ts';
import { findPeople } from './find-people.ts';
import { getJoinCode } from './get-join-code.ts';
import { getStorageUsage, recountStorage } from './get-storage-usage.ts';
import { listAccessKeys } from './list-access-keys.ts';
import { listAccounts } from './list-accounts.ts';
import { setStorageLimit } from './set-storage-limit.ts';
import { updateAccessKey } from './update-access-key.ts';

export const accountOperations = (parts: OperatorParts) =>
  [
    createAccount,
    listAccounts,
    createAccessKey,
    getJoinCode,
    listAccessKeys,
    findPeople,
    updateAccessKey,
    announceRootRecipient,
    getStorageUsage,
    recountStorage,
    setStorageLimit,
  ].map((operation) => operation(parts));
