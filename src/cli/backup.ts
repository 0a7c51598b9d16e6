/**
 * Registers `lockholm backup` and its subcommands, which are in backup/. See
 * docs/operations/backup-and-restore.md.
 */
import type { Command } from 'commander';
import type { BackupSettings } from './backup/bucket.ts';
import { registerCreate } from './backup/create.ts';
import { registerDelete } from './backup/delete.ts';
import { type RunDrill, registerDrill } from './backup/drill.ts';
import { registerHandOver } from './backup/hand-over.ts';
import { registerInit } from './backup/init.ts';
import { registerList } from './backup/list.ts';
import { registerPromote } from './backup/promote.ts';
import { registerPrune } from './backup/prune.ts';
import { registerRestore } from './backup/restore.ts';
import type { OpenRetrieval } from './backup/retrieve/contract.ts';
import { registerRetrieve } from './backup/retrieve.ts';
import { registerVerify } from './backup/verify.ts';
import type { Flags } from './program.ts';

export function registerBackup(
  program: Command,
  settings: BackupSettings,
  runDrill: RunDrill,
  retrievalFor: (flags: Flags) => OpenRetrieval,
): void {
  const backup = program
    .command('backup')
    .summary('Create, verify and restore backups')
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
  registerPrune(backup);
  registerDelete(backup);
}
