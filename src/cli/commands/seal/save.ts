/**
 * Saves the seal off the machine: after each command that changes it, and with `lockholm seal save` if that
 * was not possible.
 */

import { join } from 'node:path';
import { parseIsoDate } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import type { Command } from 'commander';
import { describeSeal, saveStep } from '../../client/seal-state.ts';
import { addServerOptions } from '../../program/program.ts';
import { type Installation, isInside } from '../../setup/recovery-disk.ts';
import { SEAL_COPY } from '../../setup/recovery-folder.ts';
import { markSaved, readMachineSeals, removeEarlierSeals, storeSeals } from '../../setup/seal-copies.ts';
import { findPlaceFault, findSealHolder } from '../../setup/seal-holder.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { NoDestination, prepareDestination, type SaveOptions, withSaveOption } from './destination.ts';

/** Saves the seal after a change, and returns the path of the copy. It reports a failure, and never rejects. */
export type SaveSeal = () => Promise<string | undefined>;

const NO_RECOVERY_FOLDER =
  'The seal is saved only on a single server or a key host that has the seal and a recovery folder. Run the command there, and name its configuration file with --config. Without one, set LOCKHOLM_SEAL and LOCKHOLM_RECOVERY_FOLDER.';

export function registerSave(seal: Command): void {
  const command = seal
    .command('save')
    .summary('Save the seal in the recovery folder')
    .description(
      'Save the seal in the recovery folder, and move earlier seals there. The commands that change the seal do this themselves, unless it is on a key host.',
    );
  addServerOptions(withSaveOption(command)).action(async ({ data, json, saveTo }) => {
    const holder = await findRunningHolder(data);
    if (holder === undefined) throw new Failure(NO_RECOVERY_FOLDER, EXIT_USAGE);
    const Path = await saveSeal(holder, saveTo);
    if (json) return printJson({ Path });
    print(`The seal is saved as ${Path}.`);
    const state = await describeSeal(data);
    if (state.IsSavedElsewhere)
      print(`A restore reads only the recovery folder, so ${saveStep(state, data)}`);
  });
}

/**
 * Checks, before a change of the seal, that the result can be saved. Rejects with Failure if it cannot, unless
 * the change is the response to a theft.
 */
export async function prepareSaving({ data, saveTo }: SaveOptions, isTheft = false): Promise<SaveSeal> {
  const holder = await findRunningHolder(data);
  if (holder === undefined) {
    if (saveTo !== undefined && !isTheft) throw new Failure(NO_RECOVERY_FOLDER, EXIT_USAGE);
    return async () => undefined;
  }
  if (!isTheft) await prepareDestination(holder, saveTo);
  return async () => {
    try {
      return await saveSeal(holder, saveTo);
    } catch (error) {
      process.exitCode = EXIT_INCOMPLETE;
      printNotice(`The seal was changed, but is not saved: ${reasonOf(error)}`);
      return undefined;
    }
  };
}

/** The settings count only if they name the seal that the machine on `data` uses. */
async function findRunningHolder(data: string): Promise<Installation | undefined> {
  const holder = findSealHolder(data);
  return holder && (await describeSeal(data)).Path === holder.settings.seal ? holder : undefined;
}

const reasonOf = (error: unknown): string =>
  error instanceof NoDestination ? error.reason : messageOf(error);

/** Returns the path of the copy. Rejects unless that copy outlasts the machine. */
async function saveSeal(holder: Installation, saveTo: string | undefined): Promise<string> {
  const folder = await prepareDestination(holder, saveTo);
  const { data, seal: path } = holder.settings;
  // During a rotation, the file also has the former root key. Only an unsealed machine can tell.
  const { Sealed, Rotating, Generation, Rotated, Next } = await describeSeal(data);
  if (Sealed) throw new Failure('Unseal this machine first.');
  if (Next !== undefined)
    throw new Failure(
      `The changed seal ${Next.Path} is not in force yet. Install it, restart this key host, and then run: lockholm seal save`,
    );
  const seals = readMachineSeals(path);
  const { generation, rotated } = seals.present.seal;
  if (Rotating || generation !== Generation || rotated !== (Rotated && parseIsoDate(Rotated)))
    throw new Failure('The seal is being rotated. Wait until that is complete.');
  await storeSeals(folder, seals);
  const copy = join(folder, SEAL_COPY);
  const isElsewhere = !isInside(folder, holder);
  const fault = findPlaceFault(folder, holder);
  if (fault !== undefined) {
    const remedy = isElsewhere
      ? 'Save the seal on another disk, and erase that folder.'
      : 'Move the recovery folder to a removable disk, or use --save-to. On a test machine, set allow-single-disk=yes instead.';
    throw new Failure(`${copy} was written, but ${fault}. ${remedy}`, EXIT_INCOMPLETE);
  }
  markSaved(seals.present, isElsewhere);
  // The recovery folder still needs the earlier seals, in place of its versions with removed slots.
  if (!isElsewhere) await removeEarlierSeals(seals);
  return copy;
}
