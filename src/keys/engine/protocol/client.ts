/**
 * The API process's client for the two engines, the sandboxed processes that hold key material. Calls wait
 * while an engine restarts and are resent on the new socket pair. Calls without a reply by their deadline
 * fail as `unavailable`.
 *
 * Each engine is a *lane*: `fast` for symmetric cryptography, and `slow` for the rest. An engine is *sealed*
 * until it has loaded the *domain state*, the server's internal keys.
 */
import type { Socket } from 'node:net';
import { supportedSpec } from '@lockholm/base/aws/key-specs';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import { TimeShares } from '@lockholm/base/scheduling/time-shares';
import { fieldOf } from './binding.ts';
import { ClientLane, type Hello, type LaneHooks } from './client-lane.ts';
import type { Lane } from './ipc.ts';
import {
  type Engine,
  EngineError,
  type MessageName,
  messages,
  type ReplyOf,
  type RequestOf,
} from './messages.ts';

export interface EngineClientOptions {
  /** Asks the supervisor for a new socket pair, to be passed to `attach`. */
  onPairLost(lane: Lane): void;
  /**
   * Called when an engine answers on a new socket pair. If the slow lane is sealed, both engines were down
   * and it needs `loadDomain` with the stored state. It is safe to send that every time.
   */
  onOpen?(lane: Lane, hello: Hello): void;
  /** Milliseconds that a call may take, restarts of engines included. Default 10,000. */
  readonly deadlineMs?: number;
  /** Calls that may wait in a lane. Default 20,000. */
  readonly maxPending?: number;
  /** Bytes of calls that may wait in a lane. Default 64 MiB. */
  readonly maxPendingBytes?: number;
}

const DEADLINE_MS = 10_000;
const MAX_PENDING = 20_000;
const MAX_PENDING_BYTES = 64 * 1024 * 1024;

/** The limit of concurrent RSA key generations, each of which can occupy a processor for seconds. */
const GENERATED_AT_ONCE = 2;
/**
 * RSA key generation gets this many times the deadline. The engine cannot abandon it, so after an early
 * timeout each retry would wait behind it. With the time in the queue, the default stays below the 60 s that
 * SDKs wait.
 */
const GENERATION_DEADLINES = 4;
/** The limit of other concurrent calls to the slow lane that belong to an account. */
const SLOW_AT_ONCE = 16;
/** How many milliseconds of such calls one account may have in the engine while others use it too. */
const SLOW_BACKLOG_MS = 25;

/** A request about one stored secret. Its encoded `binding` names the secret's account and key spec. */
interface Bound {
  readonly binding: Uint8Array;
  readonly keyPairSpec?: string;
}

/** Routes each call to its lane. */
export class EngineClient implements Engine {
  readonly #options: EngineClientOptions;
  readonly #lanes: Readonly<Record<Lane, ClientLane>>;
  /** These queues give accounts equal shares of the slow lane's time. */
  readonly #generating = new FairQueue(GENERATED_AT_ONCE, { byTime: new TimeShares() });
  readonly #slow = new FairQueue(SLOW_AT_ONCE, { byTime: new TimeShares(SLOW_BACKLOG_MS) });
  #domainKnown = false;

  constructor(options: EngineClientOptions) {
    this.#options = options;
    const limits = {
      deadlineMs: options.deadlineMs ?? DEADLINE_MS,
      maxPending: options.maxPending ?? MAX_PENDING,
      maxPendingBytes: options.maxPendingBytes ?? MAX_PENDING_BYTES,
    };
    this.#lanes = {
      fast: new ClientLane(this.#hooks('fast'), limits),
      slow: new ClientLane(this.#hooks('slow'), limits),
    };
  }

  /** Returns how many calls wait for the engine or run in it. */
  pendingCalls(lane: Lane): number {
    const queued = lane === 'slow' ? this.#slow.waiting + this.#generating.waiting : 0;
    return queued + this.#lanes[lane].pendingCalls;
  }

  /** Whether the engine is far behind with a call that should take milliseconds. */
  isStalled(lane: Lane): boolean {
    return this.#lanes[lane].isStalled;
  }

  attach(lane: Lane, socket: Socket): void {
    this.#lanes[lane].attach(socket);
  }

  call<N extends MessageName>(name: N, request: RequestOf<N>): Promise<ReplyOf<N>> {
    if (name === 'hello')
      return Promise.reject(new EngineError('refused', 'the client sends hello automatically'));
    return this.#route(name, request) as Promise<ReplyOf<N>>;
  }

  async #callBoth(name: MessageName, request: unknown): Promise<unknown> {
    const { fast, slow } = this.#lanes;
    const [reply] = await Promise.all([fast.call(name, request), slow.call(name, request)]);
    return reply;
  }

  #route(name: MessageName, request: object): Promise<unknown> {
    const { lane } = messages[name];
    if (lane === 'both') return this.#callBoth(name, request);
    const bound = lane === 'slow' ? boundOf(request) : undefined;
    return bound ? this.#callInTurn(name, request, bound) : this.#lanes[lane].call(name, request);
  }

  /** Queues a call to the slow lane, so that accounts take turns. */
  #callInTurn(name: MessageName, request: object, bound: Bound): Promise<unknown> {
    const { deadlineMs = DEADLINE_MS } = this.#options;
    const due = performance.now() + deadlineMs;
    const isGeneration = generatesRsaKey(name, bound);
    const timeoutMs = isGeneration ? GENERATION_DEADLINES * deadlineMs : deadlineMs;
    const queue = isGeneration ? this.#generating : this.#slow;
    return queue.run(fieldOf(bound.binding, 'account'), () => {
      if (performance.now() <= due) return this.#lanes.slow.call(name, request, timeoutMs);
      return Promise.reject(new EngineError('unavailable', 'too many slow calls wait for the engine'));
    });
  }

  /** Closes both lanes and rejects all pending calls. */
  close(): void {
    this.#lanes.fast.close();
    this.#lanes.slow.close();
  }

  #hooks(lane: Lane): LaneHooks {
    return {
      replied: (name) => {
        if (name === 'loadDomain') this.#domainLoaded();
      },
      opened: (hello) => {
        if (!hello.sealed) this.#domainLoaded();
        this.#options.onOpen?.(lane, hello);
      },
      lost: () => this.#options.onPairLost(lane),
      waitsForDomain: () => this.#domainKnown,
    };
  }

  /**
   * Records that a domain state exists. From then on, a sealed engine soon gets the state from its peer or
   * from the API process, so calls wait instead of failing.
   */
  #domainLoaded(): void {
    this.#domainKnown = true;
    this.#lanes.fast.recheck();
    this.#lanes.slow.recheck();
  }
}

/** Returns what a request is about, or undefined if it is the server's own and belongs to no account. */
function boundOf(request: object): Bound | undefined {
  if ('binding' in request) return request as Bound;
  return 'sourceBinding' in request ? { binding: request.sourceBinding as Uint8Array } : undefined;
}

/** Returns whether the call generates an RSA key, which takes seconds. All other calls take milliseconds. */
function generatesRsaKey(name: MessageName, request: Bound): boolean {
  if (name === 'createMaterial') return isRsa(fieldOf(request.binding, 'keySpec'));
  return name === 'createImportKey' || (request.keyPairSpec !== undefined && isRsa(request.keyPairSpec));
}

const isRsa = (spec: string): boolean => supportedSpec(spec)?.family === 'rsa';
