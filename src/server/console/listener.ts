/** The console's listener. It is an origin of its own, so that pages stored in buckets cannot reach into the console. */
import type { HttpHead } from '../../core/http-head.ts';
import { HttpListener, type ListenerOptions } from '../../platform/api/http/listener.ts';
import type { Reply } from '../../platform/api/protocol.ts';
import { services } from '../../services/index.ts';
import { explainListenError, ListenError, listenOn, localEndpoint } from '../endpoint.ts';
import type { ListenAddress, Settings } from '../settings/settings.ts';
import { consoleProtocols } from './protocols.ts';
import { ConsoleSite, SECURITY_HEADERS } from './site.ts';

const DEFAULT_ADDRESS: ListenAddress = { host: '127.0.0.1', port: 4567 };

export interface RunningConsole {
  readonly url: string;
  readonly listener: HttpListener;
  /** Sends a browser from the API's root to the console. Returns undefined for any other request. */
  redirect(head: HttpHead): Promise<Reply> | undefined;
}

/**
 * Starts the console with the options of the API's listener. Resolves with undefined if it is off, or if its default
 * address is taken. Rejects with ListenError if a chosen address cannot be used.
 */
export async function startConsole(
  settings: Settings,
  api: ListenerOptions,
): Promise<RunningConsole | undefined> {
  const { consoleListen, listen, regions } = settings;
  // A server on any free port shares its machine with others, so it takes no fixed port unasked.
  if (consoleListen === 'off' || (consoleListen === null && listen.port === 0)) return undefined;
  const address = consoleListen ?? DEFAULT_ADDRESS;
  const site = new ConsoleSite(() => ({ regions }));
  const listener = new HttpListener({
    ...api,
    protocols: consoleProtocols(api.protocols, services),
    headers: () => SECURITY_HEADERS,
    page: (head) => site.answer(head),
  });
  try {
    const listening = listenOn(address, (where) => listener.listen({ ...where }));
    const port = await explainListenError(address, listening, '--console-listen');
    const url = localEndpoint(address.host, port, api.tls === undefined ? 'http' : 'https');
    return { listener, url, redirect: (head) => redirect(head, url, settings.s3Domain) };
  } catch (error) {
    if (consoleListen !== null || !(error instanceof ListenError)) throw error;
    api.log.warn('the console is not served', { reason: error.message });
    return undefined;
  }
}

function redirect(head: HttpHead, url: string, s3Domain: string | null): Promise<Reply> | undefined {
  const host = URL.parse(`http://${head.get('host')}`)?.hostname ?? '';
  const isBucket = s3Domain !== null && host.endsWith(`.${s3Domain}`);
  if (head.path !== '/' || head.query !== '' || isBucket || !head.get('accept')?.includes('text/html'))
    return undefined;
  return Promise.resolve({ status: 302, headers: ['Location', `${url}/`], body: '' });
}
