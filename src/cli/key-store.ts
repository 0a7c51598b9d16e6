import type { Command } from 'commander';
import { registerConnect } from './key-store/connect.ts';
import { registerCreate } from './key-store/create.ts';
import { registerDisconnect } from './key-store/disconnect.ts';
import { registerList } from './key-store/list.ts';
import { registerRehearse } from './key-store/rehearse.ts';
import { registerRestore } from './key-store/restore.ts';

/** Registers `lockholm key-store` and its subcommands. */
export function registerKeyStore(program: Command): void {
  const keyStore = program
    .command('key-store')
    .summary('Manage custom key stores (CloudHSM or external)')
    .description(
      'Manage custom key stores. A custom key store keeps the material of KMS keys in a CloudHSM cluster, or behind an external key store (XKS) proxy. See docs/kms/custom-key-stores.md.',
    );
  registerCreate(keyStore);
  registerConnect(keyStore);
  registerDisconnect(keyStore);
  registerList(keyStore);
  registerRehearse(keyStore);
  registerRestore(keyStore);
}
