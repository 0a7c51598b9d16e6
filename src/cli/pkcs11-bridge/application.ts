/**
 * The state of one application that is connected to the PKCS #11 bridge, which forwards its calls to an HSM
 * cluster: its login and its sessions. See the PKCS #11 usage guide v2.40, section 2.6.
 */
import type { BridgedCluster, Credentials } from './cluster.ts';
import { CallError } from './errors.ts';
import { Login } from './login.ts';
import type { Operation } from './operations/operation.ts';

export const MAX_SESSIONS = 1024;
/** The maximum memory that the unfinished operations of an application may hold, in bytes. */
const MAX_HELD = 16 * 1024 * 1024;
/** The most handles that an HSM accepts in one `dropObjects` call. */
const MAX_DROPPED = 1024;

export type OperationKind = 'encrypt' | 'decrypt' | 'digest' | 'sign' | 'verify';

export interface Session {
  readonly id: number;
  readonly application: Application;
  readonly canWrite: boolean;
  readonly operations: Map<OperationKind, { readonly operation: Operation; isMultiPart: boolean }>;
  /** The handles that the current search has not returned yet. */
  search: readonly string[] | undefined;
}

/** The memory that a found handle takes, in bytes. */
export const HANDLE_BYTES = 48;

/** One client of the bridge. All of its sessions share one login to the HSM cluster. */
export class Application {
  readonly cluster: BridgedCluster;
  readonly sessions = new Map<number, Session>();
  /** The session that created each session object. The HSM only tracks the login that owns an object. */
  readonly sessionObjects = new Map<string, Session>();
  #login: Login | undefined;
  #lastSession = 0;

  constructor(cluster: BridgedCluster) {
    this.cluster = cluster;
  }

  get isLoggedIn(): boolean {
    return this.#login?.isOpen ?? false;
  }

  /** The current login. Throws CKR_USER_NOT_LOGGED_IN if there is none. */
  get hsm(): Login {
    if (!this.#login?.isOpen) throw new CallError('CKR_USER_NOT_LOGGED_IN');
    return this.#login;
  }

  /** Logs in. The call MUST NOT overlap with another login, or with a call that closes sessions. */
  async login(credentials: Credentials): Promise<void> {
    this.#login = await Login.open(this.cluster, credentials);
  }

  logout(): void {
    this.#login?.close();
    this.#login = undefined;
    this.sessionObjects.clear();
    for (const session of this.sessions.values()) {
      // Operations with a key end at logout. A digest has no key, and continues.
      for (const kind of session.operations.keys()) if (kind !== 'digest') session.operations.delete(kind);
      session.search &&= [];
    }
  }

  openSession(canWrite: boolean): number {
    if (this.sessions.size >= MAX_SESSIONS) throw new CallError('CKR_SESSION_COUNT');
    const id = ++this.#lastSession;
    this.sessions.set(id, { id, application: this, canWrite, operations: new Map(), search: undefined });
    return id;
  }

  /** Throws CKR_SESSION_HANDLE_INVALID. */
  session(id: number): Session {
    const session = this.sessions.get(id);
    if (session === undefined) throw new CallError('CKR_SESSION_HANDLE_INVALID');
    return session;
  }

  /** Deletes the session's objects. Closing the last session logs the application out. */
  async closeSession(session: Session): Promise<void> {
    this.sessions.delete(session.id);
    if (this.sessions.size === 0) return this.logout();
    const owned = [...this.sessionObjects].filter(([, owner]) => owner === session).map(([handle]) => handle);
    for (const handle of owned) this.sessionObjects.delete(handle);
    // If this fails, the objects were lost with their HSM, or will be deleted with the login.
    while (owned.length > 0) {
      const handles = owned.splice(0, MAX_DROPPED);
      await this.#login?.call('dropObjects', { handles }).catch(() => undefined);
    }
  }

  closeAllSessions(): void {
    this.sessions.clear();
    this.logout();
  }

  /** Throws CKR_DEVICE_MEMORY if `bytes` more would exceed the application's memory limit. */
  checkMemory(bytes = 0): void {
    let held = bytes;
    for (const { operations, search } of this.sessions.values()) {
      held += (search?.length ?? 0) * HANDLE_BYTES;
      for (const { operation } of operations.values()) held += operation.heldBytes;
    }
    if (held > MAX_HELD) throw new CallError('CKR_DEVICE_MEMORY', 'unfinished operations hold too much data');
  }
}
