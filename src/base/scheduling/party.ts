/**
 * Tracks the *party* on whose behalf the running code works: the tenant or caller being scheduled. Shared
 * queues use it to let parties take turns. The asynchronous context carries the party from a call's
 * authentication to the end of its response. It affects only scheduling, and MUST NOT be used for
 * authorization.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

/** The party of background work, and of work that is shared by the calls of several parties. */
export const SERVER_PARTY = 'server';

const current = new AsyncLocalStorage<string>();

export const currentParty = (): string => current.getStore() ?? SERVER_PARTY;

/** Runs `work`, and everything that it starts, for a party. */
export const asParty = <T>(party: string, work: () => T): T => current.run(party, work);

/**
 * Returns the account of a party. An account's anonymous callers and web identities are separate parties,
 * named `<account> (<kind>)`.
 */
export const accountOfParty = (party: string): string => party.split(' ', 1)[0] ?? party;
