/**
 * `lockholm admin upgrade`: upgrades the schema of a high-availability cluster's PostgreSQL database to this
 * release.
 */

import { connectToStore } from '@lockholm/platform/database/postgres/connect';
import type { Command } from 'commander';
import { addStoreOptions, type StoreSettings } from '../../client/database.ts';
import { givenFlags } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print } from '../../terminal/output.ts';

export function registerUpgrade(program: Command, settings: StoreSettings): void {
  addStoreOptions(program.command('upgrade'))
    .option('--config <file>', 'the nodes’ configuration file (LOCKHOLM_CONFIG)')
    .summary('Upgrade the PostgreSQL schema to this release')
    .description('Upgrade the PostgreSQL schema to this release. Nodes that run an older release then stop.')
    .action(async (_, self) => {
      const { store, storePasswordFile } = settings(givenFlags(self));
      if (store === null)
        throw new Failure(
          'Name the database with --store. A single server upgrades its data when it starts.',
        );
      const { from, to } = await connectToStore(store, storePasswordFile, async (address) =>
        (await import('@lockholm/platform/database/postgres')).upgrade(address),
      );
      print(
        from === to
          ? `The database already has schema ${to}.`
          : `The database now has schema ${to}. Nodes of schema ${from} stop, and those of this release start.`,
      );
    });
}
