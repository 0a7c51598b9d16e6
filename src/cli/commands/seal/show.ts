/**
 * `lockholm seal show`: prints the state of the seal, its unseal methods (slots), and recommended actions.
 */
import type { Command } from 'commander';
import { type SealState, type SlotState, slotDescription, waitingFor } from '../../../keys/seal/state.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_FAILURE } from '../../terminal/failure.ts';
import { printFacts, printJson } from '../../terminal/output.ts';

export const describeSeal = (data: string): Promise<SealState> => callOperator(data, 'DescribeSeal', {});

export function registerShow(seal: Command): void {
  const command = seal
    .command('show')
    .summary('List the unseal methods (slots)')
    .description('List the unseal methods (slots). Any one slot is enough to unseal the server.')
    .option('--check', 'test each slot that uses a program, and exit with 1 if one fails');
  addServerOptions(command).action(async ({ data, json, check }) => {
    const state = await callOperator(data, 'DescribeSeal', check ? { Check: true } : {});
    (json ? printJson : showSeal)(state);
    if (check && state.Slots.some(({ Problem }) => Problem !== undefined)) process.exitCode = EXIT_FAILURE;
  });
}

function showSeal(state: SealState, ...more: readonly string[]): void {
  const { Path, Sealed, Generation, Rotated, Slots } = state;
  printFacts([
    ['seal', `${Path}, generation ${Generation}${Rotated === undefined ? '' : ` since ${Rotated}`}`],
    ['state', state.KeyHost?.Problem ?? (Sealed ? waitingFor(state) : 'open')],
    ['slots', ...Slots.map(slotText)],
    ['to do', ...more, ...sealAdvice(state)],
  ]);
}

export const slotText = (slot: SlotState): string =>
  `${slot.Id}: ${slotDescription(slot)}${slot.OffDisk ? '; declared off the disk' : ''}`;

/** Returns the actions that the operator should take for this seal, one line for each. */
export function sealAdvice({ Slots, RemovedSlots, Retired, Generation, Next }: SealState): readonly string[] {
  const [only] = Slots.length === 1 ? Slots : [];
  return [
    ...(Next === undefined ? [] : nextSteps(Next, Generation)),
    ...Slots.flatMap(({ Id, Proved, Threshold, Problem }) => [
      ...(Proved
        ? []
        : [`${Id} has not been verified: ${Threshold} of its share holders must run lockholm seal unseal`]),
      ...(Problem === undefined ? [] : [`${Id} does not open: ${Problem}`]),
    ]),
    ...(only?.Kind === 'command' || only?.Kind === 'pkcs11'
      ? [`if ${only.Id} stops working, all data is lost: lockholm seal add quorum`]
      : []),
    ...RemovedSlots.filter((slot) => slot.Generation === Generation).map(
      ({ Id }) =>
        `older copies of the seal can still be unsealed with the removed slot ${Id}: lockholm seal rotate`,
    ),
    ...Retired.map(
      ({ Path }) => `${Path} opens earlier backups: move it off this machine, and destroy it after them`,
    ),
  ];
}

const nextSteps = ({ Path, Generation, Slots }: NonNullable<SealState['Next']>, inForce: number) => [
  `${Path} is not in force yet: generation ${Generation}, slots ${Slots.map(({ Id }) => Id).join(', ')}`,
  'copy it to where you keep the seal, before this node restarts or makes another change',
  Generation > inForce
    ? 'keep the present seal for earlier backups; stop all nodes, then start them with the new one, which rotates'
    : 'then restart the nodes with it, one at a time',
];

/**
 * Shows the result of a change. On a node of a high-availability cluster, the result is a new seal file that
 * is not yet in use.
 */
export const showChanged = (state: SealState): void =>
  showSeal(state, ...(state.Next ? [] : ['replace your copy of the seal now, because no backup has it']));
