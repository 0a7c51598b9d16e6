/**
 * Leader election in a high-availability cluster. Each node writes a heartbeat to its row in the database. If
 * the leader's last heartbeat is older than the lease, another node takes over and begins a new *term*, its
 * period as the leader. The term is stored as a database row.
 *
 * Leases are measured only on the database's clock. Safety does not depend on any clock, because every commit
 * of the leader is conditional on its term (leader.ts).
 */

import { type Clock, DAY_MS } from '@lockholm/base/clock';
import type { Log } from '@lockholm/base/log';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { ignoreConflict, retryConflicts } from '../database/conflict.ts';
import type { Store } from '../database/contract.ts';
import { hasDeletion } from '../database/feed-listeners.ts';
import type { Leadership } from '../database/leader.ts';
import {
  isAlive,
  isReplaced,
  LEADER_ROW,
  LEASE_MS,
  leaderTable,
  listNodes,
  type NodeFacts,
  type NodeRecord,
  nodeTable,
} from '../database/nodes.ts';
import type { ChangeFeed, Rows, RowsChange, Stored } from '../database/rows-contract.ts';
import { joinChanges } from '../database/table.ts';

export interface ElectionParts {
  readonly node: string;
  readonly rows: Rows & ChangeFeed;
  readonly store: Pick<Store, 'get'>;
  readonly leadership: Leadership;
  readonly clock: Clock;
  /** Reads the database's clock, in milliseconds since the epoch. */
  readonly databaseTime: () => Promise<number>;
  readonly facts: () => NodeFacts;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

/** The nodes of the cluster and their leader, at one point in time. */
export interface Membership {
  /** When the membership was read, on the database's clock. */
  readonly time: number;
  readonly nodes: readonly Stored<NodeRecord>[];
  /** The leader, or undefined if its lease has expired. */
  readonly leader: Stored<NodeRecord> | undefined;
}

type TermRow = Stored<{ readonly node: string }>;

const HEARTBEAT_MS = LEASE_MS / 5;
const MAX_CLOCK_OFFSET_MS = 60_000;
/** A dead node that is not replaced is reported for this long. */
const DEAD_KEPT_MS = DAY_MS;
/** For this long, a node that has left is still counted as expected back. */
const PEER_KEPT_MS = 15 * 60_000;
/** The leader's name after a leader has resigned. */
const VACANT = 'vacant';

/** Sends this node's heartbeats, and begins and ends its terms as the leader. */
export class Election {
  readonly #parts: ElectionParts;
  #roster: Membership = { time: 0, nodes: [], leader: undefined };
  #clockOffset = 0;
  #peers = { count: 0, at: 0 };
  #term: TermRow | undefined;
  /** Pending until the work of this node's last term has stopped. */
  #ending: Promise<void> | undefined;
  /** When the last successful heartbeat began, on the clock of `performance.now()`. */
  #renewed = Number.NEGATIVE_INFINITY;
  #stopHeartbeat: (() => void) | undefined;
  #unwatch: (() => void) | undefined;
  #isFailing = false;
  #isStopped = false;

  constructor(parts: ElectionParts) {
    this.#parts = parts;
  }

  get roster(): Membership {
    return this.#roster;
  }

  /** Returns the nodes as they are now. */
  async readMembership(): Promise<Membership> {
    return (await this.#read(await this.#parts.databaseTime())).roster;
  }

  /** Describes by how much this node's clock differs from the database's, if that is more than a minute. */
  get clockProblem(): string | undefined {
    const seconds = Math.round(Math.abs(this.#clockOffset) / 1000);
    const side = this.#clockOffset > 0 ? 'ahead of' : 'behind';
    return this.#isClockOff ? `the clock of this node is ${seconds} s ${side} the database's` : undefined;
  }

  /** Describes why this node sees no leader. Undefined if there is a leader. */
  get leaderProblem(): string | undefined {
    if (this.#hasExpired) return 'this node cannot write its heartbeat';
    return this.#roster.leader === undefined ? 'no node holds the lease' : undefined;
  }

  /** The nodes that have neither stopped cleanly nor been replaced, but send no heartbeats. */
  get lostNodes(): readonly NodeRecord[] {
    const { nodes, time } = this.#roster;
    return nodes
      .map(({ value }) => value)
      .filter((node) => !isAlive(node, time) && !isReplaced(node, nodes, time));
  }

  /** Resolves after the first heartbeat, and rejects if it fails. */
  async start(): Promise<void> {
    await this.beat();
    this.#stopHeartbeat = repeat(HEARTBEAT_MS, () => this.#beatInBackground());
    // A node deletes its row when it stops, so the lead can pass without waiting for the next heartbeat.
    this.#unwatch = this.#parts.rows.watch(nodeTable, (changes) => {
      if (hasDeletion(changes)) this.#beatInBackground();
    });
  }

  /** Stops the leader's work, then deletes this node's row. If that fails, the lease expires. */
  async stop(): Promise<void> {
    const { rows, node, log } = this.#parts;
    this.#isStopped = true;
    this.#stopHeartbeat?.();
    this.#unwatch?.();
    await this.beat();
    this.#endTerm('the node stops');
    await this.#ending;
    await retryConflicts(async () => {
      const [own] = await rows.getTogether([[nodeTable, node]]);
      if (own !== undefined) await rows.commit(nodeTable.delete(own));
    }).catch((error: unknown) => log.warn('the row of this node was not removed', { error }));
  }

  /** Sends one heartbeat, then begins or ends this node's term if necessary. */
  readonly beat: () => Promise<void> = coalesceRuns(async () => {
    if (this.#isStopped) return;
    let time = await this.#sendHeartbeat();
    // A heartbeat that was delayed by a database failover is stale, and a term based on it would expire at
    // once.
    if (performance.now() - this.#renewed >= LEASE_MS / 2) time = await this.#sendHeartbeat();
    let term = await this.#updateMembership(time);
    if (this.#term?.mac !== term?.mac) this.#endTerm('another node has taken over');
    if (this.#isClockOff) return this.#endTerm('its clock is wrong');
    if (this.#term !== undefined) return this.#removeDead();
    if (this.#ending !== undefined) return this.#resign(term);
    if (!(await this.#takeOver(term))) return;
    term = await this.#updateMembership(time);
    if (term?.value.node === this.#parts.node) this.#beginTerm(term);
  });

  get #isClockOff(): boolean {
    return Math.abs(this.#clockOffset) > MAX_CLOCK_OFFSET_MS;
  }

  get #hasExpired(): boolean {
    return performance.now() - this.#renewed >= LEASE_MS;
  }

  #beatInBackground(): void {
    // A heartbeat may hang, so the lease is checked here.
    if (this.#hasExpired) this.#endTerm('its lease has expired');
    this.beat().then(
      () => {
        this.#isFailing = false;
      },
      (error: unknown) => {
        if (!this.#isFailing) this.#parts.log.warn('the heartbeat of this node failed', { error });
        this.#isFailing = true;
      },
    );
  }

  /** Sends a heartbeat, and resolves with its time on the database's clock. */
  async #sendHeartbeat(): Promise<number> {
    const began = performance.now();
    const time = await this.#readTime();
    await retryConflicts(() => this.#renew(time));
    this.#renewed = began;
    return time;
  }

  /**
   * Reads the database's clock, and records this node's offset from it, excluding the duration of the query.
   */
  async #readTime(): Promise<number> {
    const { clock, databaseTime } = this.#parts;
    const before = clock.now();
    const time = await databaseTime();
    this.#clockOffset = Math.max(0, before - time) + Math.min(0, clock.now() - time);
    return time;
  }

  /** Writes this node's row with the heartbeat time `seen`. */
  async #renew(seen: number): Promise<void> {
    const { rows, node, facts } = this.#parts;
    const own = await rows.get(nodeTable, node);
    const started = own?.value.started ?? seen;
    const peers = this.#countPeers(seen);
    await rows.commit(
      nodeTable.upsert(node, own, {
        ...facts(),
        started,
        seen,
        ...(this.#roster.time > 0 && { peers }),
        isClockOff: this.#isClockOff,
      }),
    );
  }

  /**
   * Returns the number of other nodes, including those that are lost or have just stopped. Such a node is
   * expected to return, and its restart must not also be counted as a replacement for this node.
   */
  #countPeers(now: number): number {
    const { nodes, time } = this.#roster;
    const others = nodes.filter(({ id }) => id !== this.#parts.node);
    const count = others.filter(
      ({ value }) => isAlive(value, time) || !isReplaced(value, nodes, time),
    ).length;
    if (count >= this.#peers.count || now - this.#peers.at > PEER_KEPT_MS) this.#peers = { count, at: now };
    return this.#peers.count;
  }

  async #updateMembership(time: number): Promise<TermRow | undefined> {
    const { term, roster } = await this.#read(time);
    this.#roster = roster;
    return term;
  }

  /**
   * Reads the term and the membership. The term is read first, so that the leader is missing only if it has
   * stopped.
   */
  async #read(time: number): Promise<{ readonly term: TermRow | undefined; readonly roster: Membership }> {
    const { rows } = this.#parts;
    const [term] = await rows.getTogether([[leaderTable, LEADER_ROW]]);
    const nodes = await listNodes(rows);
    const leader = nodes.find(
      ({ id, value }) => id === term?.value.node && isAlive(value, time) && !value.isClockOff,
    );
    return { term, roster: { time, nodes, leader } };
  }

  /**
   * Tries to become the leader, and resolves with true if this node has written a new term. The commit
   * conflicts if the old leader has sent a heartbeat in the meantime.
   */
  async #takeOver(term: TermRow | undefined): Promise<boolean> {
    const { rows, node } = this.#parts;
    const { leader } = this.#roster;
    if (leader !== undefined && leader.id !== node) return false;
    const change = joinChanges(leaderTable.upsert(LEADER_ROW, term, { node }), this.#expectSilent(term));
    return rows.commit(change).then(
      () => true,
      (error: unknown) => ignoreConflict(error) ?? false,
    );
  }

  /**
   * Vacates this node's term. The node cannot lead again until the work of its last term has stopped, and its
   * heartbeats would otherwise keep the other nodes from taking over.
   */
  async #resign(term: TermRow | undefined): Promise<void> {
    const { rows, node } = this.#parts;
    if (term?.value.node === node)
      await rows.commit(leaderTable.update(term, { node: VACANT })).catch(ignoreConflict);
  }

  /** Returns the condition that the term's leader has sent no heartbeat since the last read. */
  #expectSilent(term: TermRow | undefined): RowsChange {
    if (term === undefined) return {};
    const last = this.#roster.nodes.find(({ id }) => id === term.value.node);
    return last === undefined ? nodeTable.expectAbsent(term.value.node) : nodeTable.expect(last);
  }

  #beginTerm(term: TermRow): void {
    const { leadership, store, log } = this.#parts;
    const { id, version, mac } = term;
    this.#term = term;
    log.info('this node leads', { term: version });
    leadership.begin(store, { table: leaderTable.name, id, version, mac });
  }

  #endTerm(reason: string): void {
    if (this.#term === undefined) return;
    this.#parts.log.info('this node no longer leads', { term: this.#term.version, reason });
    this.#term = undefined;
    this.#ending = this.#parts.leadership.end().then(() => {
      this.#ending = undefined;
    });
  }

  async #removeDead(): Promise<void> {
    const { nodes, time } = this.#roster;
    // Delete a replaced node's row at once. It would count as lost again if it outlasted its successor's row.
    const dead = nodes.filter(
      ({ value }) =>
        !isAlive(value, time) && (time - value.seen > DEAD_KEPT_MS || isReplaced(value, nodes, time)),
    );
    if (dead.length > 0)
      await this.#parts.rows.commit(joinChanges(dead.map(nodeTable.delete))).catch(ignoreConflict);
  }
}
