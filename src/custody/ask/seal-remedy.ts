/** The advice to keep the seal away from the disk of the data. */
import { SEAL } from '../collect/names.ts';
import { machinesOf } from '../collect/nodes.ts';
import type { Machine } from '../collect/sources.ts';
import { CLEAR, type Fact, type FactOf } from '../facts.ts';

const ON_EVERY_NODE =
  'Do so on every node, and then rotate the seal. Until then, each seal that a node has had still counts.';

const isOpenSeal = (fact: Fact): fact is FactOf<'stored'> =>
  fact.fact === 'stored' &&
  fact.under === CLEAR &&
  (fact.secret === SEAL || fact.secret.startsWith(`${SEAL}:`));

export function keepSealOffDisk(machine: Machine) {
  // Removing earlier seals is not enough if the present seal of any node opens from its disk.
  const onDisk = machinesOf(machine)
    .map(({ seal }) => seal)
    .filter(({ onDataDisk }) => onDataDisk);
  const { leftoverSteps, rotated } = onDisk.find((seal) => !seal.leftoverSteps) ?? onDisk[0] ?? machine.seal;
  const steps = leftoverSteps ?? [
    `Move the seal${rotated === undefined ? '' : ' and any earlier ones'} to another disk, and restart the server with --seal and its path.`,
  ];
  return {
    what: leftoverSteps ? 'leave no earlier seal on the machine' : 'move the seal to another disk',
    steps: machine.nodes ? [...steps, ON_EVERY_NODE] : steps,
    changeFacts: sealOnOtherDisk,
  };
}

/** Everyone who can read the old place can read the new one, except a thief of the data's disk. */
function sealOnOtherDisk(facts: readonly Fact[]): readonly Fact[] {
  const old = new Set(facts.filter(isOpenSeal).map(({ place }) => place));
  const moved = (place: string) => `${place} on another disk`;
  return facts.flatMap((fact): readonly Fact[] => {
    if (isOpenSeal(fact)) return [{ ...fact, place: moved(fact.place) }];
    const isMoved = (fact.fact === 'place' || fact.fact === 'reader') && old.has(fact.place);
    if (!isMoved || (fact.fact === 'reader' && fact.party === 'thief-of-disk')) return [fact];
    return [fact, { ...fact, place: moved(fact.place) }];
  });
}
