import type { Command } from 'commander';
import { registerConnect } from './volume/connect.ts';

export function registerVolume(program: Command): void {
  registerConnect(program.command('volume').description('use block volumes: docs/use/volumes.md'));
}
