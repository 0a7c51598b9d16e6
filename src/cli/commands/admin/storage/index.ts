import type { Command } from 'commander';
import { registerAllowIncompleteListings } from './allow-incomplete-listings.ts';
import { registerErase } from './erase.ts';
import { registerLimit } from './limit.ts';
import { registerUsage } from './usage.ts';

/** Registers `lockholm admin storage` and its subcommands. */
export function registerStorage(program: Command): void {
  const storage = program
    .command('storage')
    .description('Show storage usage, set account limits, and erase the keys of deleted objects');
  registerUsage(storage);
  registerLimit(storage);
  registerErase(storage);
  registerAllowIncompleteListings(storage);
}
