/**
 * The request pipeline, which runs every API call through the same steps, whatever its protocol. If each
 * operation did its own checks, one that forgot a step could run without permission, or leave no trace in the
 * audit log.
 *
 * `#answer` authenticates a request. `#perform` then decodes and validates it, resolves the resources that it
 * names, authorizes it and runs it. The result is returned only once the call's audit event is durable.
 *
 * A request that fails authentication gets no event of its own, so that a client without credentials cannot
 * fill the disk. The exception is an offboarded SSO user, whose credentials still prove who sent the request
 * (auth/removed-person.ts).
 *
 * A call's change and its audit event are committed together. Before that commit, the call is authorized
 * again, its credential must still be valid, and a streamed body must have been verified in full. Calls
 * between services pass the same steps, except for authentication.
 */

import { newUuid } from '@lockholm/base/crypto/random-uuid';
import type { ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { EventLoopBatch } from '@lockholm/base/scheduling/event-loop-batch';
import { asParty } from '@lockholm/base/scheduling/party';
import { yieldIfBusy } from '@lockholm/base/scheduling/time-slice';
import type { EncodedEvent } from '../audit/contract.ts';
import type { Authenticated } from '../auth/authenticator.ts';
import { RemovedAttempts, RemovedPersonRefusal } from '../auth/removed-person.ts';
import { isConflict, retryConflicts } from '../database/conflict.ts';
import type { RowsChange } from '../database/rows-contract.ts';
import { type Committer, PipelineCall } from './call.ts';
import { CallMemory } from './call-memory.ts';
import { Counters } from './counters.ts';
import { tooManyEvents, toServiceError } from './errors.ts';
import { eventFacts } from './event-facts.ts';
import { internalFacts } from './internal-call.ts';
import { type Admission, partyOf } from './journal-budget.ts';
import { atLimitOf } from './limits.ts';
import type { CallObserver, InternalRequest, PipelineParts } from './pipeline-parts.ts';
import type { Protocol, Reply } from './protocol.ts';
import { RowQueues } from './row-queues.ts';
import type { Fields } from './services.ts';
import { discard, ExternalSource, type Request, type Source, withStreamCheck } from './source.ts';
import { authorize, authorizeAgain, recordOwners } from './targets.ts';
import { ThrottledCalls } from './throttled-calls.ts';
import { type Waiter, WaitingRequests } from './waiting-requests.ts';

export type { CallObserver, InternalRequest, PipelineParts, Request };

/**
 * The maximum number of changes that one tenant can queue for one database row. That is a few seconds of work
 * for the database.
 */
const MAX_WAITING = 1000;
export const NEWEST_TLS = '1.3';
const UNWRITABLE = 'the audit log cannot be written';

/** A request that a listener has received, with the callbacks that `serve` describes. */
interface Arrival extends Waiter {
  readonly request: Request;
  readonly authenticated: (account: string) => void;
  readonly answer: (reply: Reply) => void;
}

/** Thrown to restart a call that had to wait for its row locks. It keeps the locks for the next attempt. */
class WaitedForLocks extends Error {}

/**
 * Runs external and internal calls. A call's result is returned only once its event is durable in the audit
 * log.
 */
export class Pipeline {
  /** Counts the requests that were refused before authentication, by error code. */
  readonly refused = new Counters();
  readonly throttled: ThrottledCalls;
  onAnswered: CallObserver | undefined;
  /** Receives each request whose signature or credentials were refused. It MUST NOT throw. */
  onUnauthenticated: ((head: HttpHead, sourceIp: string, errorCode: string) => void) | undefined;
  readonly #parts: PipelineParts;
  readonly #queues = new RowQueues(MAX_WAITING);
  /** Limits the audit events for requests of offboarded SSO users. */
  readonly #removed = new RemovedAttempts();
  readonly #memory = new CallMemory();
  readonly #waiting = new WaitingRequests<Arrival>(
    (...outcome) => void this.#answer(...outcome),
    ({ request }) => this.#parts.clientOf(request.head).sourceIp,
  );
  /** Collects the requests of one event loop turn, so that they share one read of other nodes' changes. */
  readonly #turn = new EventLoopBatch<Arrival>((arrivals) => {
    const caughtUp = this.catchUp();
    if (caughtUp !== undefined) this.#waiting.add(arrivals, caughtUp);
    else for (const arrival of arrivals) void this.#answer(arrival, 0);
  });
  readonly #committer: Committer = {
    commit: (call, change) => this.#commit(call, change),
    commitStep: async (call, change) => this.#parts.rows.commit(await this.#checkPermissions(call, change)),
  };
  /** Set while the audit log cannot be written. */
  #unwritable: string | undefined;

  constructor(parts: PipelineParts) {
    this.#parts = parts;
    this.throttled = new ThrottledCalls(parts.clock, async (facts) => {
      try {
        await parts.journal.append(parts.encodeEvent(facts));
      } catch (error) {
        parts.log.error(UNWRITABLE, { requestId: facts.requestId, error });
      }
    });
  }

  /** The reason why no call can succeed now, or undefined if the pipeline is ready. */
  get unready(): string | undefined {
    return this.#unwritable;
  }

  /** Waits for the changes of other nodes, if there can be any. Rejects with StoreError. */
  catchUp(): Promise<void> | undefined {
    return this.#parts.catchUp?.();
  }

  /**
   * Handles a request, and never throws. Calls `authenticated` if the sender is verified, then `answer` once.
   */
  serve(arrival: Arrival): void {
    this.#turn.add(arrival);
  }

  /**
   * Runs an internal call, which skips only authentication, and returns its raw output. Rejects with
   * ServiceError.
   */
  invoke(request: InternalRequest): Promise<unknown> {
    const { input } = request;
    const facts = { tlsVersion: NEWEST_TLS, ...internalFacts(request, this.#parts.clock.now()) };
    return this.#perform(new PipelineCall(facts, this.#committer), {
      read: () => this.catchUp()?.then(() => input) ?? input,
      encode: (output) => output,
    });
  }

  /** Returns the id for a request that has just arrived. */
  newRequestId(): string {
    return newUuid(this.#parts.clock.now());
  }

  /** Counts a request that failed before authentication, and returns its error reply. */
  refuse(protocol: Protocol, error: ServiceError, requestId: string): Reply {
    this.refused.add(error.code);
    if (error.fault === 'server') this.#parts.log.error('a request failed', { requestId, error });
    return protocol.errorReply(error);
  }

  /**
   * Authenticates a request, runs it and sends the reply. Nothing is decoded or logged before authentication.
   */
  async #answer(
    { request, authenticated, answer }: Arrival,
    waitedMs: number,
    waitFailure?: unknown,
  ): Promise<void> {
    const { head, protocol, route, requestId } = request;
    const began = performance.now() - waitedMs;
    let sender: Authenticated;
    try {
      if (waitFailure !== undefined) throw waitFailure;
      sender = await authenticate(request);
    } catch (thrown) {
      const error = toServiceError(thrown, route.bound.faults);
      if (error.fault === 'server') this.onAnswered?.(route.bound, performance.now() - began, error);
      else this.onUnauthenticated?.(head, this.#parts.clientOf(head).sourceIp, error.code);
      const removed = error instanceof RemovedPersonRefusal ? error.sender : undefined;
      if (removed && this.#removed.admit(removed.caller, this.#parts.clock.now()))
        await this.#fail(this.#callOf(request, removed), error, protocol);
      answer(this.refuse(protocol, error, requestId));
      return;
    }
    const call = this.#callOf(request, sender);
    // The party is the tenant to which the call's CPU time and memory are charged.
    const party = sender.caller.type === 'Operator' ? 'operator' : partyOf(call);
    // Mark the connection as authenticated, unless the client is anonymous. The listener may close
    // unauthenticated connections to make room.
    if (sender.caller.type !== 'Anonymous') authenticated(call.account);
    void asParty(party, async () => {
      const source = new ExternalSource(request, call, this.#memory, (input) =>
        this.#nextPage(request, sender, input),
      );
      let reply: Reply;
      let failure: ServiceError | undefined;
      try {
        reply = withStreamCheck(await this.#perform(call, source), call, this.#parts.whileStreaming);
      } catch (error) {
        failure = error as ServiceError;
        reply = protocol.errorReply(failure);
      }
      source.release?.();
      this.onAnswered?.(route.bound, performance.now() - began, failure);
      answer(reply);
    });
  }

  /**
   * Runs an authenticated call: decode, validate, resolve, authorize, run, encode, and write the audit event.
   * Rejects only with ServiceError, after the failure is in the audit log.
   *
   * Each `await` lets the other calls of the same event loop turn reach the same step, so that the step's
   * code stays in the processor's caches.
   */
  async #perform<Answer>(call: PipelineCall, source: Source<Answer>): Promise<Answer> {
    let answer: Answer | undefined;
    let event: EncodedEvent;
    try {
      source.admit?.();
      const waiting = yieldIfBusy();
      if (waiting !== undefined) await waiting;
      const reading = source.read();
      const input = reading instanceof Promise ? await reading : reading;
      call.bound.validate(input);
      call.input = input;
      const checking = this.#parts.beforeResolve?.(call);
      if (checking !== undefined) await checking;
      const output = await this.#runWithRetries(call, input);
      answer = source.encode(output);
      event = call.committed ?? this.#parts.encodeEvent(eventFacts(call));
    } catch (error) {
      await discard(answer);
      throw await this.#fail(call, error, source.protocol);
    }
    try {
      await this.#append(call, event);
      const saving = this.#parts.beforeAnswer?.(call);
      if (saving !== undefined) await saving;
    } catch (error) {
      await discard(answer);
      throw toServiceError(error, call.bound.faults);
    }
    return answer;
  }

  /**
   * Loads the next page of a streamed listing. The client controls how long a listing lasts, so each page is
   * authenticated and authorized like a new request. Only the age of the signature is not checked again: that
   * check limits replays, and a later page is not a replay.
   */
  async #nextPage(request: Request, { signature }: Authenticated, input: Fields): Promise<unknown> {
    await this.catchUp();
    const call = this.#callOf(request, await authenticate(request, signature?.time));
    call.input = input;
    // The audit event of the first page covers all pages.
    call.admission = 'authorized';
    await this.#parts.beforeResolve?.(call);
    return this.#run(call, input);
  }

  async #run(call: PipelineCall, input: Fields): Promise<unknown> {
    const { operation } = call.bound;
    const { targets, resolved } = await operation.resolve(input, call);
    // Do not yield while the call holds row locks, because other tenants may be waiting for them.
    const waiting = call.held?.size ? undefined : yieldIfBusy();
    if (waiting !== undefined) await waiting;
    call.targets = targets;
    await authorize(this.#parts.authorizer, call);
    if (!this.#admit(call, 'authorized')) throw tooManyEvents('authorized');
    recordOwners(call);
    return operation.run(input, call, resolved);
  }

  /**
   * Returns whether the audit log's rate limit allows the call's event. A call that has begun to run always
   * gets its event.
   */
  #admit(call: PipelineCall, admission: Admission): boolean {
    if (call.admission === 'authorized') return true;
    const isAdmitted = this.#parts.budget?.admit(call, admission) !== false;
    call.admission = isAdmitted ? admission : 'throttled';
    return isAdmitted;
  }

  /**
   * Runs a call, and retries it after a conflict. The first attempt is separate, so that the many calls that
   * succeed at once avoid the cost of the retry loop.
   */
  async #runWithRetries(call: PipelineCall, input: Fields): Promise<unknown> {
    const first = this.#run(call, input);
    try {
      return await first;
    } catch {
      return await this.#retryConflicts(call, input, first);
    } finally {
      if (call.held !== undefined) this.#queues.release(call.held);
    }
  }

  /** Reruns a call that conflicted with another change. The call keeps its row locks between attempts. */
  #retryConflicts(call: PipelineCall, input: Fields, first: Promise<unknown>): Promise<unknown> {
    let runs = 0;
    const run = async (): Promise<unknown> => {
      for (;;) {
        try {
          if (runs++ === 0) return await first;
          // Read the changes of other nodes first. The conflict evicted only the commit's rows from the
          // cache, and another node may have changed more rows.
          await this.catchUp();
          call.restart();
          return await this.#run(call, input);
        } catch (error) {
          if (!(error instanceof WaitedForLocks)) throw error;
        }
      }
    };
    return retryConflicts(run, () => call.repeatable);
  }

  #callOf(
    { head, requestId, route, stream }: Request,
    { caller, region, account, signature }: Authenticated,
  ): PipelineCall {
    const { sourceIp, tlsVersion } = this.#parts.clientOf(head);
    const facts = {
      bound: route.bound,
      requestId,
      time: this.#parts.clock.now(),
      region,
      caller,
      account,
      sourceIp,
      tlsVersion,
      userAgent: head.get('user-agent') ?? '',
      referer: head.get('referer'),
      replaces: head.get('x-lockholm-replaces'),
      signature,
      stream,
    };
    return new PipelineCall(facts, this.#committer);
  }

  async #commit(call: PipelineCall, change: RowsChange): Promise<EncodedEvent> {
    call.held ??= new Set();
    // If the call had to wait for a lock, another change came first, and what the call read may be stale.
    if ((await this.#queues.take(call.held, change)) && call.repeatable) throw new WaitedForLocks();
    // Add the conditions on the credential's rows only after locking. All calls with one credential share
    // those rows, so they must not be locked.
    const checked = await this.#checkPermissions(call, change);
    const event = this.#parts.encodeEvent(eventFacts(call));
    const { rows, ledger } = this.#parts;
    await (ledger?.commit({ ...checked, event }, atLimitOf(call.bound.service, call)) ??
      rows.commit({ ...checked, event }));
    return event;
  }

  /**
   * Rejects with ServiceError if the caller has lost its credential or its permission since the call began.
   * Otherwise returns the change, with the condition that the credential has not changed.
   */
  async #checkPermissions(call: PipelineCall, change: RowsChange): Promise<RowsChange> {
    const unchanged = await this.#parts.checkCredential?.(call);
    await authorizeAgain(this.#parts.authorizer, call);
    return { ...change, expect: [...(change.expect ?? []), ...(unchanged?.expect ?? [])] };
  }

  /** Records a failed call in the audit log unless it is throttled, and returns the error for the client. */
  async #fail(call: PipelineCall, thrown: unknown, protocol?: Protocol): Promise<ServiceError> {
    const error = toServiceError(thrown, call.bound.faults);
    const { requestId, service, operation } = call;
    if (error.fault === 'server') {
      this.#parts.log.error('a call failed', { requestId, service, operation, error });
    } else if (isConflict(error.cause)) {
      this.#parts.log.warn('a call failed on write conflicts', { requestId, service, operation });
    }
    const code = protocol?.errorReply(error).errorCode ?? error.code;
    const wasThrottled = call.admission === 'throttled';
    if (wasThrottled || !this.#admit(call, 'refused')) {
      this.throttled.add(call, code);
      return wasThrottled ? error : tooManyEvents('refused');
    }
    try {
      // A committed change took effect, so the audit log must record its success.
      await this.#append(call, call.committed ?? this.#parts.encodeEvent(eventFacts(call, error, code)));
    } catch (unwritten) {
      return toServiceError(unwritten, call.bound.faults);
    }
    return error;
  }

  /** Resolves when the event is durable. Rejects with ServiceError. */
  async #append(call: PipelineCall, event: EncodedEvent): Promise<void> {
    if (call.admission !== 'throttled') this.#parts.budget?.charge(call, call.admission, event);
    try {
      await this.#parts.journal.append(event);
    } catch (error) {
      this.#parts.log.error(UNWRITABLE, { requestId: call.requestId, error });
      this.#waitForJournal();
      throw toServiceError(error, call.bound.faults);
    }
  }

  /** Marks the pipeline as unready until the audit log accepts another entry. */
  #waitForJournal(): void {
    if (this.#unwritable !== undefined) return;
    this.#unwritable = UNWRITABLE;
    const stop = this.#parts.journal.subscribe(() => {
      this.#unwritable = undefined;
      stop();
    });
  }
}

function authenticate(
  { head, protocol, route, payloadHash }: Request,
  signedAt?: number,
): Authenticated | Promise<Authenticated> {
  const { authenticator = protocol.authenticator } = route;
  return authenticator.authenticate(head, route.bound.service.name, payloadHash, signedAt);
}
