/**
 * A server's end of one control connection to its key host. It also opens the lanes: one further connection
 * to each engine.
 */

import type { TLSSocket } from 'node:tls';
import { unmapAddress } from '@lockholm/base/net/dual-stack';
import { isLoopback } from '@lockholm/base/net/loopback';
import { Link } from '@lockholm/base/wire/link';
import { KEY_HOST, presharedKeyId } from '@lockholm/keys/hosts/preshared-key';
import { connectToHost } from '@lockholm/keys/hosts/tls';
import type { ListenAddress } from '@lockholm/settings/settings';
import {
  CONTROL_IDENTITY,
  type KeyHostMessages,
  keyHostErrors,
  keyHostMessages,
  laneIdentity,
} from './messages.ts';

export interface Connection {
  readonly call: Link<KeyHostMessages, 'refused'>['call'];
  /** Identifies the pre-shared key, and is not secret. */
  readonly keyId: string;
  /** Whether the key host has an address of this machine. */
  readonly isLocal: boolean;
  /** Aborts when the connection has ended. Its lanes end with it. */
  readonly ended: AbortSignal;
  /**
   * Resolves with a paused socket that leads to an engine. `ticket` is the one-time value that the key host
   * has issued for this connection.
   */
  openLane(ticket: string): Promise<TLSSocket>;
  close(): void;
}

/**
 * The time limit of a call. It is long, because a change of the seal runs the program of each unseal method
 * several times, and each run may take 30 seconds.
 */
const DEADLINE_MS = 10 * 60_000;

/**
 * Connects to a key host. Rejects if the key host cannot be reached. The connection ends when `stop` aborts.
 */
export async function connect(address: ListenAddress, psk: Buffer, stop: AbortSignal): Promise<Connection> {
  const ending = new AbortController();
  const ended = AbortSignal.any([stop, ending.signal]);
  const open = (identity: string) => connectToHost(address, { psk, identity }, KEY_HOST, ended);
  const socket = await open(CONTROL_IDENTITY);
  const { remoteAddress = '', localAddress } = socket;
  const link = new Link(socket, keyHostMessages, keyHostErrors, {
    closed: () => ending.abort(),
    deadlineMs: DEADLINE_MS,
    pauseWhenBlocked: false,
  });
  return {
    call: link.call.bind(link),
    keyId: presharedKeyId(psk),
    isLocal: remoteAddress === localAddress || isLoopback(unmapAddress(remoteAddress)),
    ended,
    openLane: (ticket) => open(laneIdentity(ticket)),
    close: () => link.close(),
  };
}
