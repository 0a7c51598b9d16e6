import type { Command } from 'commander';
import { registerCreate } from './xks/create.ts';
import { registerCredentials } from './xks/credentials.ts';
import { registerDelete } from './xks/delete.ts';
import { registerKeys } from './xks/keys.ts';
import { registerList } from './xks/list.ts';

export function registerXks(program: Command): void {
  const xks = program
    .command('xks')
    .summary('hold the keys of AWS KMS')
    .description('hold the keys of an external key store of AWS KMS: docs/kms/xks-proxy.md');
  registerCreate(xks);
  registerList(xks);
  registerKeys(xks);
  registerCredentials(xks);
  registerDelete(xks);
}
