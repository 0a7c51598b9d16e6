/** The members of a simulated cluster, and the network between them. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Random } from '../../../support/random.ts';
import { Member, NOTHING_SAVED, type Saved } from './member.ts';
import { Endpoint } from './network.ts';

/** No exchange needs this many deliveries, unless members send each other changes in a circle. */
const MAX_DELIVERIES = 20_000;

const linkName = (one: Member, other: Member): string => [one.id, other.id].sort().join(' ');

/** Lets the HSMs process their input. A member answers `meet` one turn later, and sends in the turn after. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn += 1) await nextTurn();
}

export class Cluster implements AsyncDisposable {
  /** The HSMs that are not retired, including crashed ones. */
  readonly members = new Map<string, Member>();
  readonly retired: string[] = [];
  readonly #random: Random;
  readonly #runs: Member[] = [];
  readonly #links = new Map<string, readonly [Endpoint, Endpoint]>();
  readonly #partitioned = new Set<string>();
  #endpoints: Endpoint[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  get active(): readonly Member[] {
    return [...this.members.values()].filter(({ state }) => state === 'active');
  }

  get failures(): readonly string[] {
    return this.#runs.flatMap(({ id, failures }) => failures.map((failure) => `${id}: ${failure}`));
  }

  /** Starts an HSM, in place of an earlier run. Without saved files, it waits to join. */
  async start(id: string, saved: Saved = NOTHING_SAVED): Promise<Member> {
    const member = new Member(id, saved);
    this.members.set(id, member);
    this.#runs.push(member);
    await member.start('join');
    return member;
  }

  /** Destroys an HSM and its files. The other members still list it. */
  retire(member: Member): void {
    member.crash();
    this.members.delete(member.id);
    this.retired.push(member.id);
  }

  /** Cuts the link between two HSMs. Each notices that separately, when the simulation delivers it. */
  partition(one: Member, other: Member): void {
    this.#partitioned.add(linkName(one, other));
    for (const endpoint of this.#links.get(linkName(one, other)) ?? []) endpoint.cut();
  }

  /** Ends the partition between two HSMs, and connects them. */
  heal(one: Member, other: Member): void {
    this.#partitioned.delete(linkName(one, other));
    this.#connect(one, other);
  }

  /** Connects all HSMs that have lost their link and are not partitioned, as their hosts would. */
  reconnect(): void {
    for (const [one, other] of this.pairs())
      if (!this.#partitioned.has(linkName(one, other))) this.#connect(one, other);
  }

  pairs(): readonly (readonly [Member, Member])[] {
    const members = [...this.members.values()];
    return members.flatMap((one, index) => members.slice(index + 1).map((other) => [one, other] as const));
  }

  /** Delivers up to `count` inputs in random order. Returns whether the network became idle. */
  async deliver(count: number): Promise<boolean> {
    for (let delivered = 0; delivered < count; delivered += 1) {
      await settle();
      this.#endpoints = this.#endpoints.filter(({ destroyed }) => !destroyed);
      const waiting = this.#endpoints.filter(({ hasInput }) => hasInput);
      if (waiting.length === 0) return true;
      this.#random.pick(waiting).deliver();
    }
    await settle();
    return false;
  }

  async deliverAll(): Promise<void> {
    if (!(await this.deliver(MAX_DELIVERIES))) throw new Error('the members never stop sending');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const run of this.#runs) run.dispose();
    await settle();
    for (const run of this.#runs) run.closeDisk();
  }

  #connect(one: Member, other: Member): void {
    const [server, client] = one.state === 'joining' ? [other, one] : [one, other];
    if (server.state !== 'active' || !['active', 'joining'].includes(client.state)) return;
    if (server.vault.get('member', client.id) === undefined) return;
    if (this.#links.get(linkName(one, other))?.every(({ destroyed }) => !destroyed)) return;
    const ends = Endpoint.pair();
    this.#links.set(linkName(one, other), ends);
    this.#endpoints.push(...ends);
    server.attach(ends[0], client.id, true);
    client.attach(ends[1], server.id, false);
  }
}
