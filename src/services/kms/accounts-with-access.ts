/** Finds the accounts that could use a key through its policy or grants. See platform/auth/other-accounts.ts. */
import type { KeyUsageType } from '../../core/shapes/kms.ts';
import { TimeSlice } from '../../core/time-slice.ts';
import type { Directory } from '../../platform/auth/directory/directory.ts';
import { accountOf, allowsAccount, otherAccounts } from '../../platform/auth/other-accounts.ts';
import type { GrantRecord, Grants } from './grants.ts';
import { arnOf, type KeyRecord } from './key.ts';
import { keyAccess, parseKeyPolicy, rootAccess } from './key-access.ts';

export interface AccountsWithAccess {
  /** Whether any principal in the key's own account could use it, or change its policy. */
  readonly own: boolean;
  /** The ids of other accounts, or `*` for every account. */
  readonly others: readonly string[];
}

interface Parts {
  readonly grants: Pick<Grants, 'list'>;
  readonly directory: Directory;
}

/** The actions that decrypt, sign or derive with a key. MANAGE and GRANT let a principal obtain them. */
const uses: Readonly<Record<KeyUsageType, readonly string[]>> = {
  ENCRYPT_DECRYPT: ['kms:Decrypt', 'kms:ReEncryptFrom'],
  SIGN_VERIFY: ['kms:Sign'],
  GENERATE_VERIFY_MAC: ['kms:GenerateMac'],
  KEY_AGREEMENT: ['kms:DeriveSharedSecret'],
  ENCAPSULATE_DECAPSULATE: ['kms:Decapsulate'],
};
const MANAGE = 'kms:PutKeyPolicy';
const GRANT = 'kms:CreateGrant';

/** Returns the accounts that could use the key's secret, or could give themselves permission to. */
export async function accountsWithAccess(key: KeyRecord, parts: Parts): Promise<AccountsWithAccess> {
  const actions = [...uses[key.usage], GRANT];
  // The policy of an AWS managed key is fixed, and lets the account's services use it.
  if (key.manager === 'AWS') return { own: true, others: [] };
  const [own, others] = await Promise.all([
    isOpenToOwn(key, [...actions, MANAGE], parts),
    othersOf(key, actions, parts),
  ]);
  return { own, others };
}

async function isOpenToOwn(
  key: KeyRecord,
  actions: readonly string[],
  { grants, directory }: Parts,
): Promise<boolean> {
  if (actions.some((action) => rootAccess(key, action) !== undefined)) return true;
  const ownArn = `::${key.account}:`;
  for (const action of actions) {
    const found = await keyAccess(key, action, { grants }, directory);
    if (found.some(({ Principal }) => Principal === '*' || Principal.includes(ownArn))) return true;
  }
  return false;
}

async function othersOf(
  key: KeyRecord,
  actions: readonly string[],
  { grants, directory }: Parts,
): Promise<readonly string[]> {
  const { account } = key;
  const shared = { account, policy: parseKeyPolicy(key.policy), actions, resources: [arnOf(key)] };
  const found = new Set(await otherAccounts(shared, directory));
  const given: readonly GrantRecord[] =
    (key.grants ?? 0) === 0 ? [] : await grants.list(key, undefined, Number.MAX_SAFE_INTEGER, () => true);
  const slice = new TimeSlice();
  for (const { grantee, operations } of given) {
    await slice.yieldIfDue();
    const granted = actions.filter((action) => operations.some((name) => `kms:${name}` === action));
    const owner = granted.length === 0 ? undefined : await accountOf(grantee, directory);
    if (owner === undefined || owner === account || found.has(owner)) continue;
    if (allowsAccount([grantee], owner, { ...shared, actions: granted }, 'caller')) found.add(owner);
  }
  return found.has('*') ? ['*'] : [...found];
}
