/** Creates a KMS key from the input of a form. */
import { ApiError, NoAnswerError } from '../../api/error.ts';
import { kms } from '../../api/kms.ts';
import { useIdentity } from '../../api/session.ts';
import { notify, warn } from '../../components/notifications.tsx';
import { ALIAS_EXISTS } from '../alias-field.tsx';
import { fullAlias } from '../key.tsx';
import { type KeyDraft, requestOf } from './draft.ts';

/** Returns the root ARN of the user's account, which a new key's policy names. */
export function useRootArn(): string {
  const { account, arn } = useIdentity();
  return `arn:${arn.split(':')[1]}:iam::${account}:root`;
}

/**
 * Creates the key and its alias, and returns the key's id. A key cannot be deleted immediately, so the alias
 * is checked first. If CreateAlias still fails, that is only a warning, so that the user does not retry and
 * create a second key.
 */
export async function createKey(draft: KeyDraft, root: string): Promise<string> {
  const AliasName = draft.alias && fullAlias(draft.alias);
  if (AliasName && (await kms.call('DescribeKey', { KeyId: AliasName }).catch(() => undefined)))
    throw new ApiError(ALIAS_EXISTS, `Another key has the alias ${AliasName}.`, 400);
  const TargetKeyId = (await kms.call('CreateKey', requestOf(draft, root))).KeyMetadata?.KeyId ?? '';
  try {
    if (AliasName) await kms.call('CreateAlias', { AliasName, TargetKeyId });
    notify(
      draft.origin === 'EXTERNAL' ? 'The key was created. Now import its material.' : 'The key was created.',
    );
  } catch (error) {
    warn(
      error instanceof NoAnswerError
        ? 'The key was created, but the server did not confirm its alias. Check the Aliases tab.'
        : `The key was created, but its alias was not. ${(error as Error).message}`,
    );
  }
  return TargetKeyId;
}
