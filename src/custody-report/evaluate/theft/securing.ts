/**
 * The steps that secure an account after a reported theft of the server's seal and data. They depend on how
 * the account's owner can get an access key that the attacker lacks.
 */

import type { TheftItem } from '@lockholm/base/aws/shapes/lockholm';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { SECURE_ACCOUNT } from '@lockholm/custody-rules/server-vocabulary';
import {
  issueRootKeyCommand,
  secureWithIssuedKeyCommands,
  secureWithNewKeyCommands,
} from '@lockholm/platform/auth/root-key-steps';
import { getLastRestore, suspendingRestore } from '@lockholm/platform/auth/suspension/restore-record';
import { getRules } from '@lockholm/platform/service/custodians/rules';
import type { TheftParts } from '../../collect/index.ts';

/** An item of the checklist after a theft. */
export interface ChecklistItem extends TheftItem {
  /** Sentences about the access or data that the steps take from others. They are shown before the steps. */
  readonly Impact: readonly string[];
}

type Parts = Pick<TheftParts, 'rows' | 'stolen'>;

/**
 * Whether the operator must issue the owner a new access key. Otherwise `lockholm account secure` obtains the
 * access key by itself: from the operator's socket, or encrypted to a public key that the owner has
 * registered.
 */
const needsIssuedKey = async ({ rows }: Parts, account: string): Promise<boolean> =>
  account !== FIRST_ACCOUNT && (await getRules(rows)) === undefined;

async function isSuspended({ rows, stolen }: Parts, id: string): Promise<boolean> {
  const account = stolen.accounts.find((each) => each.id === id);
  const restore = await getLastRestore(rows);
  return account !== undefined && suspendingRestore(account, restore?.value) !== undefined;
}

/**
 * Returns the steps for the owner of an unsecured account. If a restore has suspended the account, its old
 * access keys no longer work, so the steps obtain a new key.
 */
export async function securingSteps(parts: Parts, account: string): Promise<readonly string[]> {
  if (await needsIssuedKey(parts, account)) return secureWithIssuedKeyCommands(account);
  if (!(await isSuspended(parts, account))) return [SECURE_ACCOUNT];
  return secureWithNewKeyCommands(account, (await getRules(parts.rows)) !== undefined);
}

/** Returns what the operator must do before a tenant can follow its steps, if anything. */
export async function findOwnerToContact(parts: Parts, account: string): Promise<readonly ChecklistItem[]> {
  if (account === FIRST_ACCOUNT || parts.stolen.isSecured(account)) return [];
  const Steps = (await needsIssuedKey(parts, account))
    ? [
        issueRootKeyCommand(account),
        'Give the owner that file over a private channel, and its part of this list.',
      ]
    : ['Contact the owner, and give it its part of this list.'];
  return [
    {
      Kind: 'server',
      Name: `owner of ${account}`,
      Why: 'It may not know of the theft, because the server sends no messages. This stays listed until the account is secured.',
      Impact: [],
      Steps,
    },
  ];
}
