/** Signs in when the page loads, by the link in its address or by an earlier session. */
import { createStore } from '../api/store.ts';
import { isSignInLink, resumeSession, signInByLink } from './sign-in.ts';

/** Why the last attempt to sign in failed. */
export const signInError = createStore<Error | undefined>(undefined);

export async function attempt(signingIn: Promise<void>): Promise<void> {
  signInError.set(undefined);
  await signingIn.catch(signInError.set);
}

function redeemAddress(): Promise<void> {
  const link = location.hash;
  history.replaceState(null, '', location.pathname + location.search);
  return attempt(signInByLink(link));
}

export async function startSession(): Promise<void> {
  addEventListener('hashchange', () => isSignInLink(location.hash) && redeemAddress());
  if (isSignInLink(location.hash)) await redeemAddress();
  else resumeSession();
}
