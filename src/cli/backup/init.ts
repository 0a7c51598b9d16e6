import { resolve } from 'node:path';
import type { Command } from 'commander';
import { newBackupId } from '../../operator/backup/record.ts';
import { initRepository } from '../../operator/backup/repository/folder.ts';
import { print, quoteForShell } from '../output.ts';
import { parsePath } from '../path-argument.ts';

export function registerInit(backup: Command): void {
  backup
    .command('init')
    .argument('<folder>', 'a new or empty folder, best on another machine’s disk', parsePath)
    .description('create a repository for continuous backup')
    .action(async (folder: string) => {
      const path = resolve(folder);
      await initRepository(path, newBackupId(Date.now()));
      print(
        `Created the repository ${path}. Start the server with --backup ${quoteForShell(path)}, or set \`backup\` in its settings file.\n` +
          'No backup holds the seal, and every restore needs it: keep a copy of the seal in a third place.',
      );
    });
}
