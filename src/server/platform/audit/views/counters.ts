/**
 * Derives from the journal which engine sessions are open, and the last number of each key material in them.
 */
import { MIB, memoize } from '../../../../base/lru-cache.ts';
import type { Reducer } from '../follower/fold.ts';
import { counterEventOf } from './counter-events.ts';

/** The sessions of HSMs have other names, and the journal neither opens nor closes them. */
const isEngineSession = memoize(MIB, (session) => /^[0-9a-f]{32}$/.test(session));

/**
 * The names of the empty topic are the open sessions. Each has the node whose engine it is. A use opens its
 * session again, because the leader may have closed that of a node that was only frozen.
 */
export const openSessions = (ownNode: string): Reducer<string> => ({
  name: 'sessions',
  apply(_, facts, put) {
    // Only entries of this process have facts without a node.
    const { node = ownNode } = facts;
    for (const { session } of facts.uses) if (isEngineSession(session)) put('', session, node);
    const event = counterEventOf(facts);
    if (event?.kind === 'opened') put('', event.session, node);
    else if (event?.closed === true) put('', event.session, null);
  },
  merge: (earlier) => earlier,
});

/**
 * The topic is a session, and the names are its key materials. The event that closes a counter removes it.
 */
export const lastCounters: Reducer<readonly [keyArn: string, last: number]> = {
  name: 'counters',
  apply(_, facts, put) {
    for (const { session, materialId, keyArn, counter } of facts.uses)
      if (isEngineSession(session)) put(session, materialId, [keyArn, counter]);
    const event = counterEventOf(facts);
    if (event?.kind === 'closed')
      for (const [materialId] of event.counters) put(event.session, materialId, null);
  },
  merge: (earlier, later) => (earlier[1] > later[1] ? earlier : later),
};
