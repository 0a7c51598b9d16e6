/**
 * Handles a startup that has failed because of damaged database rows: repairs the rows from the backup, so
 * that the next start can succeed.
 */

import { openCopiesForRepair } from '@lockholm/backup/api-process';
import { RolledBackError } from '@lockholm/backup/errors';
import { messageOf } from '@lockholm/base/errors';
import { StoreError } from '@lockholm/platform/database/contract';
import { engineAuthenticator } from '@lockholm/platform/database/engine-authenticator';
import { RowError } from '@lockholm/platform/database/rows-contract';
import { describeCorruption } from '@lockholm/scrub/corruption';
import { repairRowsForStart } from '@lockholm/scrub/failed-start';
import { ListenError } from '../startup/endpoint.ts';
import type { Engines, Opening, StoreAndJournal } from './stages.ts';

/**
 * Ends a startup that has repaired something. The process may already have acted on the damaged data, so the
 * supervisor starts a new one.
 */
export class RepairedError extends Error {
  override readonly name = 'RepairedError';
}

const isRowError = (error: unknown): boolean =>
  error instanceof RowError || (error instanceof Error && isRowError(error.cause));

/**
 * Returns RepairedError if a damaged row has caused `error`, and rows were repaired. Otherwise, if the
 * database is corrupt, it returns an error with the restore command. In all other cases it returns `error`.
 */
export async function repairAfter(
  error: unknown,
  apiProcess: Opening & StoreAndJournal & Engines,
): Promise<unknown> {
  // Skip the integrity check below. It reads the whole database, which is pointless if a port is merely in
  // use.
  if (error instanceof ListenError) return error;
  const remaining = await repairRows(error, apiProcess);
  if (remaining instanceof RepairedError || remaining instanceof RolledBackError) return remaining;
  // Check the database for corruption. Corruption can hide rows and so cause any startup error, whose own
  // advice would then be wrong.
  await apiProcess.store.verify().catch(() => undefined);
  const corruption = describeCorruption(apiProcess);
  if (corruption === undefined) return error;
  return new StoreError('corrupt', `${messageOf(error)}\nThe database is corrupt: ${corruption}`, error);
}

async function repairRows(error: unknown, apiProcess: Opening & StoreAndJournal & Engines): Promise<unknown> {
  const { settings, log } = apiProcess;
  if (settings.backup === null || !isRowError(error)) return error;
  try {
    const authenticator = engineAuthenticator(apiProcess.engine);
    const copies = await openCopiesForRepair(settings.backup, apiProcess, authenticator);
    const isRepaired = await repairRowsForStart({ ...apiProcess, authenticator }, copies, 'the database');
    return isRepaired ? new RepairedError() : error;
  } catch (failure) {
    log.warn('damaged rows could not be repaired from the backup', { error: failure });
    return error;
  }
}
