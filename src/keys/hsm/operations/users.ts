import { hasOwnPassword, isAdministrator, withOwnPassword } from '../files/administrators.ts';
import { HsmError } from '../protocol/errors.ts';
import { type UserRole, userRoles } from '../protocol/values.ts';
import { requireSpareAdministrator } from '../quorum/administrators.ts';
import type { Session } from '../users/sessions.ts';
import { checkCredentials, isPasswordOf, newUser, withoutPassword } from '../users/users.ts';
import { type Hsm, type Operations, valueAt } from './operation.ts';

type Names = 'createUser' | 'deleteUser' | 'listUsers' | 'changePassword' | 'discardPassword';

/**
 * Returns the handlers that manage an HSM cluster's users and their passwords. The cluster's HSMs are its
 * *members*, and its *quorum* is the number of administrators who must approve a sensitive action.
 */
export function userOperations({ hsm, users, quorum }: Hsm): Operations<Names> {
  const { vault, audit } = hsm;
  const { sessions } = hsm.parts;

  // Signs a record of a password change, which lists the members that it has reached and missed.
  const receiptOf = (
    by: Session,
    ofUser: string,
    discarded: boolean,
    entry: number,
    missed: readonly string[],
  ) => ({
    receipt: hsm.receipt({
      type: 'password',
      user: by.user,
      audit: entry,
      ofUser,
      discarded,
      changed: hsm.reached(missed),
      notReached: missed,
    }),
  });

  /**
   * Removes the key shares of a user. Shares refer to users by name, so they would otherwise pass to the next
   * user of that name.
   */
  const removeShares = (user: string): void => {
    for (const [id] of vault.entries('share')) if (id.endsWith(`/${user}`)) vault.remove('share', id);
  };

  /**
   * Throws `busy` unless the user still has this password version. A deletion or reset can lose against a
   * concurrent change by another administrator. A connected member sends its changes before it acknowledges
   * this one, so the winner is known after the commit.
   */
  const requireStillAt = (user: string, version: string | undefined): void => {
    if (vault.get('user', user)?.version !== version)
      throw new HsmError('busy', `${user} was changed on another member at the same time: try again there`);
  };

  const removeUser = async (user: string, by: Session): Promise<void> => {
    users.get(user);
    const owned = [...vault.entries('key')].filter(([, { owner }]) => owner === user).length;
    if (owned > 0) throw new HsmError('refused', `the user owns ${owned} keys, which would have no owner`);
    audit.write('DELETE_USER', { user: by.user, details: { name: user } });
    await hsm.commit(() => {
      vault.remove('user', user);
      removeShares(user);
    });
    requireStillAt(user, undefined);
  };

  /**
   * Deletes an administrator. This needs all members even without a quorum, because an absent member may just
   * have set a quorum.
   */
  const removeAdministrator = (user: string, by: Session): Promise<void> => {
    const { size } = quorum;
    return hsm.exclusively(() => {
      sessions.requireOpen(by);
      quorum.requireSize(size);
      requireSpareAdministrator(vault);
      return removeUser(user, by);
    });
  };

  return {
    async createUser({ user, role, password }, session) {
      checkCredentials(user, password);
      const chosen = valueAt(userRoles, role, 'role');
      if (chosen === 'appliance') throw new HsmError('refused', 'appliance users are the HSMs themselves');
      const { size } = quorum;
      const made = await newUser(chosen, password);
      sessions.requireOpen(session);
      quorum.requireSize(size);
      if (vault.get('user', user) !== undefined) throw new HsmError('exists', `user ${user} already exists`);
      users.requireQuota();
      audit.write('CREATE_USER', { user: session.user, details: { name: user, role: chosen } });
      await hsm.commit(() => {
        // Shares can outlive a user if its deletion was interrupted, or if another member added a share
        // concurrently.
        removeShares(user);
        vault.put('user', user, made);
      });
      return {};
    },

    async deleteUser({ user }, session) {
      if (user === session.user) throw new HsmError('refused', 'a user cannot delete itself');
      if (isAdministrator(users.get(user))) await removeAdministrator(user, session);
      else await removeUser(user, session);
      return {};
    },

    listUsers() {
      const people = [...vault.entries('user')].map(([user, { role }]) => ({
        user,
        role,
        failures: users.failures(user),
        sessions: sessions.count(user),
      }));
      const role = userRoles.indexOf('appliance' satisfies UserRole);
      return { users: [...people, { user: 'app_user', role, failures: 0, sessions: 0 }] };
    },

    async changePassword({ user, password }, session) {
      checkCredentials(user, password);
      const before = users.get(user);
      if (user !== session.user && session.role !== 'admin')
        throw new HsmError('not-allowed', 'only an administrator may change the password of another user');
      const { size } = quorum;
      const made = await newUser(valueAt(userRoles, before.role, 'role'), password);
      // An administrator who re-enters a password that another administrator set has not chosen their own.
      const isOwn =
        user === session.user &&
        isAdministrator(before) &&
        (hasOwnPassword(before) || !(await isPasswordOf(before, password)));
      const changed = isOwn ? withOwnPassword(made) : made;
      sessions.requireOpen(session);
      if (user !== session.user) quorum.requireSize(size);
      if (users.get(user).version !== before.version)
        throw new HsmError('state', 'another client changed the user at the same time: try again');
      const entry = audit.write('CHANGE_PASSWORD', { user: session.user, details: { name: user } });
      // The session that changes its own password continues. All other sessions of the user end.
      if (user === session.user) session.version = changed.version;
      const priority = user === session.user ? 'ordinary' : 'revocation';
      const missed = await hsm.commit(() => vault.put('user', user, changed, priority));
      if (user !== session.user) requireStillAt(user, changed.version);
      return receiptOf(session, user, false, entry, missed);
    },

    async discardPassword(_, session) {
      const { user } = session;
      const entry = audit.write('DISCARD_PASSWORD', { user });
      const missed = await hsm.commit(() =>
        vault.put('user', user, withoutPassword(users.get(user)), 'discard'),
      );
      return receiptOf(session, user, true, entry, missed);
    },
  };
}
