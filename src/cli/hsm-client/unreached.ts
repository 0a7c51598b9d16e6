/** Finds and reports the HSMs of a cluster that have not confirmed a change. */
import type { HsmConnection } from '@lockholm/keys/hsm/client';

/**
 * The HSMs (*members* of the cluster) that have not confirmed a command's change. If there are any, the
 * command exits with 3.
 */
export interface Unreached {
  readonly members: readonly string[];
  /** A sentence about what remains possible on those members. */
  readonly effect: string;
}

export const UNREACHED_HELP = '\nExit code 3: the change is stored, but some HSMs have not confirmed it.';

/**
 * Returns the members that may have missed the last change, for calls whose reply does not list them. An HSM
 * disconnects a member that does not confirm a change, and lists it as online again only after it has caught
 * up.
 */
export async function offlineMembers(connection: HsmConnection): Promise<readonly string[]> {
  const { members } = await connection.call('listMembers', {});
  return members.filter(({ online }) => !online).map(({ hsmId }) => hsmId);
}

/** Returns a qualifier for a success message, or an empty string if every member has confirmed the change. */
export const whereConfirmed = (unreached: readonly string[]): string =>
  unreached.length === 0 ? '' : ' only on the HSMs that confirmed the change';

/** Returns the lines that list the members, with advice. */
export const describeUnreached = ({ members, effect }: Unreached): string =>
  [
    `Not confirmed by: ${members.join(', ')}. ${effect}`,
    'Each gets the change when it reconnects. Until then, keep at least one HSM that has the change.',
    'An HSM that has restarted may need its unlock code before it reconnects: lockholm hsm unlock',
    'To see which HSMs are online: lockholm hsm member list',
  ].join('\n');
