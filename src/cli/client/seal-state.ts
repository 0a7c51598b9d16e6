/** Reads the state of a running machine's seal, and derives advice for the operator from it. */

import type { SealState } from '@lockholm/keys/seal/state';
import { commandLine } from './command-line.ts';
import { callOperator } from './operator-client.ts';

export const describeSeal = (data: string): Promise<SealState> => callOperator(data, 'DescribeSeal', {});

/** Returns the actions that the operator should take for this seal, one line for each. */
export function sealAdvice(state: SealState, data: string): readonly string[] {
  const { Slots, RemovedSlots, Retired, Generation, Next } = state;
  const [only] = Slots.length === 1 ? Slots : [];
  const needsSaving = state.LastSavedGeneration !== undefined || state.IsSavedElsewhere;
  return [
    ...(Next === undefined ? [] : nextSteps(Next, Generation)),
    ...(needsSaving ? [saveStep(state, data)] : []),
    ...Slots.flatMap(({ Id, Proved, Threshold, Problem }) => [
      ...(Proved
        ? []
        : [
            `${Id} has not been verified: ${Threshold} of its share holders must run ${commandLine({ data }, 'seal', 'unseal')}`,
          ]),
      ...(Problem === undefined ? [] : [`${Id} does not open: ${Problem}`]),
    ]),
    ...(only?.Kind === 'command' || only?.Kind === 'pkcs11'
      ? [`if ${only.Id} stops working, all data is lost: ${commandLine({ data }, 'seal', 'add', 'quorum')}`]
      : []),
    ...RemovedSlots.filter((slot) => slot.Generation === Generation).map(
      ({ Id }) =>
        `older copies of the seal can still be unsealed with the removed slot ${Id}: ${commandLine({ data }, 'seal', 'rotate')}`,
    ),
    // Saving the seal also moves the earlier ones.
    ...(needsSaving ? [] : Retired).map(
      ({ Path }) => `${Path} opens earlier backups: move it off this machine, and destroy it after them`,
    ),
  ];
}

export const saveStep = ({ KeyHost }: SealState, data: string): string =>
  KeyHost === undefined
    ? `connect the recovery folder, and save the changed seal: ${commandLine({ data }, 'seal', 'save')}`
    : `on the key host ${KeyHost.Address}, connect its recovery folder, and save the changed seal: lockholm seal save`;

const nextSteps = ({ Path, Generation, Slots }: NonNullable<SealState['Next']>, inForce: number) => [
  `${Path} is not in force yet: generation ${Generation}, slots ${Slots.map(({ Id }) => Id).join(', ')}`,
  'copy it to where you keep the seal, before this node restarts or makes another change',
  Generation > inForce
    ? 'keep the present seal for earlier backups; stop all nodes, then start them with the new one, which rotates'
    : 'then restart the nodes with it, one at a time',
];
