/** Checks a secrets file in the server's recovery folder against the HSMs, and records the result. */

import { messageOf } from '@lockholm/base/errors';
import type { ApiClient } from '../../client/api-client.ts';
import { requireProfile, selectHsms } from '../../hsm-client/cluster.ts';
import { ADMIN } from '../../hsm-client/cluster-profile.ts';
import { withSession } from '../../hsm-client/login.ts';
import type { Installation } from '../../setup/recovery-disk.ts';
import { EXIT_INCOMPLETE } from '../../terminal/failure.ts';
import type { StoreSecrets } from '../../terminal/secrets-file.ts';
import { recordOutdatedSecrets } from '../hsm/unlock-code/record-saved.ts';
import type { RestoreRequest } from './restore-plan.ts';
import { recordRecoveryFolder } from './secrets-folder.ts';

/**
 * Records that `file` is in the recovery folder. Unless the HSMs accept both of its secrets, it also records
 * the file as outdated, sets the exit code, and returns the lines that say so. An unlock alone does not prove
 * the file, because it uses neither secret if the HSMs are unlocked already.
 */
export async function checkRecoveryCopy(
  { api, clusterId, secrets }: RestoreRequest,
  file: string,
  server: Installation,
): Promise<readonly string[]> {
  const { data } = server.settings;
  const refusal = await logInWith(secrets.reader.readFile(file), api, clusterId, data).catch(messageOf);
  await recordRecoveryFolder(api, clusterId, server);
  if (refusal === undefined) return [];
  await recordOutdatedSecrets(data, clusterId);
  process.exitCode = EXIT_INCOMPLETE;
  return [
    `${file} does not have the current unlock code and password of ${ADMIN}, or they could not be checked: ${refusal}`,
    'A restore needs both. Update the file, and run this command again.',
  ];
}

async function logInWith(
  kept: StoreSecrets | undefined,
  api: ApiClient,
  clusterId: string,
  data: string,
): Promise<undefined> {
  const { password, unlockCode } = kept ?? {};
  if (password === undefined || unlockCode === undefined) throw new Error('The file lacks one of them.');
  const selection = await selectHsms(api, await requireProfile(clusterId), data);
  return withSession(selection, { user: ADMIN, password, unlockCode }, async () => undefined);
}
