import { I18nProvider } from '@cloudscape-design/components/i18n';
import messages from '@cloudscape-design/components/i18n/messages/all.en';
import { QueryClient, QueryClientProvider } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { BrowserRouter } from 'react-router';
import { ApiError } from '../api/error.ts';
import { region, session, useRegion } from '../api/session.ts';
import { useStore } from '../api/store.ts';
import { notify } from '../components/notifications.tsx';
import { SignInDialog, SignInPage } from '../sign-in/pages.tsx';
import { Layout } from './layout.tsx';

// The browser's Back button leaves the page that a notification concerns, and can lead to another Region.
addEventListener('popstate', () => {
  notify(undefined);
  region.set(location.pathname.split('/')[1] ?? '');
});

export function App() {
  const current = useStore(session);
  const chosen = useRegion();
  return (
    <I18nProvider locale="en" messages={[messages]}>
      {current === undefined ? <SignInPage /> : <SignedIn key={`${current.arn} ${chosen}`} />}
      {current?.isExpired && <SignInDialog />}
    </I18nProvider>
  );
}

/**
 * Each principal and Region has its own instance, so that no cached data or form passes from one to another.
 */
function SignedIn() {
  const [client] = useState(createQueryClient);
  useEffect(() => () => notify(undefined), []);
  return (
    <QueryClientProvider client={client}>
      <BrowserRouter basename={`/${useRegion()}`}>
        <Layout />
      </BrowserRouter>
    </QueryClientProvider>
  );
}

const isThrottled = (error: Error): boolean =>
  error instanceof ApiError && /Throttl|SlowDown|RequestLimitExceeded/.test(error.code);

/**
 * Each call is an event in the account's log, so nothing is reloaded without a reason. A local server needs
 * no network.
 */
const createQueryClient = (): QueryClient =>
  new QueryClient({
    defaultOptions: {
      queries: {
        networkMode: 'always',
        staleTime: 10_000,
        refetchOnWindowFocus: false,
        retry: (failures, error) => failures < 4 && isThrottled(error),
      },
      mutations: { networkMode: 'always' },
    },
  });
