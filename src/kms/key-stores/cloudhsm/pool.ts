/**
 * The connection pool from a CloudHSM key store to the HSMs of its cluster. A call goes to the HSM with the
 * fewest pending calls. If that HSM exits, locks or hangs, the call is retried on another.
 *
 * If the cluster keeps its keys in a hardware HSM, the pool also schedules calls fairly between accounts. The
 * HSMs cannot do that, because their requests do not identify the account.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { AdaptiveQueue } from '@lockholm/base/scheduling/adaptive-queue';
import { currentParty } from '@lockholm/base/scheduling/party';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { onTenantHosts, openStoreCommand, restoreCommand } from '@lockholm/base/text/hsm-commands';
import { HsmError, type HsmErrorCode } from '@lockholm/keys/hsm/protocol/errors';
import type { KeyStoreRecord } from '../../model/cloudhsm-key-store.ts';
import type { HsmClusters, HsmMember } from '../../model/hsm-clusters.ts';
import type { Password } from './credentials.ts';
import { isRefusal, NotConnected } from './failures.ts';
import type { Login } from './login.ts';
import { Member } from './member.ts';

export type Warn = (event: string, facts: Readonly<Record<string, unknown>>) => void;

export interface PoolParts {
  readonly store: KeyStoreRecord;
  readonly clusters: HsmClusters;
  /** Reads the stored passwords of `kmsuser`, which can change while the store is connected. */
  readonly passwords: () => Promise<readonly Password[]>;
  readonly warn: Warn;
  /**
   * Called when no HSM accepts the login and at least one refuses the credentials. It may be called more than
   * once.
   */
  readonly refused: (refusal: HsmError) => void;
}

const REFRESH_MS = 250;
/** How long a call waits for a usable HSM. */
const WAIT_MS = 10_000;
/**
 * The shorter wait if every HSM reports that it is unusable. It is long enough for one more connection
 * attempt (member.ts).
 */
const REFUSED_WAIT_MS = 1_500;
const MAX_TRIES = 5;
/** Errors after which another HSM may succeed. `not-allowed` means that the session was ended. */
const temporary: readonly HsmErrorCode[] = [
  'unavailable',
  'state',
  'busy',
  'not-allowed',
  'tampered',
  'internal',
];

/** Balances calls over a cluster's HSMs, and polls for changes of its members until it is closed. */
export class StorePool {
  readonly #parts: PoolParts;
  readonly #members = new Map<string, Member>();
  readonly #stopRefreshing: () => void;
  /** Schedules the calls if the cluster uses a hardware HSM. */
  #deviceQueue: AdaptiveQueue | undefined;
  /** The logins that are currently usable. */
  #open: readonly Login[] = [];
  #changed = Promise.withResolvers<void>();
  /** Creates the error that says what the owner must do, if the HSMs' states explain an outage. */
  #outage: (() => HsmError) | undefined;
  #refreshing = false;
  #closed = false;
  /** The refusal that ended the pool, if there was one. */
  #refused: HsmError | undefined;

  constructor(parts: PoolParts) {
    this.#parts = parts;
    this.#stopRefreshing = repeat(REFRESH_MS, () => this.#refresh(), { startsNow: true });
  }

  get store(): KeyStoreRecord {
    return this.#parts.store;
  }

  /** The id of the connection attempt that opened the pool. */
  get attempt(): string {
    return this.#parts.store.attempt;
  }

  /**
   * Returns the ids of all HSMs that may have keys of the store, even former members. Undefined if they are
   * unknown.
   */
  async holders(): Promise<readonly string[] | undefined> {
    const { store, clusters } = this.#parts;
    const cluster = await clusters.find(store, store.clusterId);
    return cluster && [...cluster.hsms.map(({ id }) => id), ...cluster.lost];
  }

  /**
   * Runs `work` on one HSM, with failover. `work` may run more than once, so repeating it MUST be harmless.
   * Rejects with HsmError.
   */
  async run<T>(work: (login: Login) => Promise<T>): Promise<T> {
    const end = performance.now() + WAIT_MS;
    let tried: Login | undefined;
    for (let tries = 1; ; tries++) {
      const login = this.#choose(tried) ?? (await this.#wait(end));
      try {
        return await (this.#deviceQueue?.run(currentParty(), () => work(login)) ?? work(login));
      } catch (error) {
        if (!this.#canFailOver(error)) throw error;
        // Close the connection, unless the HSM answered `busy`, which shows that it is healthy.
        if (error.code !== 'busy') this.#drop(login);
        if (this.#closed) throw this.#failure();
        if (tries === MAX_TRIES) throw error;
        tried = login;
      }
    }
  }

  close(): void {
    this.#closed = true;
    this.#stopRefreshing();
    for (const member of this.#members.values()) member.close();
    this.#members.clear();
    this.#updateLogins();
  }

  /** Whether a call that failed with this error may succeed on another HSM. */
  #canFailOver(error: unknown): error is HsmError {
    if (!(error instanceof HsmError)) return false;
    // Do not retry: all HSMs of the cluster share the hardware HSM, so another member would be busy too.
    if (error.code === 'busy' && this.#deviceQueue !== undefined) return false;
    return temporary.includes(error.code);
  }

  #choose(avoid: Login | undefined): Login | undefined {
    let best: Login | undefined;
    for (const login of this.#open) {
      if (login === avoid && this.#open.length > 1) continue;
      if (best === undefined || login.connection.pending < best.connection.pending) best = login;
    }
    return best;
  }

  async #wait(end: number): Promise<Login> {
    const soon = performance.now() + REFUSED_WAIT_MS;
    for (;;) {
      const [login] = this.#open;
      if (login !== undefined) return login;
      const left = (this.#allRefuse() ? Math.min(soon, end) : end) - performance.now();
      if (this.#closed || left <= 0) throw this.#failure();
      await Promise.race([
        this.#changed.promise,
        wait(Math.min(left, REFRESH_MS), undefined, { ref: false }),
      ]);
    }
  }

  #allRefuse(): boolean {
    const members = [...this.#members.values()];
    return members.length > 0 && members.every(({ failure }) => failure && failure.code !== 'unavailable');
  }

  /** The reason why no HSM can be used. */
  #failure(): HsmError {
    if (this.#closed) return this.#refused ?? new NotConnected();
    const failures = [...this.#members.values()].flatMap(({ failure }) => failure ?? []);
    return (
      failures.find(isRefusal) ??
      this.#outage?.() ??
      failures[0] ??
      new HsmError('unavailable', 'no HSM of the cluster answers')
    );
  }

  #drop(login: Login): void {
    this.#members.get(login.hsmId)?.drop(login);
    this.#updateLogins();
  }

  async #refresh(): Promise<void> {
    if (this.#refreshing || this.#closed) return;
    this.#refreshing = true;
    try {
      const { store, clusters } = this.#parts;
      const cluster = await clusters.find(store, store.clusterId);
      if (cluster?.hasDevice)
        this.#deviceQueue ??= new AdaptiveQueue(() => new HsmError('busy', 'its device is busy'));
      this.#syncMembers(cluster?.hsms ?? [], cluster?.tenantHosts);
    } catch (error) {
      this.#parts.warn('the HSMs of a key store were not found', { store: this.#parts.store.id, error });
    } finally {
      this.#refreshing = false;
    }
  }

  #syncMembers(hsms: readonly HsmMember[], tenantHosts: TenantHosts): void {
    if (this.#closed) return;
    const areDead = hsms.every(({ isDead }) => isDead);
    const outage = hsms.some(({ state }) => state === 'locked') ? allLocked : areDead ? allDead : undefined;
    this.#outage = outage && (() => outage(this.store, tenantHosts));
    const present = new Map(hsms.map((hsm) => [hsm.id, hsm]));
    for (const [id, member] of this.#members) {
      if (isUnchanged(member.hsm, present.get(id))) continue;
      member.close();
      this.#members.delete(id);
      this.#updateLogins();
    }
    for (const [id, hsm] of present) if (!this.#members.has(id)) this.#members.set(id, this.#member(hsm));
    for (const member of this.#members.values()) void member.ensure();
  }

  #member(hsm: HsmMember): Member {
    const { store, passwords, warn } = this.#parts;
    return new Member(hsm, store, passwords, {
      changed: () => this.#updateLogins(),
      failed: (hsmId, { code, message }) =>
        warn('an HSM of a key store is unavailable', { store: store.id, hsmId, code, message }),
    });
  }

  #updateLogins(): void {
    this.#open = [...this.#members.values()].flatMap(({ login }) => login ?? []);
    const changed = this.#changed;
    this.#changed = Promise.withResolvers<void>();
    changed.resolve();
    if (this.#closed) return;
    this.#refused = this.#refusal();
    if (this.#refused !== undefined) this.#parts.refused(this.#refused);
  }

  #refusal(): HsmError | undefined {
    const failures = [...this.#members.values()].map(({ login, failure }) => login ?? failure);
    return failures.every((each) => each instanceof HsmError) ? failures.find(isRefusal) : undefined;
  }
}

/**
 * Returns whether the connection to an HSM can be kept. The expiry of a certificate also closes it, so that
 * the outage shows at once instead of at the next restart.
 */
const isUnchanged = (was: HsmMember, is: HsmMember | undefined): boolean =>
  is?.address.host === was.address.host &&
  is.address.port === was.address.port &&
  is.refusal === was.refusal &&
  is.clusterKey === was.clusterKey &&
  is.isExpired === was.isExpired &&
  is.certification?.certificate === was.certification?.certificate &&
  is.certification?.trustAnchor === was.certification?.trustAnchor;

type TenantHosts = readonly string[] | undefined;

/**
 * Creates an error that explains how to unlock the HSMs. The KMS caller sees the message, because the tenant,
 * not the operator, has the code that unlocks them.
 */
const allLocked = ({ clusterId, region }: KeyStoreRecord, tenantHosts: TenantHosts): HsmError =>
  new HsmError(
    'state',
    `its HSMs are locked, as after every restart. To unlock them: ${onTenantHosts(openStoreCommand(clusterId, region), tenantHosts)}`,
  );

const allDead = ({ clusterId, region }: KeyStoreRecord, tenantHosts: TenantHosts): HsmError =>
  new HsmError(
    'state',
    `its HSMs are halted, erased or deleted, or their files are missing. To restore them: ${onTenantHosts(restoreCommand(clusterId, region), tenantHosts)}`,
  );
