import type { Command } from 'commander';
import { registerConnect } from './volume/connect.ts';
import { registerRevoke } from './volume/revoke.ts';

export function registerVolume(program: Command): void {
  const volume = program
    .command('volume')
    .summary('use block volumes')
    .description('use block volumes: docs/storage/ebs-volumes.md');
  registerConnect(volume);
  registerRevoke(volume);
}
