/** The users of an HSM cluster: creates their records, and authenticates their logins. */

import { randomBytes } from '../../../base/crypto/random.ts';
import type { ValueOf } from '../files/objects.ts';
import { HsmError } from '../protocol/errors.ts';
import { MAX_USERS, PASSWORD, USER_NAME, type UserRole, userRoles } from '../protocol/values.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { LoginLimit } from './login-limit.ts';
import { isPassword, isRandomPassword, newVerifier, noPassword } from './passwords.ts';
import { WrongCredentials } from './wrong-credentials.ts';

export type User = ValueOf<'user'>;

const newVersion = (): string => randomBytes(8).toString('hex');

/** Whether this is the user's present password. Rejects with `busy`. */
export const isPasswordOf = async (user: User, password: string): Promise<boolean> =>
  isRandomPassword(password, user) || isPassword(password, user);

/** Validates the syntax of a user name and a password. Throws `refused`. */
export function checkCredentials(user: string, password: string): void {
  if (!USER_NAME.test(user))
    throw new HsmError('refused', 'a user name must have 1 to 31 letters, digits or _.@-');
  if (!PASSWORD.test(password))
    throw new HsmError('refused', 'a password must have 7 to 32 printable ASCII characters');
}

/** Builds a user object with a new password version, without storing it. Rejects with `busy`. */
export async function newUser(role: UserRole, password: string): Promise<User> {
  return { role: userRoles.indexOf(role), version: newVersion(), ...(await newVerifier(password)) };
}

/** Returns the user with a password hash that no password matches. */
export const withoutPassword = ({ role }: User): User => ({ role, version: newVersion(), ...noPassword() });

/** The client that logs in. */
export interface HsmCaller {
  /** The client's address (base/net/connection-limit.ts, `sourceOf`). */
  readonly source: string;
  /**
   * Whether the client has proved that it has the unlock code, which exempts it from the login rate limit.
   */
  readonly hasUnlockCode: boolean;
}

/** Looks up and authenticates users. Failed logins are rate limited and audited. */
export class Users {
  readonly #hsm: UnlockedHsm;
  readonly #limit = new LoginLimit();
  readonly #wrong: WrongCredentials;
  /** Consecutive failed logins by user, counted on this HSM since it was unlocked. */
  readonly #failures = new Map<string, number>();
  /** Passwords of unknown users are checked against this password hash, so that they take the same time. */
  readonly #noUser = noPassword();

  constructor(hsm: UnlockedHsm) {
    this.#hsm = hsm;
    this.#wrong = new WrongCredentials('LOGIN', () => hsm.audit);
  }

  /** Returns the user with this name. Throws `user-not-found` if there is none. */
  get(name: string): User {
    const user = this.#find(name);
    if (user === undefined) throw new HsmError('user-not-found', `there is no user ${name}`);
    return user;
  }

  failures(name: string): number {
    return this.#failures.get(name) ?? 0;
  }

  /** Throws `full` if the cluster has the maximum number of users. */
  requireQuota(): void {
    if (this.#hsm.vault.count('user') >= MAX_USERS) throw new HsmError('full', 'there are 1,024 users');
  }

  /**
   * Checks a login, and returns the user. An unknown user causes the same error, after the same work, as a
   * wrong password. Rejects with `wrong-credential`, `too-many-tries`, `busy`.
   */
  async authenticate(name: string, password: string, { source, hasUnlockCode }: HsmCaller): Promise<User> {
    let user = this.#find(name);
    const check = (): Promise<boolean> => {
      user = this.#find(name);
      return isPassword(password, user ?? this.#noUser);
    };
    const isCorrect =
      isRandomPassword(password, user ?? this.#noUser) ||
      (hasUnlockCode ? await check() : await this.#limit.run(source, check));
    // The password may have been changed while it was checked.
    if (isCorrect && user !== undefined && this.#find(name)?.version === user.version) {
      this.#failures.delete(name);
      return user;
    }
    if (user !== undefined) this.#failures.set(name, this.failures(name) + 1);
    throw this.#wrong.count('user name or password is wrong', user && name);
  }

  /** Writes the pending count of failed logins to the audit log. */
  close(): void {
    this.#wrong.report();
  }

  #find(name: string): User | undefined {
    return this.#hsm.vault.get('user', name);
  }
}
