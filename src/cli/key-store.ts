import type { Command } from 'commander';
import { registerConnect } from './key-store/connect.ts';
import { registerCreate } from './key-store/create.ts';
import { registerDisconnect } from './key-store/disconnect.ts';
import { registerList } from './key-store/list.ts';
import { registerRehearse } from './key-store/rehearse.ts';
import { registerRestore } from './key-store/restore.ts';

export function registerKeyStore(program: Command): void {
  const keyStore = program
    .command('key-store')
    .summary('keep KMS keys in HSMs or behind a proxy')
    .description('keep KMS keys in HSMs or behind a proxy: docs/kms/custom-key-stores.md');
  registerCreate(keyStore);
  registerConnect(keyStore);
  registerDisconnect(keyStore);
  registerList(keyStore);
  registerRehearse(keyStore);
  registerRestore(keyStore);
}
