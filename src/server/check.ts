/** `lockholm serve --check`: reads the files that the settings name. It changes nothing, and so can run beside the server. */

import { accessSync, constants } from 'node:fs';
import { folderRepository } from '../backup/repository/folder.ts';
import { readIdentity } from '../backup/repository/repository.ts';
import { messageOf } from '../core/errors.ts';
import { checkServerFiles } from '../operator/tls/tls.ts';
import { isBucketUrl } from '../platform/bucket/settings.ts';
import { namedFiles, type Settings } from '../settings/settings.ts';
import { checkEveryStart, checkSeal, requireWholeFolder } from './preflight.ts';

/** Returns what is wrong, as advice for the operator. It contacts no database, bucket or host, and tries no port. */
export async function findStartProblems(settings: Settings): Promise<readonly string[]> {
  const { data, store, backup } = settings;
  const checks: readonly (() => unknown)[] = [
    () => checkEveryStart(settings),
    () => store === null && requireWholeFolder(data),
    () => checkSeal(settings),
    () => checkServerFiles(settings),
    () => backup !== null && !isBucketUrl(backup) && checkRepository(backup),
    ...namedFiles(settings).map((path) => () => accessSync(path, constants.R_OK)),
  ];
  const results = await Promise.allSettled(checks.map(async (check) => check()));
  return results.flatMap((result) => (result.status === 'rejected' ? messageOf(result.reason) : []));
}

const checkRepository = (path: string): Promise<unknown> =>
  readIdentity(folderRepository(path)).catch((cause: unknown) => {
    throw new Error(`backup ${path}: ${messageOf(cause)}`, { cause });
  });
