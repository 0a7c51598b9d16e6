/** Scripted partitions of the initial cluster, with the members A, B and C. Each ends with all checks. */
import type { Member } from './member.ts';
import type { Simulation } from './simulation.ts';

export const membersOf = (simulation: Simulation) =>
  [simulation.member('hsm-a'), simulation.member('hsm-b'), simulation.member('hsm-c')] as const;

/** Returns the handle of the initial cluster's key that is shared with `alice`. */
function sharedKeyOf({ vault }: Member): string {
  const [[id] = ['']] = vault.entries('share');
  return id.replace('/alice', '');
}

export interface Conflict {
  /** Runs on A. */
  revoke(simulation: Simulation, member: Member): Promise<void>;
  /** Runs on C, which is isolated. */
  resist(simulation: Simulation, member: Member): Promise<void>;
}

async function changePasswordTwice({ clients }: Simulation, member: Member, user = 'alice'): Promise<void> {
  await clients.changePassword(member, user);
  await clients.changePassword(member, user);
}

async function changeAndDiscardPassword(simulation: Simulation, member: Member): Promise<void> {
  await changePasswordTwice(simulation, member);
  await simulation.clients.discardPassword(member, 'alice');
}

export const conflicts = {
  'the deletion of a user wins over her password changes': {
    revoke: ({ clients }, member) => clients.deleteUser(member, 'alice'),
    resist: changePasswordTwice,
  },
  'the deletion of a user wins over her discarded password': {
    revoke: ({ clients }, member) => clients.deleteUser(member, 'alice'),
    resist: changeAndDiscardPassword,
  },
  'a new user of the same name wins over the password changes of the deleted one': {
    async revoke({ clients, cluster }, member) {
      await clients.deleteUser(member, 'alice');
      await cluster.deliverAll();
      await clients.createUser(member, 'alice');
    },
    resist: changePasswordTwice,
  },
  "a password reset wins over the user's password changes": {
    revoke: ({ clients }, member) => clients.resetPassword(member, 'alice'),
    resist: changePasswordTwice,
  },
  "a password reset wins over an administrator's changes of her own password": {
    revoke: ({ clients }, member) => clients.resetPassword(member, 'carol'),
    resist: (simulation, member) => changePasswordTwice(simulation, member, 'carol'),
  },
  'a discarded password wins over the password changes of a person who knew it': {
    revoke: ({ clients }, member) => clients.discardPassword(member, 'alice'),
    resist: changePasswordTwice,
  },
  'the removal of a share wins over its repetition': {
    revoke: ({ clients }, member) => clients.unshare(member, sharedKeyOf(member), 'alice'),
    async resist({ clients }, member) {
      await clients.share(member, sharedKeyOf(member), 'alice');
      await clients.share(member, sharedKeyOf(member), 'alice');
    },
  },
} satisfies Record<string, Conflict>;

/** Runs both sides of a conflict while C is isolated, and then ends the partition. */
export async function runConflict(simulation: Simulation, { revoke, resist }: Conflict): Promise<void> {
  const { cluster, clients } = simulation;
  const [a, b, c] = membersOf(simulation);
  for (const other of [a, b]) cluster.partition(c, other);
  await cluster.deliverAll();
  await revoke(simulation, a);
  await cluster.deliverAll();
  // Revocations of another user put the highest clock on C far ahead of that on A.
  for (let count = 0; count < 3; count += 1) await clients.resetPassword(c, 'bob');
  await resist(simulation, c);
  for (const other of [a, b]) cluster.heal(c, other);
  await simulation.check();
}

/** A deletes a key while it reaches only B, and may then be lost. Returns whether C still has the key. */
export async function deleteKeyThroughB(simulation: Simulation, isRetired: boolean): Promise<boolean> {
  const { cluster, clients } = simulation;
  const [a, b, c] = membersOf(simulation);
  const handle = sharedKeyOf(a);
  cluster.partition(a, c);
  await clients.deleteKey(a, handle);
  await cluster.deliverAll();
  if (isRetired) {
    cluster.retire(a);
    for (const member of [b, c]) await clients.removeMember(member, a.id);
  }
  await simulation.check();
  return c.vault.get('key', handle) !== undefined;
}
