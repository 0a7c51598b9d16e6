/**
 * `lockholm seal show`: prints the state of the seal, its unseal methods (slots), and recommended actions.
 */

import { type SealState, type SlotState, slotDescription, waitingFor } from '@lockholm/keys/seal/state';
import type { Command } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { describeSeal, sealAdvice } from '../../client/seal-state.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_FAILURE, EXIT_INCOMPLETE } from '../../terminal/failure.ts';
import { print, printFacts, printJson } from '../../terminal/output.ts';
import type { SaveSeal } from './save.ts';

export function registerShow(seal: Command): void {
  const command = seal
    .command('show')
    .summary('List the unseal methods (slots)')
    .description('List the unseal methods (slots). Any one slot is enough to unseal the server.')
    .option('--check', 'test each slot that uses a program, and exit with 1 if one fails');
  addServerOptions(command).action(async ({ data, json, check }) => {
    const state = await callOperator(data, 'DescribeSeal', check ? { Check: true } : {});
    if (json) printJson(state);
    else showSeal(state, data);
    if (check && state.Slots.some(({ Problem }) => Problem !== undefined)) process.exitCode = EXIT_FAILURE;
  });
}

function showSeal(state: SealState, data: string, ...more: readonly string[]): void {
  const { Path, Sealed, Generation, Rotated, Slots } = state;
  printFacts([
    ['seal', `${Path}, generation ${Generation}${Rotated === undefined ? '' : ` since ${Rotated}`}`],
    ['state', state.KeyHost?.Problem ?? (Sealed ? waitingFor(state) : 'open')],
    ['slots', ...Slots.map(slotText)],
    ['to do', ...more, ...sealAdvice(state, data)],
  ]);
}

export const slotText = (slot: SlotState): string =>
  `${slot.Id}: ${slotDescription(slot)}${slot.OffDisk ? '; declared off the disk' : ''}`;

/**
 * Saves the changed seal, and shows the result. On a node of a high-availability cluster, the result is a new
 * seal file that is not yet in use.
 */
export async function finishChange(
  changed: SealState,
  data: string,
  save: SaveSeal,
  json = false,
): Promise<void> {
  const copy = await save();
  const state = copy === undefined ? changed : await describeSeal(data);
  const isUnsaved = state.LastSavedGeneration !== undefined;
  if (isUnsaved && state.KeyHost === undefined) process.exitCode = EXIT_INCOMPLETE;
  if (json) return printJson(state);
  const hasNoRecoveryFolder = copy === undefined && !isUnsaved && state.Next === undefined;
  showSeal(
    state,
    data,
    ...(hasNoRecoveryFolder ? ['replace your copy of the seal now, because no backup has it'] : []),
  );
  if (copy !== undefined) print(`\nThe seal is saved as ${copy}.`);
}
