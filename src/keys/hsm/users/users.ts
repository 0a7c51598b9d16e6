/** The users of an HSM cluster: creates their records, and authenticates their logins. */

import { randomBytes } from '@lockholm/base/crypto/random';
import type { ValueOf } from '../files/objects.ts';
import { HsmError } from '../protocol/errors.ts';
import { MAX_USERS, PASSWORD, USER_NAME, type UserRole, userRoles } from '../protocol/values.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { LoginLimit } from './login-limit.ts';
import { isPassword, isRandomPassword, newVerifier, noPassword } from './passwords.ts';
import { WrongCredentials } from './wrong-credentials.ts';

/** A user's stored record: the role, the password hash, and the version of the password. */
export type User = ValueOf<'user'>;

const PASSWORD_VERSION_SIZE = 8;
const WRONG_LOGIN = 'user name or password is wrong';

/** Returns a random version. Each password gets a new one, so comparing versions detects a change. */
const newPasswordVersion = (): string => randomBytes(PASSWORD_VERSION_SIZE).toString('hex');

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
  return { role: userRoles.indexOf(role), version: newPasswordVersion(), ...(await newVerifier(password)) };
}

/** Returns the user with a password hash that no password matches. */
export const withoutPassword = ({ role }: User): User => ({
  role,
  version: newPasswordVersion(),
  ...noPassword(),
});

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
  readonly #loginLimit = new LoginLimit();
  readonly #wrongCredentials: WrongCredentials;
  /** Consecutive failed logins by user, counted on this HSM since it was unlocked. */
  readonly #failures = new Map<string, number>();
  /** Passwords of unknown users are checked against this password hash, so that they take the same time. */
  readonly #dummyHash = noPassword();

  constructor(hsm: UnlockedHsm) {
    this.#hsm = hsm;
    this.#wrongCredentials = new WrongCredentials('LOGIN', () => hsm.audit);
  }

  /** Returns the user with this name. Throws `user-not-found` if there is none. */
  get(name: string): User {
    const user = this.#find(name);
    if (user === undefined) throw new HsmError('user-not-found', `there is no user ${name}`);
    return user;
  }

  /** Returns the number of the user's consecutive failed logins on this HSM. */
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
  async authenticate(name: string, password: string, caller: HsmCaller): Promise<User> {
    const user = this.#find(name);
    // A long random password is cheap to check and cannot be guessed, so it bypasses the rate limit.
    if (isRandomPassword(password, user ?? this.#dummyHash)) return this.#concludeLogin(name, user, true);

    // A login may wait for the rate limit, so the user is looked up again when the check begins.
    let checkedUser = user;
    const checkPassword = (): Promise<boolean> => {
      checkedUser = this.#find(name);
      return isPassword(password, checkedUser ?? this.#dummyHash);
    };
    const isCorrect = caller.hasUnlockCode
      ? await checkPassword()
      : await this.#loginLimit.run(caller.source, checkPassword);
    return this.#concludeLogin(name, checkedUser, isCorrect);
  }

  /**
   * Returns the user if the password was correct and is still current. Otherwise counts the failure, and
   * throws `wrong-credential`. `checkedUser` is the record against which the password was checked.
   */
  #concludeLogin(name: string, checkedUser: User | undefined, isCorrect: boolean): User {
    // Only the names of existing users are written to the audit log.
    if (checkedUser === undefined) throw this.#wrongCredentials.count(WRONG_LOGIN);
    // The password may have been changed while it was checked.
    if (isCorrect && this.#find(name)?.version === checkedUser.version) {
      this.#failures.delete(name);
      return checkedUser;
    }
    this.#failures.set(name, this.failures(name) + 1);
    throw this.#wrongCredentials.count(WRONG_LOGIN, name);
  }

  /** Writes the pending count of failed logins to the audit log. */
  close(): void {
    this.#wrongCredentials.report();
  }

  #find(name: string): User | undefined {
    return this.#hsm.vault.get('user', name);
  }
}
