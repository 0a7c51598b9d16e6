import type { Command } from 'commander';
import { addMigrateOptions } from './options.ts';

/**
 * Registers `lockholm migrate`. The implementation (run.ts) is loaded only when the command runs, so
 * that it does not slow down the start of other commands.
 */
export function registerMigrate(program: Command): void {
  const command = program
    .command('migrate')
    .summary('Migrate an account from AWS or MinIO (preview)')
    .description(
      'Copy users, roles, keys and buckets from AWS or another Lockholm, or buckets from any S3 store, and make old ciphertexts open here. It only reads the source, and shows a plan first. Each run updates a closed mirror of the source, including deletions. Then stop the applications, and open the mirror with --cutover. It exits with 3 if something is missing or differs. This command is a preview: it has not been run against AWS itself. Keep the source until you have verified your data and permissions here.',
    );
  addMigrateOptions(command).action(async (options) => (await import('./run.ts')).migrate(options));
}
