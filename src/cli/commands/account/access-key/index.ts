import type { Command } from 'commander';
import { registerList } from './list.ts';
import { registerRename } from './rename.ts';
import { registerStatusChange } from './status-change.ts';

/** Registers `lockholm account access-key` and its subcommands. */
export function registerAccessKey(program: Command): void {
  const accessKey = program
    .command('access-key')
    .summary('List, rename, activate and deactivate access keys')
    .description(
      'List, rename, activate and deactivate access keys. To create a root access key, use lockholm account create-access-key.',
    );
  registerList(accessKey);
  registerRename(accessKey);
  registerStatusChange(accessKey, {
    name: 'deactivate',
    status: 'Inactive',
    description: 'Deactivate an access key, so that requests signed with it are refused',
  });
  registerStatusChange(accessKey, {
    name: 'activate',
    status: 'Active',
    description: 'Activate a deactivated access key',
  });
}
