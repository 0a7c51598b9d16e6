/**
 * Compares the files of the local certificate authority (CA) with its copy in the database, before the server
 * uses them.
 *
 * A missing or different key has two explanations. If the key was lost, a new CA would lock out every client,
 * and overwrite the copy. If the operator removed the key because it was exposed, restoring it would keep a
 * stolen CA in use. So the server refuses to start until the operator has chosen with `lockholm admin ca`.
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { readFileIfExists, replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { TlsError } from '@lockholm/base/files/trust/material';
import { quoteForShell } from '@lockholm/base/text/printable';
import {
  AUTHORITY_ROW,
  authorityTable,
  getAuthorityKeyHash,
} from '@lockholm/platform/auth/stored-authority-row';
import { getTheft } from '@lockholm/platform/auth/theft';
import type { RowAuthenticator, Rows } from '@lockholm/platform/database/rows-contract';
import type { LiveSettings } from '@lockholm/settings/live';
import {
  type AuthorityChoice,
  authorityChoicePath,
  authorityKeyPath,
  authorityPath,
} from './authority-files.ts';
import { belongsToKeyFile, openLocalAuthority } from './local-authority.ts';
import { serverNames } from './server-names.ts';
import { dropStoredAuthority, restoreAuthority, storeAuthority } from './stored-authority.ts';

type OwnSettings = Pick<LiveSettings, 'current' | 'given'>;

/**
 * Carries out the operator's choice, if there is one, and restores a lost certificate. Afterwards the data
 * folder has the CA that clients trust, or no CA if a new one may be created.
 * @throws TlsError with the commands to choose from, if the key is missing or is not that of the stored CA.
 */
export async function settleAuthority(
  live: OwnSettings,
  rows: Rows,
  authenticator: RowAuthenticator,
): Promise<void> {
  const { data } = live.current;
  await applyChoice(live, rows, authenticator);
  const problem = await findAuthorityProblem(data, rows);
  if (problem !== undefined) throw new TlsError(problem);
  const stored = (await rows.get(authorityTable, AUTHORITY_ROW))?.value.certificate;
  const key = await readFileIfExists(authorityKeyPath(data));
  if (stored !== undefined && !belongsToKeyFile(await readFileIfExists(authorityPath(data)), key))
    await replaceFileDurably(authorityPath(data), stored, 0o644);
}

/** Returns why the next start would be refused, with the commands to choose from. It changes nothing. */
export async function findAuthorityProblem(
  data: string,
  rows: Pick<Rows, 'get'>,
): Promise<string | undefined> {
  if (existsSync(authorityChoicePath(data))) return undefined;
  const stored = await rows.get(authorityTable, AUTHORITY_ROW);
  const trusted = stored?.value.certificate ?? (await readFileIfExists(authorityPath(data)));
  const key = await readFileIfExists(authorityKeyPath(data));
  if (trusted === undefined || belongsToKeyFile(trusted, key)) return undefined;
  const problem = key === undefined ? 'is missing' : 'is not the key of the CA that this server last used';
  return `${authorityKeyPath(data)} ${problem}.\n${await describeChoices(data, rows)}`;
}

/**
 * Deletes the stored CA for a rotation of the seal, which changes its wrapping key. The data folder must have
 * the CA first, unless it is about to be replaced. Rejects like `settleAuthority`.
 */
export async function releaseStoredAuthority(
  live: OwnSettings,
  rows: Rows,
  authenticator: RowAuthenticator,
): Promise<void> {
  if ((await readChoice(live.current.data)) !== 'replace') await settleAuthority(live, rows, authenticator);
  await dropStoredAuthority(rows);
}

const readChoice = async (data: string) => (await readFileIfExists(authorityChoicePath(data)))?.trim();

/** The choice's file is removed last, so the next start repeats the steps after a crash. */
async function applyChoice(live: OwnSettings, rows: Rows, authenticator: RowAuthenticator): Promise<void> {
  const { data } = live.current;
  const choice = await readChoice(data);
  if (choice === undefined) return;
  if (choice === 'restore') await restoreAuthority(data, rows, authenticator);
  if (choice === 'replace') {
    await rm(authorityKeyPath(data), { force: true });
    // A name that awaits the custodians' approval is included, so that it does not need yet another CA.
    await openLocalAuthority(data, [live.current, live.given].flatMap(serverNames));
    // While a stolen seal is in use, the new CA is not stored. The former one must not stay in its place.
    if (!(await storeAuthority(data, rows, authenticator))) await dropStoredAuthority(rows);
  }
  await rm(authorityChoicePath(data));
  await syncFolder(data);
}

async function describeChoices(data: string, rows: Pick<Rows, 'get'>): Promise<string> {
  const command = (choice: AuthorityChoice) => `lockholm admin ca ${choice} --data ${quoteForShell(data)}`;
  const replace = `create a new CA, which every client must then be given: ${command('replace')}`;
  const stored = await getAuthorityKeyHash(rows);
  if (stored === undefined) return `The database has no copy of it. Put the file back, or ${replace}`;
  const theft = await getTheft(rows);
  // No CA is stored between a theft and the rotation of the seal, so the stored one predates the theft.
  if (theft && (theft.rotated === undefined || theft.authority === stored))
    return `That CA was stolen, so ${replace}`;
  return (
    `To restore that CA from the database, so that clients keep working: ${command('restore')}\n` +
    `If its key may have been exposed, ${replace}`
  );
}
