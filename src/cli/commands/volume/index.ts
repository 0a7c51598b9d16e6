import type { Command } from 'commander';
import { registerConnect } from './connect.ts';
import { registerRevoke } from './revoke.ts';

/** Registers `lockholm volume` and its client subcommands. */
export function registerVolume(program: Command): void {
  const volume = program
    .command('volume')
    .description(
      'Connect to EBS volumes over NBD, and revoke connections. To create, attach and snapshot volumes, use aws ec2. See docs/storage/ebs-volumes.md.',
    );
  registerConnect(volume);
  registerRevoke(volume);
}
