/**
 * Registers `lockholm backup` and its subcommands, which are in this directory. See
 * docs/operations/backup-and-restore.md.
 */
import type { Command } from 'commander';
import type { Flags } from '../../program/program.ts';
import type { BackupSettings } from './bucket.ts';
import { registerCarryOver } from './carry-over.ts';
import { registerCreate } from './create.ts';
import { registerDelete } from './delete.ts';
import { type RunDrill, registerDrill } from './drill.ts';
import { registerHandOver } from './hand-over.ts';
import { registerInit } from './init.ts';
import { registerList } from './list.ts';
import { registerMarkLost } from './mark-lost.ts';
import { registerPromote } from './promote.ts';
import { registerPrune } from './prune.ts';
import { registerRestore } from './restore.ts';
import type { OpenRetrieval } from './retrieve/contract.ts';
import { registerRetrieve } from './retrieve/index.ts';
import { registerVerify } from './verify.ts';

export function registerBackup(
  program: Command,
  settings: BackupSettings,
  runDrill: RunDrill,
  retrievalFor: (flags: Flags) => OpenRetrieval,
): void {
  const backup = program
    .command('backup')
    .description(
      'Create, verify and restore backups. A server backs up continuously to a repository, which holds recovery points for point-in-time restore. You can also create on-demand backups. See docs/operations/backup-and-restore.md.',
    );
  registerInit(backup, settings);
  registerCreate(backup);
  registerList(backup);
  registerVerify(backup, settings);
  registerDrill(backup, settings, runDrill);
  registerRetrieve(backup, settings, retrievalFor);
  registerHandOver(backup);
  registerRestore(backup, settings);
  registerPromote(backup);
  registerCarryOver(backup, settings);
  registerMarkLost(backup);
  registerPrune(backup);
  registerDelete(backup);
}
