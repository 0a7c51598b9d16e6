/** Defines an HTTP listener's limits on memory, time and connections, and their defaults. */
import type { Socket } from 'node:net';

/** Sizes are in bytes, and times in milliseconds. */
export interface ListenerLimits {
  readonly headerBytes: number;
  readonly headersMs: number;
  /** The total time allowed for a buffered body, and the idle timeout for a streamed one. */
  readonly requestMs: number;
  readonly keepAliveMs: number;
  /** The total bytes of partly received bodies, across all connections. */
  readonly bodyMemory: number;
  /**
   * How much of a body is read and discarded after an early response. Beyond that, the connection is closed.
   */
  readonly discardedBytes: number;
  /** The maximum number of connections; 0 for no limit. */
  readonly connections: number;
  readonly connectionsPerAddress: number;
  /**
   * Addresses and networks that many clients share, such as those of proxies. `connectionsPerAddress` does
   * not apply to them.
   */
  readonly sharedAddresses: readonly string[];
  /** The interval between `102 Processing` responses while an operation runs; 0 disables them. */
  readonly heartbeatMs: number;
  /**
   * For slow operations that send the start of their response early (a route's `opening`): the delay before
   * that start is sent, and the interval of the white space that follows.
   */
  readonly earlyAnswerMs: number;
  /**
   * How long a request waits for an unavailable PostgreSQL database. The setting `store-wait` applies if it
   * is shorter.
   */
  readonly databaseMs: number;
}

/** Longer than the idle timeouts of AWS SDKs and load balancers, so that they close the connection first. */
const KEEP_ALIVE_MS = 75_000;
export const standardLimits: ListenerLimits = {
  headerBytes: 16_384,
  headersMs: 15_000,
  requestMs: 60_000,
  keepAliveMs: KEEP_ALIVE_MS,
  bodyMemory: 128 * 1024 * 1024,
  // Larger than the default part size of common upload tools.
  discardedBytes: 64 * 1024 * 1024,
  connections: 0,
  connectionsPerAddress: Number.POSITIVE_INFINITY,
  sharedAddresses: [],
  heartbeatMs: 0,
  // The AWS SDK for C++ times out after 3 seconds.
  earlyAnswerMs: 2000,
  databaseMs: Number.POSITIVE_INFINITY,
};

/** How long a half-closed connection is still served. A client that has disconnected looks the same. */
const HALF_CLOSED_MS = 2000;

/** Returns whether a request should still run after it has waited `waitedMs` for the database. */
export const isAnswerWanted = (socket: Socket, waitedMs: number, { databaseMs }: ListenerLimits): boolean =>
  !socket.destroyed && waitedMs < (socket.readableEnded ? HALF_CLOSED_MS : databaseMs);
