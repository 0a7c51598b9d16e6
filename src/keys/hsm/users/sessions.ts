/**
 * The users that are logged in on this HSM. A session belongs to one connection, and to one password of its
 * user.
 */
import type { HsmObject } from '../objects/object.ts';
import { HsmError } from '../protocol/errors.ts';
import {
  MAX_OBJECTS_OF_SESSION,
  MAX_SESSION_OBJECTS,
  MAX_SESSION_OBJECTS_OF_USER,
  type UserRole,
} from '../protocol/values.ts';

export interface Session {
  readonly user: string;
  readonly role: UserRole;
  /** The version of the password that the session logged in with. */
  version: string;
  /** The session objects of PKCS #11, by handle. */
  readonly objects: Map<string, HsmObject>;
  /** Ends the login of the connection. */
  end(): void;
}

/** The open sessions. They exist only in memory and are not replicated. */
export class Sessions {
  readonly #open = new Set<Session>();

  get size(): number {
    return this.#open.size;
  }

  add(session: Session): void {
    this.#open.add(session);
  }

  remove(session: Session): void {
    this.#open.delete(session);
    session.objects.clear();
  }

  /** Throws `not-allowed` if the session has ended, for example while its request waited. */
  requireOpen(session: Session): void {
    if (!this.#open.has(session)) throw new HsmError('not-allowed', 'the login has ended');
  }

  /** Returns the objects of all sessions. */
  objects(): readonly HsmObject[] {
    return [...this.#open].flatMap(({ objects }) => [...objects.values()]);
  }

  /** Throws `full` unless the session may have this many more objects. */
  requireQuota(session: Session, more: number): void {
    let total = more;
    let ofUser = more;
    for (const { user, objects } of this.#open) {
      total += objects.size;
      if (user === session.user) ofUser += objects.size;
    }
    if (
      session.objects.size + more > MAX_OBJECTS_OF_SESSION ||
      ofUser > MAX_SESSION_OBJECTS_OF_USER ||
      total > MAX_SESSION_OBJECTS
    )
      throw new HsmError('full', 'a login has at most 1,024 session objects, a user 4,096, and an HSM 8,192');
  }

  count(user: string): number {
    let count = 0;
    for (const session of this.#open) if (session.user === user) count += 1;
    return count;
  }

  /**
   * Ends the user's sessions whose password version differs from `version`, or all of the user's sessions if
   * `version` is undefined.
   */
  endOthers(user: string, version: string | undefined): void {
    for (const session of [...this.#open]) {
      if (session.user === user && session.version !== version) session.end();
    }
  }

  endAll(): void {
    for (const session of [...this.#open]) session.end();
  }
}
