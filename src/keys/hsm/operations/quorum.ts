/**
 * The HSM's handlers that set the quorum (how many administrators must approve a sensitive action), and that
 * list and approve pending requests.
 */

import { describeQuorum } from '../files/administrators.ts';
import { HsmError } from '../protocol/errors.ts';
import { REQUESTS_PAGE } from '../protocol/quorum.ts';
import { MAX_QUORUM } from '../protocol/values.ts';
import { requireAdministratorsFor } from '../quorum/administrators.ts';
import type { Hsm, Operations } from './operation.ts';

type Names = 'describeQuorum' | 'setQuorum' | 'listRequests' | 'approveRequest';

export function quorumOperations({ hsm, quorum }: Hsm): Operations<Names> {
  const { vault, audit } = hsm;
  const { sessions } = hsm.parts;

  return {
    describeQuorum: () => describeQuorum(vault),

    async setQuorum({ size }, session) {
      checkQuorumSize(size);
      const before = describeQuorum(vault);
      await hsm.exclusively(async () => {
        sessions.requireOpen(session);
        quorum.requireSize(before.size);
        requireAdministratorsFor(vault, size);
        if (size === before.size) return;
        audit.write('SET_QUORUM', { user: session.user, details: { size } });
        // `since` is the time from which the quorum has had at least its present size.
        const since = size > before.size ? Date.now() : before.since;
        const missed = await hsm.commit(() => vault.put('quorum', 'quorum', { size, since }));
        if (missed.length > 0)
          throw new HsmError(
            'refused',
            `the quorum is changed here, but ${missed.join(', ')} may keep the former one until it reconnects: bring it back, and then check the administrators with lockholm hsm quorum`,
          );
      });
      return {};
    },

    listRequests: ({ after }, session) => ({ requests: quorum.list(session, after, REQUESTS_PAGE) }),

    approveRequest: ({ id }, session) => ({ request: quorum.approve(session, id) }),
  };
}

/** Throws `refused` unless `size` is between 1 and MAX_QUORUM. */
export function checkQuorumSize(size: number): void {
  if (size < 1 || size > MAX_QUORUM)
    throw new HsmError('refused', `a quorum has 2 to ${MAX_QUORUM} administrators, and 1 turns it off`);
}
