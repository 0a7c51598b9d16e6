/**
 * `lockholm admin ca restore` and `lockholm admin ca replace`: choose the certificate authority (CA) of
 * `--tls auto` that the server uses from its next start. The commands only write the choice to a file,
 * because the stored CA cannot be decrypted without the seal.
 */

import { existsSync } from 'node:fs';
import { databasePath } from '@lockholm/base/files/data-files';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import {
  type AuthorityChoice,
  authorityChoicePath,
  authorityPath,
} from '@lockholm/operator/tls/authority-files';
import type { Command } from 'commander';
import { addServerOptions, type ServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerCa(admin: Command): void {
  const ca = admin.command('ca').description('Restore or replace the certificate authority of --tls auto');
  addServerOptions(
    ca.command('restore').description('Restore the CA from its copy in the database, at the next start'),
  ).action((options) =>
    choose('restore', options, 'it then restores the CA that it last used, which clients already trust.'),
  );
  addServerOptions(
    ca.command('replace').description('Discard the CA, and create a new one at the next start'),
  ).action((options) =>
    choose(
      'replace',
      options,
      `it then creates a new CA for the names in its settings. Give every client the new ${authorityPath(options.data)}, and copy it into the recovery folder.`,
    ),
  );
}

async function choose(choice: AuthorityChoice, { data, json }: ServerOptions, effect: string): Promise<void> {
  if (!existsSync(databasePath(data)))
    throw new Failure(`${data} is not the data folder of a single server.`, EXIT_USAGE);
  using _owner = actAsOwner(data);
  await replaceFileDurably(authorityChoicePath(data), `${choice}\n`, 0o600);
  if (json) return printJson({ AtNextStart: choice });
  // The setting may be among the server's flags, which this command cannot see.
  print(`Start or restart the server. If it uses tls: auto, ${effect}`);
  print('Otherwise nothing changes until you turn that setting on. To change a tls-cert, replace its files.');
}
