/** Processes, folders and the seal of the running server. */

import { assumed, enforced, recorded, withBasis } from '../basis.ts';
import { CLEAR, type Fact, type FactWithoutBasis, OPERATOR } from '../facts.ts';
import { DATA_FOLDER, ENGINE, FRONT, SEAL, SEAL_FILE, SLOT_HOLDERS } from './names.ts';
import { buildFacts, type People } from './people.ts';
import type { Machine } from './sources.ts';

/** Returns the facts about the server itself, which are the same for every subject. */
export function machineFacts(people: People, machine: Machine): readonly Fact[] {
  return [
    ...processes(machine),
    ...buildFacts(people, machine.host, [FRONT, ENGINE]),
    ...folders(people, machine),
  ];
}

function processes({ host, user, endpoint, listensBeyondHost, nodes }: Machine): readonly Fact[] {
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
    ...withBasis(enforced('the operating system', host), proc(FRONT), proc(ENGINE)),
    // Plain HTTP from other machines gets no `tls` fact, so it counts as exposed unless a declaration adds one.
    ...((listensBeyondHost && !isEncrypted) || nodes?.hasPlainHttp
      ? []
      : withBasis(
          enforced(
            isEncrypted
              ? 'the listener, which accepts only HTTPS'
              : 'the listener, which accepts only local calls',
            host,
          ),
          { fact: 'tls', process: FRONT },
        )),
  ];
}

function folders(people: People, { host, seal }: Machine): readonly Fact[] {
  const readers = (place: string, ...others: readonly string[]): readonly FactWithoutBasis[] =>
    [...people.serversUser, ...others].map((party) => ({ fact: 'reader', party, place }));
  const sealPlace = seal.inDataFolder ? DATA_FOLDER : SEAL_FILE;
  const thief = seal.onDataDisk ? ['thief-of-disk'] : [];
  return [
    ...withBasis(
      enforced('the operating system', host),
      { fact: 'place', place: DATA_FOLDER, kind: 'data', host },
      ...readers(DATA_FOLDER),
      ...(seal.inDataFolder
        ? []
        : [{ fact: 'place', place: SEAL_FILE, kind: 'seal', host } as const, ...readers(SEAL_FILE)]),
    ),
    ...withBasis(
      assumed('whoever takes the disk reads what is on it'),
      { fact: 'reader', party: 'thief-of-disk', place: DATA_FOLDER },
      ...(seal.inDataFolder
        ? []
        : thief.map((party): FactWithoutBasis => ({ fact: 'reader', party, place: SEAL_FILE }))),
    ),
    ...(seal.needsQuorum
      ? []
      : withBasis(recorded('store'), { fact: 'stored', secret: SEAL, place: sealPlace, under: CLEAR })),
    ...(seal.heldSlots === undefined ? [] : slotHolders()),
  ];
}

/** They count as one party of the operator, whoever else is declared to keep the seal. */
const slotHolders = (): readonly Fact[] =>
  withBasis(
    assumed(
      'the custodians of a quorum, and whoever controls the device or service of a slot, can open the seal',
    ),
    { fact: 'party', party: SLOT_HOLDERS, kind: 'keeper', owner: OPERATOR },
    { fact: 'keeper', party: SLOT_HOLDERS, secret: SEAL },
  );
