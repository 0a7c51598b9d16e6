/**
 * Describes the server's own machine as facts, the input of the custody report's rules: its processes,
 * whether calls to them are encrypted, its data folder and its seal. The seal protects the root key, and each
 * of its "slots" is one method of unsealing.
 */

import { assumed, enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import { CLEAR, type Fact, type FactWithoutBasis, OPERATOR } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  DATA_FOLDER,
  ENGINE,
  SEAL,
  SEAL_FILE,
  SEAL_SERVICE,
  SLOT_HOLDERS,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { isQuorum, REMOTE_SERVICE } from '@lockholm/custody-rules/server-vocabulary';
import type { Machine } from '../../sources/index.ts';
import { hasEnginesElsewhere } from '../shared/key-hosts.ts';
import { buildFacts } from '../shared/party-facts.ts';

/** Returns the facts about the server itself, which are the same for every key and bucket. */
export function machineFacts(people: People, machine: Machine): readonly Fact[] {
  const hasKeys = !hasEnginesElsewhere(machine, people);
  const names = hasKeys ? [API_PROCESS, ENGINE] : [API_PROCESS];
  return [
    ...processes(machine, names),
    ...buildFacts(people, machine.host, names),
    ...placeFacts(people, machine, DATA_FOLDER, 'data'),
    ...(hasKeys ? sealFacts(people, machine) : []),
    ...(machine.seal.heldSlots === undefined ? [] : slotHolderFacts()),
  ];
}

function processes(machine: Machine, names: readonly string[]): readonly Fact[] {
  const { host, user, endpoint, listensBeyondHost, nodes } = machine;
  const isEncrypted = endpoint.startsWith('https:');
  const proc = (process: string): FactWithoutBasis => ({
    fact: 'proc',
    process,
    role: process,
    host,
    user,
    state: 'run',
  });
  return [
    ...withBasis(enforced('the operating system', host), ...names.map(proc)),
    // Plain HTTP from other machines gets no `tls` fact, so it counts as exposed unless the operator declares
    // that the calls are encrypted.
    ...((listensBeyondHost && !isEncrypted) || nodes?.hasPlainHttp
      ? []
      : withBasis(
          enforced(
            isEncrypted
              ? 'the listener, which accepts only HTTPS'
              : 'the listener, which accepts only local calls',
            host,
          ),
          { fact: 'tls', process: API_PROCESS },
        )),
  ];
}

const placeFacts = (people: People, { host }: Machine, place: string, kind: string): readonly Fact[] =>
  withBasis(
    enforced('the operating system', host),
    { fact: 'place', place, kind, host },
    ...people.serversUser.map((party): FactWithoutBasis => ({ fact: 'reader', party, place })),
  );

const EARLIER_SEAL =
  'an earlier seal may be on the machine, such as in the recovery folder, and need no shares';

/** Returns where the seal is stored, and that it is unprotected there unless unsealing needs a quorum. */
function sealFacts(people: People, machine: Machine): readonly Fact[] {
  const { seal } = machine;
  const isRemote = needsAnotherMachine(seal, people);
  const place = isRemote ? SEAL_SERVICE : seal.inDataFolder ? DATA_FOLDER : SEAL_FILE;
  // The server cannot check the copy in the recovery folder, or the remnants of a removed slot.
  const isOnlyOldSealAutomatic = seal.earlierSealSteps !== undefined && seal.slots?.every(isQuorum) === true;
  const basis = isOnlyOldSealAutomatic ? assumed(EARLIER_SEAL, 'earlier-seal') : recorded('store');
  return [
    ...(place === DATA_FOLDER ? [] : placeFacts(people, machine, place, isRemote ? REMOTE_SERVICE : 'seal')),
    ...(seal.needsQuorum ? [] : withBasis(basis, { fact: 'stored', secret: SEAL, place, under: CLEAR })),
  ];
}

/**
 * Whether unsealing needs another machine. The server cannot distinguish a local TPM from a remote service,
 * so the operator must declare this. The declaration names no slot. It therefore counts only while exactly
 * one slot unseals automatically, because a second such slot could be a TPM.
 */
const needsAnotherMachine = (
  { slots = ['file'], earlierSealSteps, needsQuorum }: Machine['seal'],
  people: People,
): boolean =>
  !needsQuorum &&
  !slots.includes('file') &&
  slots.filter((slot) => !isQuorum(slot)).length === 1 &&
  earlierSealSteps === undefined &&
  people.each('remote').some(({ secret }) => secret === SEAL);

/**
 * Returns the facts for a placeholder that stands for everyone who can unseal with a slot, in addition to any
 * holders that the operator has named.
 */
export const slotHolderFacts = (): readonly Fact[] =>
  withBasis(
    assumed(
      'the share holders of a quorum, and whoever controls the device or service of a slot, can open the seal',
    ),
    { fact: 'party', party: SLOT_HOLDERS, kind: 'seal-holder', owner: OPERATOR },
    { fact: 'holder', party: SLOT_HOLDERS, secret: SEAL },
  );
