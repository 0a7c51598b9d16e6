/**
 * The custody report's notes and caveats about keys in a "device": a PKCS#11 token behind an HSM cluster. A
 * device counts as software unless the operator declares it to be hardware. If a note contains a command, the
 * command is at its end.
 */

import { isAssumed } from '@lockholm/custody-rules/basis';
import { factsOfKind } from '@lockholm/custody-rules/facts';
import { devicePinName } from '@lockholm/custody-rules/names';
import { joinWords } from '@lockholm/custody-rules/party-names';
import { type Circumstances, declareCommand } from '../../evaluate/results.ts';
import { ASSUMES, assumption, type Note } from '../report/text.ts';

const howToDeclare = (command: string): string =>
  `If it is hardware whose PIN cannot extract a key or make a backup, declare who holds its backups: ${command}`;

/** Returns the report's notes on the devices that have the evaluated keys. */
export const deviceNotes = (collected: Circumstances): readonly Note[] => [
  ...new Set(
    collected.devices.flatMap(({ name, isHardware, declareHardware }) => [
      `Its key is in the device ${name}, and in no backup of Lockholm; copies that were made with the device's own tools are not known. Whoever has the PIN and reaches the device can use the key without any record here, even while the HSMs are locked or the key store is disconnected.`,
      isHardware
        ? `The device ${name} is declared to be hardware, so only the holders of its backups, and a thief who gets the device and its PIN, can take the key.`
        : `The server cannot tell whether the device ${name} is hardware, so no answer relies on the key being unextractable. ${howToDeclare(declareHardware)}`,
      ...(factsOfKind(collected.facts.facts, 'strong').some(({ secret }) => secret === devicePinName(name))
        ? []
        : [`If the PIN cannot be guessed, declare that: ${declareCommand('--strong', devicePinName(name))}`]),
    ]),
  ),
  ...holderCaveats(collected).map(assumption),
];

/** Returns the caveat of a "Yes, permanently" that counts a device as software. */
export const undeclaredDeviceCaveats = (collected: Circumstances): readonly string[] => [
  ...new Set(
    collected.devices.flatMap(({ name, isHardware, declareHardware }) =>
      isHardware
        ? []
        : `The key is in the device ${name}, which counts as software. ${howToDeclare(declareHardware)}`,
    ),
  ),
];

/**
 * Returns the caveat of an answer that counts the holders of a device's backups as the owner's own people.
 */
export function holderCaveats(collected: Circumstances): readonly string[] {
  if (!collected.devices.some(({ isHardware }) => isHardware)) return [];
  const holders = factsOfKind(collected.facts.facts, 'party').flatMap(({ party, basis }) =>
    isAssumed(basis, 'holders-are-yours') ? party : [],
  );
  if (holders.length === 0) return [];
  return [
    `${ASSUMES} the holders of the device’s backups work for you: ${joinWords(holders)}. If one does not, declare that: ${declareCommand('--role', 'NAME=other-account')}`,
  ];
}
