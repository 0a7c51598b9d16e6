/** The address of a TCP listener. `host` is a name or an IP address, without brackets. */
export interface TcpAddress {
  readonly host: string;
  readonly port: number;
}

/** Returns `host:port`, with an IPv6 address in brackets. */
export const addressText = ({ host, port }: TcpAddress): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
