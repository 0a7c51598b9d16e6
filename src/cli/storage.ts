import type { Command } from 'commander';
import { registerCheck } from './storage/check.ts';
import { registerErase } from './storage/erase.ts';
import { registerLimit } from './storage/limit.ts';
import { registerUsage } from './storage/usage.ts';

export function registerStorage(program: Command): void {
  const storage = program
    .command('storage')
    .description('show how much is stored in S3, limit accounts, and check all of it');
  registerUsage(storage);
  registerLimit(storage);
  registerCheck(storage);
  registerErase(storage);
}
