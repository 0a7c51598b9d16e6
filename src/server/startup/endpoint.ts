/**
 * Helpers for listen addresses: binding them, formatting the URL for clients, and explaining why listening
 * failed.
 */
import { isIPv6, type ListenOptions } from 'node:net';
import { listenOptions } from '@lockholm/base/net/dual-stack';
import type { ListenAddress } from '@lockholm/settings/settings';

/**
 * Returns the URL for clients on this machine. A listener on all addresses is reached at 127.0.0.1, because
 * `::` accepts IPv4 too, and `::1` does not exist where IPv6 is disabled.
 */
export function localEndpoint(host: string, port: number, scheme: 'http' | 'https' = 'http'): string {
  const reachable = host === '0.0.0.0' || host === '::' ? '127.0.0.1' : host;
  return `${scheme}://${hostAndPort({ host: reachable, port })}`;
}

/** Returns `host:port`, with an IPv6 address in brackets. */
export const hostAndPort = ({ host, port }: ListenAddress): string =>
  `${isIPv6(host) ? `[${host}]` : host}:${port}`;

/**
 * Listens on the host. For `localhost` that means both loopback addresses, because clients may try either
 * first; a machine without IPv6 has only one. Resolves with the port.
 */
export async function listenOn(
  address: ListenAddress,
  listen: (where: ListenOptions) => Promise<number | undefined>,
): Promise<number> {
  if (address.host !== 'localhost') return (await listen(listenOptions(address))) ?? address.port;
  const used = (await listen({ ...address, host: '127.0.0.1' })) ?? address.port;
  await listen({ ...address, host: '::1', port: used }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EADDRNOTAVAIL' && error.code !== 'EAFNOSUPPORT') throw error;
  });
  return used;
}

/** The server cannot listen on its address. The message includes advice for the operator. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
}

/** Resolves like `listening`, but converts a failure into a ListenError. */
export async function explainListenError<T>(
  address: ListenAddress,
  listening: Promise<T>,
  flag = '--listen',
): Promise<T> {
  try {
    return await listening;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = reasons[code ?? '']?.(address) ?? `cannot be listened on (${message})`;
    const choice = `or choose another address with ${flag}, such as 127.0.0.1:0 for any free port`;
    throw new ListenError(`${hostAndPort(address)} ${reason}, ${choice}`, { cause: error });
  }
}

const reasons: Readonly<Record<string, (address: ListenAddress) => string>> = {
  EADDRINUSE: () => 'is used by another program: stop that',
  EADDRNOTAVAIL: ({ host }) =>
    `cannot be listened on, because ${host} is not an address of this machine: add it`,
  ENOTFOUND: ({ host }) => `cannot be listened on, because the name ${host} does not resolve: fix that`,
  EACCES: ({ port }) => `cannot be listened on, because this user may not use port ${port}: allow it`,
};
