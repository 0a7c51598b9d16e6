/**
 * The types through which the rest of the server configures, calls and observes the request pipeline
 * (pipeline.ts).
 */
import type { Caller } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import type { ServiceError } from '@lockholm/base/errors';
import type { Region } from '@lockholm/base/ids';
import type { Log } from '@lockholm/base/log';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Client } from '@lockholm/base/net/trusted-proxies';
import type { EncodedEvent, EventFacts, Journal } from '../audit/contract.ts';
import type { Authorizer } from '../auth/authorizer.ts';
import type { Rows, RowsChange } from '../database/rows-contract.ts';
import type { PipelineCall } from './call.ts';
import type { JournalBudget } from './journal-budget.ts';
import type { Ledger } from './ledger.ts';
import type { BoundOperation, Fields } from './services.ts';

export interface PipelineParts {
  /** The database. */
  readonly rows: Rows;
  /** Stores the audit log. */
  readonly journal: Journal;
  /** Limits audit events. If absent, no call is throttled for the size of its events. */
  readonly budget?: JournalBudget;
  /** Enforces storage limits. If absent, no change is refused for its size. */
  readonly ledger?: Pick<Ledger, 'commit'>;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly authorizer: Authorizer;
  readonly clock: Clock;
  readonly log: Log;
  /** Returns the client's address and TLS version, taking trusted proxies into account. */
  readonly clientOf: (head: HttpHead) => Client;
  /**
   * Waits for the changes of other nodes. In a high-availability cluster, every call first awaits this
   * (database/catch-up.ts).
   */
  readonly catchUp?: (() => Promise<void>) | undefined;
  /**
   * Runs before each batch of a long response, such as a download. If it throws, the connection is closed.
   */
  readonly whileStreaming?: (call: PipelineCall) => void;
  /** Rejects if the caller's account is suspended. */
  readonly beforeResolve?: (call: PipelineCall) => Promise<void> | undefined;
  /**
   * Runs before each commit, and returns conditions for it. Rejects if the caller's credential was revoked
   * since it was authenticated (auth/revocation.ts).
   */
  readonly checkCredential?: (call: PipelineCall) => Promise<RowsChange> | undefined;
  /**
   * Delays a successful response until the data that it depends on is backed up. If it rejects, the call
   * fails.
   */
  readonly beforeAnswer?: (call: PipelineCall) => Promise<void> | undefined;
}

/** A call from within Lockholm, on behalf of a user or of Lockholm itself. */
export interface InternalRequest {
  readonly bound: BoundOperation;
  readonly caller: Caller;
  readonly region: Region;
  /** The decoded input: blobs are Uint8Array, and timestamps are milliseconds since the epoch. */
  readonly input: Fields;
  /**
   * The address and user agent that policies and the audit log see. Both default to the name of the calling
   * service.
   */
  readonly sourceIp?: string;
  readonly userAgent?: string;
  /**
   * The client's TLS version, if the call only relays a client's request. If it is omitted, policies that
   * require TLS allow the call.
   */
  readonly tlsVersion?: string | undefined;
  /** The id that the resource created by this call must get, instead of a random id. */
  readonly chosenId?: string;
}

/**
 * Receives each external call with its duration in milliseconds, and its error if it failed. It MUST NOT
 * throw.
 */
export type CallObserver = (bound: BoundOperation, ms: number, error: ServiceError | undefined) => void;
