/**
 * A thief gets the whole machine: every file that the server can open, on any disk. A TPM or a token that opens
 * unattended goes with it. So no collector asks which disk a file is on. It says on which machine a place is, and the
 * rule below does the rest. The same thief takes the machines of HSMs and volumes.
 */

import { assumed, withBasis } from '../../../custody/basis.ts';
import { type Fact, factsOfKind } from '../../../custody/facts.ts';

export const THIEF = 'thief-of-disk';

/** The kinds of place that those who run a machine can read, although they are not in it. */
export const KEPT_COPY = 'kept copy';
export const REMOTE_SERVICE = 'remote service';

/** Returns the thief's access to each place of these facts that is on a machine. */
export function stolenPlaceFacts(facts: readonly Fact[]): readonly Fact[] {
  const stolen = factsOfKind(facts, 'place').filter(
    ({ host, kind }) => host !== undefined && kind !== KEPT_COPY && kind !== REMOTE_SERVICE,
  );
  return withBasis(
    assumed('whoever takes a machine reads all of its disks'),
    ...stolen.map(({ place }) => ({ fact: 'reader', party: THIEF, place }) as const),
  );
}
