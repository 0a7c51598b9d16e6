/**
 * Names the party that the running code works for, so that shared queues can let parties take turns. The
 * asynchronous context carries the name, from a call's authentication to the end of its answer. It only
 * decides who waits for whom, and MUST NOT be used to decide what is allowed.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

/** The party of background work, and of work that the calls of several parties wait for. */
export const SERVER = 'server';

const current = new AsyncLocalStorage<string>();

export const currentParty = (): string => current.getStore() ?? SERVER;

/** Runs `work`, and everything that it starts, for a party. */
export const asParty = <T>(party: string, work: () => T): T => current.run(party, work);

/** An account's anonymous callers and web identities are parties of their own, named `<account> (<kind>)`. */
export const accountOfParty = (party: string): string => party.split(' ', 1)[0] ?? party;
