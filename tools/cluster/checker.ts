/**
 * Puts nodes under load, remembers every call that they acknowledge, and checks their answers and their log
 * against that. The drill and the tests of faults share it.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { parseEnvelope } from '../../src/audit-verifier/log/entry.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { readJournal } from '../../src/cli/commands/audit/journal.ts';
import type { Client } from './client.ts';
import { prepareWorkloads, type Register, type Reply, type Round, type Workload } from './workloads.ts';

export interface Verdict {
  /** Registers that are behind their acknowledged version once the load has ended. */
  readonly lost: string[];
  /** Acknowledged calls that are not in the log exactly once. */
  readonly misrecorded: string[];
}

export interface Result extends Verdict {
  readonly acknowledged: number;
  /** The error of each call that failed. Its outcome is unknown, so either is accepted. */
  readonly failed: string[];
  /** How many answers were compared with what was acknowledged before. */
  readonly checks: number;
  /** Answers during the load that contradict an acknowledged call. */
  readonly stale: string[];
}

const PAUSE_MS = 100;
/** Calls that fail at once would otherwise take the processor from a server that is starting. */
const PAUSE_AFTER_FAILURE_MS = 400;
/** A round that takes longer continues in the background, and a client that waits longer is avoided. */
const TIMEOUT_MS = 1000;
/** So many calls of each client are acknowledged before a fault, and after it. */
const CALLS_AROUND_FAULT = 8;
/** Longer than any recovery on a busy machine. */
const WAIT_MS = 120_000;
/** A retry gets these if its first attempt took effect. */
const REPEATED = /^(?:NotFoundException|InvalidGrantIdException|NoSuchEntity|EntityAlreadyExists)$/;
/**
 * A wrong clock, contention or a full disk causes these, in any state. An SDK adopts a node's wrong clock
 * until its next refusal.
 */
const TRANSIENT = /expired|not yet current|RequestTimeTooSkewed|Throttling|storage of the server is full/;

/** Resolves with the first result of `find` that is truthy. */
export async function until<T>(
  what: string,
  find: () => T | Promise<T>,
): Promise<Exclude<T, false | undefined>> {
  for (const deadline = performance.now() + WAIT_MS; performance.now() < deadline; await delay(PAUSE_MS)) {
    const found = await find();
    if (found) return found as Exclude<T, false | undefined>;
  }
  throw new Error(`It never happened that ${what}.`);
}

/** Returns the data folder of the node that leads, if it is among these. */
export async function findLeader(folders: readonly string[]): Promise<string | undefined> {
  for (const data of folders) {
    const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
    if (status?.Nodes?.find(({ IsThis }) => IsThis)?.State === 'leader') return data;
  }
  return undefined;
}

export class Checker {
  readonly #client: Client;
  readonly #data: string;
  readonly #workloads: readonly Workload[];
  readonly #loads: Load[] = [];
  #logSize = 0;

  private constructor(client: Client, data: string, workloads: readonly Workload[]) {
    this.#client = client;
    this.#data = data;
    this.#workloads = workloads;
  }

  /** `client` and the data folder `data` belong to a node that runs whenever no fault is in progress. */
  static async create(client: Client, data: string): Promise<Checker> {
    return new Checker(client, data, await prepareWorkloads(client));
  }

  /**
   * Runs `fault` under load, until every client is served again. Then it checks what was acknowledged
   * meanwhile.
   */
  async run(clients: readonly Client[], fault: (load: Load) => Promise<void>): Promise<Result> {
    const load = await this.load(clients, async (running) => {
      await fault(running);
      await running.progress();
    });
    const { calls, failed, checks, stale } = load;
    const verdict = await this.#verify([load], clients, this.#logSize);
    return { acknowledged: calls.size, failed, checks, stale, ...verdict };
  }

  /** Like `run`, for a fault that ends the service. The caller MUST call `verifyAll` later. */
  async load(clients: readonly Client[], fault: (load: Load) => Promise<void>): Promise<Load> {
    const load = new Load(clients, this.#workloads);
    this.#loads.push(load);
    try {
      await load.progress();
      await fault(load);
    } finally {
      await load.stop();
    }
    return load;
  }

  /** Checks every call since the start again, because a fault can lose what an earlier run has found. */
  verifyAll(): Promise<Verdict> {
    return this.#verify(this.#loads, [this.#client], 0);
  }

  async #verify(loads: readonly Load[], clients: readonly Client[], from: number): Promise<Verdict> {
    const lost: string[] = [];
    const registers = loads.flatMap((load) => load.registers).values();
    const check = async (client: Client) => {
      for (const register of registers) {
        const read = () => findContradiction(register, client);
        const retry = (error: Error) => (TRANSIENT.test(`${error}`) ? read() : Promise.reject(error));
        lost.push(...(await read().catch(retry)));
      }
    };
    await Promise.all([...clients, ...clients].map(check));

    const counts = new Map(
      loads.flatMap((load) => [...load.calls].map((call) => [call, 0] as [string, number])),
    );
    for await (const entry of readJournal(this.#data, { from })) {
      const { name, requestId, errorCode } = parseEnvelope(entry);
      const count = counts.get(`${name} ${requestId}`);
      if (count !== undefined) counts.set(`${name} ${requestId}`, count + (errorCode === undefined ? 1 : 2));
      this.#logSize = entry.index + 1;
    }
    const wrong = [...counts].filter(([, count]) => count !== 1);
    return {
      lost,
      misrecorded: wrong.map(([call, n]) => `${call} is ${n ? 'repeated or failed' : 'missing'} in the log`),
    };
  }
}

/** Reads a register, and describes the answer if it is impossible. Rejects if there is no answer. */
async function findContradiction(register: Register, client: Client): Promise<string[]> {
  const { name, known } = register;
  const found = await register.read(client);
  if (!(found >= known && found <= register.sent))
    return [`${name} has version ${found} on ${client.endpoint}, after version ${known}`];
  register.known = Math.max(register.known, found);
  return [];
}

/**
 * One writer for each workload, and one reader for each client, which keeps asking its node during a fault.
 */
export class Load implements Round {
  /** The operation and request id of each acknowledged call. */
  readonly calls = new Set<string>();
  readonly registers: Register[] = [];
  readonly failed: string[] = [];
  readonly stale: string[] = [];
  checks = 0;
  readonly #clients: readonly Client[];
  readonly #acknowledged = new Map<Client, number>();
  /** The calls in progress, and those that have just failed. */
  readonly #troubles = new Set<{ readonly client: Client; readonly since: number }>();
  readonly #running = new Set<Promise<unknown>>();
  #turn = 0;
  #isStopped = false;

  constructor(clients: readonly Client[], workloads: readonly Workload[]) {
    this.#clients = clients;
    for (const workload of workloads) this.#repeatRounds(workload);
    for (const client of clients) this.#repeat(() => this.#readRecent(client));
  }

  /** Resolves when each of the clients has had further calls acknowledged. */
  async progress(clients = this.#clients): Promise<void> {
    const before = new Map(this.#acknowledged);
    const gain = (client: Client) => (this.#acknowledged.get(client) ?? 0) - (before.get(client) ?? 0);
    await until('the nodes serve calls', () =>
      clients.every((each) => gain(each) >= CALLS_AROUND_FAULT),
    ).catch((error: Error) =>
      Promise.reject(new Error(`${error.message} The last failures: ${this.failed.slice(-5)}`)),
    );
  }

  /** Resolves when no call is in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await until('every call was answered', () => this.#running.size === 0);
  }

  readonly call = async <T extends Reply>(
    operation: string,
    send: (client: Client) => Promise<T>,
    client = this.#pick(),
  ): Promise<T> => {
    const reply = await this.#send(operation, client, send);
    this.calls.add(`${operation} ${reply.$metadata.requestId}`);
    this.#acknowledged.set(client, (this.#acknowledged.get(client) ?? 0) + 1);
    return reply;
  };

  readonly track: Round['track'] = (name, read) => {
    const register = { name, read, known: 1, sent: 1 };
    this.registers.push(register);
    return register;
  };

  readonly advance: Round['advance'] = async (register, operation, send) => {
    const reader = this.#pick();
    const writer = this.#pick();
    await this.#read(register, reader);
    register.sent += 1;
    await this.call(operation, send, writer);
    register.known = register.sent;
    await this.#read(register, reader);
  };

  async #readRecent(client: Client): Promise<void> {
    const register = this.registers.at(-1 - (this.checks % 5));
    if (register !== undefined) await this.#read(register, client);
  }

  async #read(register: Register, client: Client): Promise<void> {
    this.stale.push(...(await this.#send('a read', client, () => findContradiction(register, client))));
    this.checks += 1;
  }

  async #send<T>(operation: string, client: Client, send: (client: Client) => Promise<T>): Promise<T> {
    const waiting = { client, since: performance.now() };
    this.#troubles.add(waiting);
    try {
      return await send(client);
    } catch (error) {
      this.#noteFailure(operation, client, error as Error);
      throw error;
    } finally {
      this.#troubles.delete(waiting);
    }
  }

  /** The load makes only valid calls, so a refusal means that a node has missed an acknowledged call. */
  #noteFailure(
    operation: string,
    client: Client,
    error: Error & { $metadata?: { httpStatusCode?: number } },
  ): void {
    const text = `${operation}: ${error.name}: ${error.message}`;
    const isRefusal = Math.floor((error.$metadata?.httpStatusCode ?? 0) / 100) === 4 && !TRANSIENT.test(text);
    const isRepeated = client.retries && REPEATED.test(error.name);
    (isRefusal && !isRepeated ? this.stale : this.failed).push(text);
    const trouble = { client, since: Number.NEGATIVE_INFINITY };
    this.#troubles.add(trouble);
    setTimeout(() => this.#troubles.delete(trouble), 2 * PAUSE_AFTER_FAILURE_MS);
  }

  /** Takes the clients in turn. Like a load balancer, it prefers those whose nodes answer. */
  #pick(): Client {
    const late = [...this.#troubles].filter(({ since }) => performance.now() - since > TIMEOUT_MS);
    const healthy = this.#clients.filter((each) => !late.some(({ client }) => client === each));
    const choices = healthy.length > 0 ? healthy : this.#clients;
    return choices[this.#turn++ % choices.length] as Client;
  }

  /**
   * Starts a round when the previous one has ended or is late. The wait grows with each unfinished round. At
   * a fixed rate, a busy machine would get more calls than it can answer. With a fixed limit, the rounds that
   * wait for a frozen node could stop the load on the other nodes.
   */
  #repeatRounds(workload: Workload): void {
    let unfinished = 0;
    this.#repeat(() => {
      unfinished += 1;
      const round = this.#start(workload(this)).then(() => {
        unfinished -= 1;
      });
      return Promise.race([round, delay(unfinished * TIMEOUT_MS, undefined, { ref: false })]);
    });
  }

  #repeat(step: () => Promise<unknown>): void {
    const loop = async () => {
      while (!this.#isStopped) {
        const failures = this.failed.length;
        await this.#start(step());
        await delay(this.failed.length > failures ? PAUSE_AFTER_FAILURE_MS : PAUSE_MS);
      }
    };
    void this.#start(loop());
  }

  /** Failures were noted where they happened. */
  #start(work: Promise<unknown>): Promise<unknown> {
    const settled = work.catch(() => undefined).finally(() => this.#running.delete(settled));
    this.#running.add(settled);
    return settled;
  }
}
