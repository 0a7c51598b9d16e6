import type { Command } from 'commander';
import { registerConnect } from './connect.ts';
import { registerCreate } from './create.ts';
import { registerDisconnect } from './disconnect.ts';
import { registerDrill } from './drill.ts';
import { registerList } from './list.ts';
import { registerRestore } from './restore.ts';

/** Registers `lockholm key-store` and its subcommands. */
export function registerKeyStore(program: Command): void {
  const keyStore = program
    .command('key-store')
    .description(
      'Manage custom key stores. A custom key store keeps the material of KMS keys in a CloudHSM cluster, or behind an external key store (XKS) proxy. See docs/kms/custom-key-stores.md.',
    );
  registerCreate(keyStore);
  registerConnect(keyStore);
  registerDisconnect(keyStore);
  registerList(keyStore);
  registerDrill(keyStore);
  registerRestore(keyStore);
}
