import { type Credentials, session } from '../api/session.ts';
import { sts } from '../api/sts.ts';

/** Checks the credentials with the server, and starts a session. Rejects with ApiError. */
export async function signIn(credentials: Credentials): Promise<void> {
  const { Account = '', Arn = '' } = await sts.call('GetCallerIdentity', {}, { credentials });
  session.set({ credentials, account: Account, arn: Arn });
}

export const signOut = (): void => session.set(undefined);
