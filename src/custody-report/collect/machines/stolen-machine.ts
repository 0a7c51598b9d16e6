/**
 * Models an attacker with a stolen server (`attacker-with-disk`) for the custody report. The attacker gets
 * every file that the server can open, on any disk, and any TPM or PKCS#11 token that unseals automatically.
 * The same attacker steals the HSM and volume hosts.
 *
 * Other code therefore records only which machine a storage place is on, and `stolenPlaceFacts` makes the
 * attacker a reader of all such places. ../copies/colocated-files.ts covers attackers who get less than a
 * whole machine.
 */

import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { type Fact, factsOfKind } from '@lockholm/custody-rules/facts';
import { DISK_ATTACKER, KEPT_COPY, REMOTE_SERVICE } from '@lockholm/custody-rules/server-vocabulary';

/**
 * Returns facts (inputs of the custody rules) that let the attacker read each place that `facts` put on a
 * machine.
 */
export function stolenPlaceFacts(facts: readonly Fact[]): readonly Fact[] {
  const stolen = factsOfKind(facts, 'place').filter(
    ({ host, kind }) => host !== undefined && kind !== KEPT_COPY && kind !== REMOTE_SERVICE,
  );
  return withBasis(
    assumed('whoever takes a machine reads all of its disks'),
    ...stolen.map(({ place }) => ({ fact: 'reader', party: DISK_ATTACKER, place }) as const),
  );
}
