/** Declares the alerts for custom key stores, and the conditions that raise them. */

import type { Problems } from '@lockholm/platform/service/problems';
import { findingAbout } from '@lockholm/platform/service/problems';
import type { AnyKeyStore } from './model/cloudhsm-key-store.ts';
import type { startKms } from './start.ts';

type StartedKms = Awaited<ReturnType<typeof startKms>>;
type KeyStoreStates = readonly {
  readonly account: string;
  readonly region: string;
  readonly id: string;
  readonly state: string;
  readonly error: string | undefined;
  /** The host of an external store's proxy, if the server may not call it. */
  readonly unlistedHost?: string | undefined;
}[];

const stateOf = ({ account, region, id, state, error }: AnyKeyStore) => ({
  account,
  region,
  id,
  state,
  error,
});

export const kmsProblems: Problems<StartedKms, KeyStoreStates> = {
  read: async ({ keyStores, proxies }) => [
    ...(await Array.fromAsync(keyStores.everywhere(), ({ value }) => stateOf(value))),
    ...(await keyStores.allExternal()).map((store) => ({
      ...stateOf(store),
      unlistedHost: proxies.findUnlistedHost(store),
    })),
  ],
  kinds: {
    KeyStoreUnusable: {
      level: 'critical',
      minutes: 5,
      summary: 'A custom key store has failed to connect, so its keys cannot be used.',
      advice:
        '`lockholm status` shows the error code. The tenant disconnects the key store, fixes the cause, and connects it again. ' +
        'See docs/reference/hsm.md for the error codes.',
      // A store without an active HSM connects automatically once it has one, and CloudHSM reports the cause.
      detect: (_, stores) =>
        stores
          ?.filter(({ state, error }) => state === 'FAILED' && error !== 'INSUFFICIENT_CLOUDHSM_HSMS')
          .map((store) => findingAbout(store)),
    },
    ExternalKeyStoreBlocked: {
      level: 'critical',
      minutes: 5,
      summary:
        '`xks-allow-list` lacks the host of a connected external key store, so its keys cannot be used.',
      advice:
        'If you trust the host, add the line that `lockholm doctor` shows to the list, and run `lockholm admin reload`. ' +
        'Otherwise have the tenant disconnect the key store.',
      detect: (_, stores) =>
        stores
          ?.filter(({ state, unlistedHost }) => state === 'CONNECTED' && unlistedHost)
          .map((store) => findingAbout(store, `${store.id} at ${store.unlistedHost}`)),
    },
    ExternalKeyStoreFailing: {
      level: 'warning',
      // One failed call marks its store as failing for 15 minutes. The alert waits longer, so that a single
      // failure raises no alert.
      minutes: 20,
      summary: 'The latest call to the proxy of a connected external key store has failed.',
      advice:
        'The server log has the endpoint and the cause. Check the network and `xks-allow-list`, and tell the tenant, who runs the proxy.',
      detect: ({ proxies }, stores) =>
        stores
          ?.filter(
            ({ id, state }) => state === 'CONNECTED' && proxies.outcomes.recentFailure(id) !== undefined,
          )
          .map((store) => findingAbout(store)),
    },
  },
};
