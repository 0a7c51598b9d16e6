/** Returns whether the host is reachable only from this machine. */
export const isLoopback = (host: string): boolean =>
  host === 'localhost' || host === '::1' || /^127(?:\.[0-9]{1,3}){3}$/.test(host);

/** Returns whether an address, or a network such as 127.0.0.0/8, has only loopback addresses. */
export function isLoopbackNetwork(network: string): boolean {
  const [address = '', bits = '128'] = network.split('/');
  return isLoopback(address) && Number(bits) >= (address === '::1' ? 128 : 8);
}

/** Returns whether requests to the URL leave this machine without TLS. */
export const crossesNetworkInPlaintext = ({ protocol, hostname }: URL): boolean =>
  protocol !== 'https:' && !isLoopback(hostname) && !['[::1]', '0.0.0.0', '[::]'].includes(hostname);
