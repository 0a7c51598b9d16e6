/** The options that select a PostgreSQL database, for commands that open the database directly. */

import type { Flags } from '../program/program.ts';
import { optionGroup } from '../terminal/options.ts';

/** Returns the database settings, merged from the flags, the environment and the configuration file. */
export type StoreSettings = (flags: Flags) => Readonly<Record<'store' | 'storePasswordFile', string | null>>;

export const addStoreOptions = optionGroup((command) =>
  command
    .option('--store <url>', 'the PostgreSQL database: postgres://USER@HOST/DATABASE (LOCKHOLM_STORE)')
    .option(
      '--store-password-file <file>',
      'a file with the database password (LOCKHOLM_STORE_PASSWORD_FILE)',
    ),
);
