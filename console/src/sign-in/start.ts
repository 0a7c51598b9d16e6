/** Signs in when the page loads, by the link in its address or by an earlier session. */
import { createStore } from '../api/store.ts';
import { isSignInLink, resumeSession, signInByLink } from './sign-in.ts';

/** Why the last attempt to sign in failed. */
export const signInError = createStore<Error | undefined>(undefined);

export async function attempt(signingIn: Promise<void>): Promise<void> {
  signInError.set(undefined);
  await signingIn.catch(signInError.set);
}

function takeLink(): string {
  const link = location.hash;
  history.replaceState(null, '', location.pathname + location.search);
  return link;
}

/**
 * Another tenant's page could sign its visitor in to that tenant's account, and wait for key material to be
 * imported.
 */
function isFromOtherPage(): boolean {
  const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
  return navigation?.serverTiming?.some(({ name }) => name === 'other-page') === true;
}

const FROM_OTHER_PAGE =
  'Another web page opened this sign-in link, so it was not used. If you made the link yourself, paste it into the address bar.';

export async function startSession(): Promise<void> {
  // Other pages have no handle on this window, so only the user can change its fragment.
  addEventListener('hashchange', () => isSignInLink(location.hash) && attempt(signInByLink(takeLink())));
  if (!isSignInLink(location.hash)) return resumeSession();
  const link = takeLink();
  if (isFromOtherPage()) signInError.set(new Error(FROM_OTHER_PAGE));
  else await attempt(signInByLink(link));
}
