/** `lockholm seal create`: creates the seal that the nodes of a new PostgreSQL database will share. */
import type { Command } from 'commander';
import { type Flags, givenFlags } from '../../program/program.ts';
import { print } from '../../terminal/output.ts';

/** Creates the seal that the flag `seal` names, and returns its absolute path. */
export type CreateSeal = (flags: Flags) => Promise<string>;

export function registerCreate(seal: Command, create: CreateSeal): void {
  seal
    .command('create')
    .summary('Create the seal for a new PostgreSQL database')
    .description(
      'Create the seal for a new PostgreSQL database. A server that uses SQLite creates its own seal.',
    )
    .argument('<file>', 'the file to create')
    .option(
      '--seal-command <command>',
      'a shell command that prints the unseal key; this becomes the only slot',
    )
    .option('--seal-pkcs11 <uri>', 'the PKCS#11 URI of a token and key; this becomes the only slot')
    .option(
      '--config <file>',
      'the configuration file of the nodes (LOCKHOLM_CONFIG; default: ./lockholm.yaml)',
    )
    .action(async (file, _, self) => {
      const path = await create({ ...givenFlags(self), seal: file });
      print(`Created ${path}. Give a copy to every node with --seal, and keep one in a safe place:`);
      print('without it, nothing in the database can be decrypted.');
    });
}
