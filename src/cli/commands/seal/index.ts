/**
 * Registers `lockholm seal` and most of its subcommands, which are in this directory. The seal is the file
 * that protects the server's root key. Each of its slots is one method of unsealing it.
 */

import type { Command } from 'commander';
import { registerAdd } from './add.ts';
import { type CreateSeal, registerCreate } from './create.ts';
import { registerRemove } from './remove.ts';
import { registerRotate } from './rotate.ts';
import { registerSave } from './save.ts';
import { registerShare } from './share.ts';
import { registerShow } from './show.ts';

export function registerSeal(program: Command, create: CreateSeal): void {
  const seal = program
    .command('seal')
    .description(
      'Unseal the server and manage unseal methods. The seal protects the root key. Each of its slots is one way to unseal: a key file, a command, a PKCS#11 token, or a quorum of Shamir shares. See docs/deployment/seal-and-auto-unseal.md.',
    );
  for (const register of [
    registerShow,
    registerAdd,
    registerRemove,
    registerRotate,
    registerSave,
    registerShare,
  ])
    register(seal);
  registerCreate(seal, create);
}
