/**
 * Starts the web console's listener. It has its own origin, so that HTML pages stored in buckets cannot
 * access the console.
 */

import type { HttpHead } from '@lockholm/base/net/http-head';
import { isLoopback } from '@lockholm/base/net/loopback';
import { gitCloneShellSetup } from '@lockholm/base/processes/clone-exports';
import { HttpListener, type ListenerOptions } from '@lockholm/platform/api/http/listener';
import type { Protocol, Reply } from '@lockholm/platform/api/protocol';
import type { Authenticator } from '@lockholm/platform/auth/authenticator';
import { crossSiteScreen } from '@lockholm/platform/auth/dev/cross-site';
import { services } from '@lockholm/service-registry';
import { CONSOLE_ADDRESS } from '@lockholm/settings/console';
import type { Settings } from '@lockholm/settings/settings';
import { explainListenError, ListenError, listenOn, localEndpoint } from '../../startup/endpoint.ts';
import type { ConsoleConfig } from './config.ts';
import { consoleProtocols } from './protocols.ts';
import { ConsoleSite, securityHeaders } from './site.ts';

export interface RunningConsole {
  /** The URL at which browsers reach the console. */
  readonly url: string;
  readonly listener: HttpListener;
}

/**
 * Starts the console with the options of the API's listener. `sessions` authenticates sign-in links and their
 * sessions, and `roles` serves the call that lists the roles available to a single sign-on user. Resolves
 * with undefined if the console is off, or if its default address is taken. Rejects with ListenError if a
 * chosen address cannot be used.
 */
export async function startConsole(
  live: { readonly current: Settings },
  api: ListenerOptions,
  sessions: Authenticator,
  roles: Protocol,
): Promise<RunningConsole | undefined> {
  const { consoleListen, consoleUrl, listen } = live.current;
  // A server that was started with port 0 may run beside other servers, so by default it does not take the
  // console's fixed port.
  if (consoleListen === 'off' || (consoleListen === null && listen.port === 0)) return undefined;
  const address = consoleListen ?? CONSOLE_ADDRESS;
  // `exports` is a shell line that sets up the CLI of a Git clone. It contains local paths, so only a console
  // on loopback gets it.
  const exports = consoleUrl === null && isLoopback(address.host) && gitCloneShellSetup(live.current.data);
  const config = () => ({ ...configOf(live.current), ...(exports && { exports }) });
  const site = new ConsoleSite(config);
  const listener = new HttpListener({
    ...api,
    protocols: [roles, ...consoleProtocols(api.protocols, services, sessions)],
    screen: crossSiteScreen(live.current, 'console'),
    headers: () => securityHeaders(config()),
    page: (head) => site.answer(head),
  });
  try {
    const listening = listenOn(address, (where) => listener.listen({ ...where }));
    const port = await explainListenError(address, listening, '--console-listen');
    return { listener, url: consoleUrl ?? localEndpoint(address.host, port, api.tls ? 'https' : 'http') };
  } catch (error) {
    if (consoleListen !== null || !(error instanceof ListenError)) throw error;
    api.log.warn('the console is not served', { reason: error.message });
    return undefined;
  }
}

function configOf(settings: Settings): ConsoleConfig {
  const { regions, signIn: issuer, signInClient: clientId, signInAccount: account } = settings;
  return { regions, ...(issuer !== null && clientId !== null && { oidc: { issuer, clientId, account } }) };
}

const hostOf = (url: string): string => URL.parse(url)?.hostname.replace(/^\[|\]$/g, '') ?? '';

/** Sends a browser from the API's root to the console at `url`. Returns undefined for any other request. */
export function pointToConsole(
  head: HttpHead,
  url: string,
  isForBucket: (head: HttpHead) => boolean,
): Promise<Reply> | undefined {
  if (head.path !== '/' || head.query !== '' || !head.get('accept')?.includes('text/html')) return undefined;
  if (isForBucket(head)) return undefined;
  const host = hostOf(`http://${head.get('host')}`);
  if (isLoopback(host) || !isLoopback(hostOf(url)))
    return Promise.resolve({ status: 302, headers: ['Location', `${url}/`], body: '' });
  const body = `This is Lockholm's API. Its console is at ${url}, on the server's own machine.\n`;
  return Promise.resolve({ status: 200, contentType: 'text/plain; charset=utf-8', body });
}
