/**
 * Dual-stack listeners, which accept IPv4 and IPv6 connections on one socket. The kernel reports an IPv4 peer
 * of such a socket at an IPv4-mapped address, such as `::ffff:192.0.2.1` (RFC 4291, section 2.5.5.2).
 */
import type { ListenOptions } from 'node:net';

/**
 * Returns the options of `Server.listen` for an address. The host `::` means all addresses of the machine.
 * Without a host, Node binds to `::` for both families, or to `0.0.0.0` if the kernel has no IPv6.
 */
export const listenOptions = ({ host, ...others }: ListenOptions): ListenOptions =>
  host === '::' ? others : { host, ...others };

const MAPPED_IPV4 = /^::ffff:([0-9]{1,3}(?:\.[0-9]{1,3}){3})$/i;

/** Converts an IPv4-mapped address to its IPv4 form. Returns any other text unchanged. */
export const unmapAddress = (address: string): string => MAPPED_IPV4.exec(address)?.[1] ?? address;

/**
 * Returns the IP address of a socket's peer. An IPv4 peer has the same address on every kind of listener, so
 * policies, limits and logs do not depend on the listener. The result is empty for a Unix socket, and may be
 * empty after the connection has closed.
 */
export const peerAddress = (socket: { readonly remoteAddress?: string | undefined }): string =>
  unmapAddress(socket.remoteAddress ?? '');
