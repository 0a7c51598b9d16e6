/**
 * The custody report's notes and caveats about keys in a "device": a PKCS#11 token behind an HSM cluster. A
 * device counts as software unless the operator declares it to be hardware. If a note contains a command, the
 * command is at its end.
 */

import { isAssumed } from '../../../../custody/basis.ts';
import { factsOfKind } from '../../../../custody/facts.ts';
import { API_PROCESS, devicePinName } from '../../../../custody/names.ts';
import { joinWords } from '../../../../custody/party-names.ts';
import type { Collected } from '../../collect/index.ts';
import { isInHardware } from '../../collect/state.ts';
import { declareCommand } from '../../evaluate/report/assumptions.ts';
import { ASSUMES, assumption, type Note } from '../report/text.ts';

/** Returns the devices that have the evaluated keys, and whether each is declared to be hardware. */
const devicesOf = ({ holdings, facts }: Collected) =>
  holdings.flatMap(({ cluster }) =>
    cluster.device?.isErased === false
      ? {
          name: cluster.device.name,
          host: cluster.device.host,
          isHardware: isInHardware(facts.facts, cluster),
        }
      : [],
  );

/** Returns the devices that have the evaluated keys, and count as software. */
export const undeclaredDevices = (collected: Collected) =>
  devicesOf(collected).filter(({ isHardware }) => !isHardware);

/**
 * Returns the command that declares a device to be hardware. `--machine` is omitted for the server's own
 * machine.
 */
export function declareHardware({ facts }: Collected, name: string, host: string | undefined): string {
  const isServer = factsOfKind(facts.facts, 'proc').some(
    (fact) => fact.process === API_PROCESS && fact.host === host,
  );
  return declareCommand(
    ...(isServer || host === undefined ? [] : ['--machine', host]),
    '--hardware',
    `${name}=NAMES`,
  );
}

const howToDeclare = (collected: Collected, name: string, host: string | undefined): string =>
  `If it is hardware whose PIN cannot extract a key or make a backup, declare who holds its backups: ${declareHardware(collected, name, host)}`;

/** Returns the report's notes on the devices that have the evaluated keys. */
export const deviceNotes = (collected: Collected): readonly Note[] => [
  ...new Set(
    devicesOf(collected).flatMap(({ name, host, isHardware }) => [
      `Its key is in the device ${name}, and in no backup of Lockholm; copies that were made with the device's own tools are not known. Whoever has the PIN and reaches the device can use the key without any record here, even while the HSMs are locked or the key store is disconnected.`,
      isHardware
        ? `The device ${name} is declared to be hardware, so only the holders of its backups, and a thief who gets the device and its PIN, can take the key.`
        : `The server cannot tell whether the device ${name} is hardware, so no answer relies on the key being unextractable. ${howToDeclare(collected, name, host)}`,
      ...(factsOfKind(collected.facts.facts, 'strong').some(({ secret }) => secret === devicePinName(name))
        ? []
        : [`If the PIN cannot be guessed, declare that: ${declareCommand('--strong', devicePinName(name))}`]),
    ]),
  ),
  ...holderCaveats(collected).map(assumption),
];

/** Returns the caveat of a "Yes, permanently" that counts a device as software. */
export const undeclaredDeviceCaveats = (collected: Collected): readonly string[] => [
  ...new Set(
    devicesOf(collected).flatMap(({ name, host, isHardware }) =>
      isHardware
        ? []
        : `The key is in the device ${name}, which counts as software. ${howToDeclare(collected, name, host)}`,
    ),
  ),
];

/**
 * Returns the caveat of an answer that counts the holders of a device's backups as the owner's own people.
 */
export function holderCaveats(collected: Collected): readonly string[] {
  if (!devicesOf(collected).some(({ isHardware }) => isHardware)) return [];
  const holders = factsOfKind(collected.facts.facts, 'party').flatMap(({ party, basis }) =>
    isAssumed(basis, 'holders-are-yours') ? party : [],
  );
  if (holders.length === 0) return [];
  return [
    `${ASSUMES} the holders of the device’s backups work for you: ${joinWords(holders)}. If one does not, declare that: ${declareCommand('--role', 'NAME=other-account')}`,
  ];
}
