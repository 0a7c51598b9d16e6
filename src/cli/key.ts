import type { Command } from 'commander';
import { registerCreate } from './key/create.ts';
import { registerImport } from './key/import.ts';
import { registerList } from './key/list.ts';

export function registerKey(program: Command): void {
  const key = program.command('key').description('create, import and list KMS keys: docs/use/keys.md');
  registerCreate(key);
  registerImport(key);
  registerList(key);
}
