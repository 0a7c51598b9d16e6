/**
 * The API process's connection to one of the two engines, the processes that hold key material. A call stays
 * pending until its reply or its deadline, and is resent if the socket pair is replaced.
 *
 * Each connection begins with a `hello`. Its reply says whether the engine is *sealed*, that is, still lacks
 * the *domain state* (the server's internal keys).
 */
import type { Socket } from 'node:net';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { type Field, FrameError, type Reader, text, u8, Writer } from '@lockholm/base/wire/codec';
import { FrameSocket } from '@lockholm/base/wire/frame-socket';
import { ERROR_CODE, writeFrame } from '@lockholm/base/wire/frames';
import { EngineError, engineErrorCodes, type MessageName, messages, type ReplyOf } from './messages.ts';

export type Hello = ReplyOf<'hello'>;

export interface LaneHooks {
  /** Called with each successful reply, before its call resolves. */
  replied(name: MessageName): void;
  /** Called when the engine has answered the first hello on a socket pair. */
  opened(hello: Hello): void;
  /** Called when the socket pair is lost and a new one is needed. */
  lost(): void;
  /** Whether calls that need the domain state wait for it instead of failing as `sealed`. */
  waitsForDomain(): boolean;
}

export interface LaneLimits {
  readonly deadlineMs: number;
  readonly maxPending: number;
  readonly maxPendingBytes: number;
}

interface Message {
  readonly code: number;
  readonly request: Field<unknown>;
  readonly reply: Field<unknown>;
}
interface Pending {
  readonly name: MessageName;
  readonly request: unknown;
  readonly size: number;
  readonly due: number;
  /** Whether the call has more than the usual time, because it may take seconds. */
  readonly isLong: boolean;
  readonly resolve: (reply: unknown) => void;
  readonly reject: (error: EngineError) => void;
  sent: boolean;
}

const table = messages as unknown as Readonly<Record<MessageName, Message>>;
/** Messages that a sealed engine answers. Others are held back while a domain state is expected. */
const needsNoDomain: ReadonlySet<MessageName> = new Set(['createDomain', 'loadDomain', 'random']);
/** The request id that is reserved for `hello`. */
const HELLO_ID = 0;
/** How often `hello` is repeated while the engine is sealed. */
const GREET_AGAIN_MS = 10;
/** How often pending calls are checked for missed deadlines. */
const SWEEP_MS = 100;
/** An engine has stalled if a call is unanswered with less than this fraction of its time left. */
const STALLED_AT = 1 / 2;
/**
 * For how many more deadlines an unanswered call that has timed out counts as a stall. By then, the
 * supervisor has replaced an engine that hangs.
 */
const OVERDUE_DEADLINES = 12;

/** Matches replies to calls. A call fails as `unavailable` if it exceeds one of the `LaneLimits`. */
export class ClientLane {
  readonly #hooks: LaneHooks;
  readonly #limits: LaneLimits;
  #pending = new Map<number, Pending>();
  readonly #measure = new Writer();
  #pendingBytes = 0;
  #lastId = HELLO_ID;
  #link: FrameSocket | undefined;
  #hello: Hello | undefined;
  #stopSweeping: (() => void) | undefined;
  #greeter: NodeJS.Timeout | undefined;
  /** The last call that timed out after it was sent. Until its reply, the engine is still working. */
  #overdue: { readonly id: number; readonly until: number } | undefined;
  #closed = false;

  constructor(hooks: LaneHooks, limits: LaneLimits) {
    this.#hooks = hooks;
    this.#limits = limits;
  }

  /** Switches to a new socket pair, and closes the previous one. */
  attach(socket: Socket): void {
    this.#drop();
    if (this.#closed) {
      socket.destroy();
      return;
    }
    for (const call of this.#pending.values()) call.sent = false;
    const link: FrameSocket = new FrameSocket(
      socket,
      {
        frame: (id, code, body) => this.#reply(id, code, body),
        closed: () => {
          if (this.#link !== link) return;
          this.#drop();
          this.#hooks.lost();
        },
      },
      { pauseWhenBlocked: false },
    );
    this.#link = link;
    this.#greet();
  }

  call(name: MessageName, request: unknown, deadlineMs = this.#limits.deadlineMs): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const refusal = this.#refusal();
      if (refusal !== undefined) {
        reject(refusal);
        return;
      }
      const id = this.#nextId();
      const sendNow = this.#canSend(name);
      let size: number;
      try {
        size = sendNow ? this.#send(id, name, request) : this.#sizeOf(name, request);
      } catch (error) {
        reject(new EngineError('refused', error instanceof Error ? error.message : 'cannot be encoded'));
        return;
      }
      const due = performance.now() + deadlineMs;
      const isLong = deadlineMs > this.#limits.deadlineMs;
      this.#pending.set(id, { name, request, size, due, isLong, resolve, reject, sent: sendNow });
      this.#pendingBytes += size;
      this.#stopSweeping ??= repeat(SWEEP_MS, () => this.#sweep());
    });
  }

  close(): void {
    this.#closed = true;
    this.#drop();
    this.#stopSweeping?.();
    for (const id of [...this.#pending.keys()]) {
      this.#take(id)?.reject(new EngineError('unavailable', 'the client is closed'));
    }
  }

  /** Polls whether the engine has received the domain state. If so, the calls that waited for it are sent. */
  recheck(): void {
    if (this.#hello?.sealed) this.#greet();
  }

  #refusal(): EngineError | undefined {
    if (this.#closed) return new EngineError('unavailable', 'the client is closed');
    const { maxPending, maxPendingBytes } = this.#limits;
    if (this.#pending.size < maxPending && this.#pendingBytes < maxPendingBytes) return undefined;
    return new EngineError('unavailable', 'too many calls wait for the engine');
  }

  #nextId(): number {
    do this.#lastId = (this.#lastId + 1) >>> 0;
    while (this.#lastId === HELLO_ID || this.#pending.has(this.#lastId));
    return this.#lastId;
  }

  #canSend(name: MessageName): boolean {
    if (this.#link === undefined || this.#hello === undefined) return false;
    return !this.#hello.sealed || needsNoDomain.has(name) || !this.#hooks.waitsForDomain();
  }

  #send(id: number, name: MessageName, request: unknown): number {
    const message = table[name];
    return this.#link?.send(id, message.code, (writer) => message.request.write(writer, request)) ?? 0;
  }

  /** Encodes a request without sending it, to validate it and measure its size. */
  #sizeOf(name: MessageName, request: unknown): number {
    const message = table[name];
    const size = writeFrame(this.#measure, HELLO_ID, message.code, (w) => message.request.write(w, request));
    this.#measure.truncate(0);
    return size;
  }

  #greet(): void {
    this.#send(HELLO_ID, 'hello', {});
  }

  #sendWaiting(): void {
    for (const [id, call] of this.#pending) {
      if (call.sent || !this.#canSend(call.name)) continue;
      call.sent = true;
      this.#send(id, call.name, call.request);
    }
  }

  #reply(id: number, code: number, body: Reader): void {
    if (id === HELLO_ID) {
      this.#greeted(code, body);
      return;
    }
    const call = this.#pending.get(id);
    if (call === undefined) {
      // The call has timed out.
      if (id === this.#overdue?.id) this.#overdue = undefined;
      return;
    }
    if (code === ERROR_CODE) {
      const error = readError(body);
      this.#take(id)?.reject(error);
      return;
    }
    const message = table[call.name];
    if (code !== message.code) throw new FrameError('the reply type does not match the request');
    const reply = message.reply.read(body);
    body.end();
    this.#take(id);
    this.#hooks.replied(call.name);
    call.resolve(reply);
  }

  #greeted(code: number, body: Reader): void {
    if (code !== messages.hello.code) throw new FrameError('no hello in reply to hello');
    const hello = table.hello.reply.read(body) as Hello;
    body.end();
    const first = this.#hello === undefined;
    this.#hello = hello;
    if (first) this.#hooks.opened(hello);
    this.#sendWaiting();
    clearTimeout(this.#greeter);
    if (hello.sealed && this.#hooks.waitsForDomain()) {
      this.#greeter = setTimeout(() => this.#greet(), GREET_AGAIN_MS);
      this.#greeter.unref();
    }
  }

  /** Closes the current socket pair, if any. */
  #drop(): void {
    const link = this.#link;
    this.#link = undefined;
    this.#hello = undefined;
    this.#overdue = undefined;
    clearTimeout(this.#greeter);
    link?.close();
  }

  get pendingCalls(): number {
    return this.#pending.size;
  }

  /**
   * Whether the engine has left a call unanswered for half of the deadline, or longer. Calls that may take
   * seconds do not count, and neither do calls that the engine has not been sent.
   */
  get isStalled(): boolean {
    const now = performance.now();
    if (this.#link === undefined) return false;
    if (this.#overdue !== undefined && now < this.#overdue.until) return true;
    const oldest = this.#pending.values().find(({ sent, isLong }) => sent && !isLong);
    return oldest !== undefined && oldest.due - now < this.#limits.deadlineMs * STALLED_AT;
  }

  #take(id: number): Pending | undefined {
    const call = this.#pending.get(id);
    if (call === undefined) return undefined;
    this.#pending.delete(id);
    // Replace the empty Map. Once a Map is in V8's old generation, its discarded tables keep finished calls
    // alive until a full collection.
    if (this.#pending.size === 0) this.#pending = new Map();
    this.#pendingBytes -= call.size;
    return call;
  }

  #sweep(): void {
    const now = performance.now();
    for (const [id, call] of this.#pending) {
      if (call.due > now) continue;
      if (call.sent && !call.isLong && this.#link !== undefined)
        this.#overdue = { id, until: now + OVERDUE_DEADLINES * this.#limits.deadlineMs };
      this.#take(id)?.reject(new EngineError('unavailable', 'no answer from the engine in time'));
    }
    if (this.#pending.size > 0) return;
    this.#stopSweeping?.();
    this.#stopSweeping = undefined;
  }
}

function readError(body: Reader): EngineError {
  const code = engineErrorCodes[u8.read(body)];
  const message = text.read(body);
  body.end();
  if (code === undefined) throw new FrameError('an unknown error code');
  return new EngineError(code, message);
}
