/** Signs in when the console loads, with a sign-in link in the URL or by resuming an earlier session. */
import { createStore } from '../api/store.ts';
import { isSignInLink, resumeSession, signInByLink } from './sign-in.ts';

/** Why the last attempt to sign in failed. */
export const signInError = createStore<Error | undefined>(undefined);

export async function attempt(signingIn: Promise<void>): Promise<void> {
  signInError.set(undefined);
  await signingIn.catch(signInError.set);
}

/** Returns the URL's fragment, which has the sign-in link's secret, and removes it from the address bar. */
function takeLink(): string {
  const link = location.hash;
  history.replaceState(null, '', location.pathname + location.search);
  return link;
}

/**
 * Returns whether another web page opened the console. Its sign-in link must not be used: a hostile tenant
 * could sign the visitor in to the tenant's own account, and wait for the visitor to import key material
 * there.
 */
function isFromOtherPage(): boolean {
  const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
  return navigation?.serverTiming?.some(({ name }) => name === 'other-page') === true;
}

const FROM_OTHER_PAGE =
  'Another web page opened this sign-in link, so it was not used. If you made the link yourself, paste it into the address bar.';

export async function startSession(): Promise<void> {
  // Also accept a link that is pasted into this tab later. That is safe, because other pages have no handle
  // on this window, so only the user can change its fragment.
  addEventListener('hashchange', () => isSignInLink(location.hash) && attempt(signInByLink(takeLink())));
  if (!isSignInLink(location.hash)) return resumeSession();
  const link = takeLink();
  if (isFromOtherPage()) signInError.set(new Error(FROM_OTHER_PAGE));
  else await attempt(signInByLink(link));
}
