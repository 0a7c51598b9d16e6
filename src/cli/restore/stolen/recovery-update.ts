import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { areWellFormed } from '@lockholm/base/aws/credentials';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { assertDefined, FIRST_ACCOUNT } from '@lockholm/base/ids';
import { credentialsSection } from '@lockholm/operator/accounts/aws-files';
import { authorityPath } from '@lockholm/operator/tls/authority-files';
import { COMPANY } from '@lockholm/platform/auth/accounts';
import { credentialsIn, parseSection } from '@lockholm/platform/bucket/aws-files';
import { callOperator } from '../../client/operator-client.ts';
import { rootProfileOf, STOLEN_CREDENTIALS, THEFT_TIME } from '../../setup/recovery-folder.ts';
import {
  keepAs,
  markSaved,
  readMachineSeals,
  removeEarlierSeals,
  storeSeals,
} from '../../setup/seal-copies.ts';
import { clientLines, PRIVATE, readServiceFile } from '../../setup/steps.ts';
import { replaceCopies } from '../new-repository.ts';
import type { RestorePlan } from '../plan.ts';

/** Saves when the theft was reported, so that a later restore can tell whether its backup has the record. */
export const saveTheftTime = ({ recovery }: RestorePlan, reported: string): Promise<void> =>
  replaceFileDurably(join(recovery, THEFT_TIME), `${reported}\n`, PRIVATE);

/** Copies the new seal to the recovery folder, and moves the earlier seals there from the server's disk. */
export async function saveSeals({ recovery, settings }: RestorePlan): Promise<void> {
  const seals = readMachineSeals(settings.seal);
  await storeSeals(recovery, seals);
  if (settings.store === null) markSaved(seals.present);
  await removeEarlierSeals(seals);
}

/** Replaces the copies of the settings, of the files that they name, and of the local CA's certificate. */
export async function saveSettings(plan: RestorePlan): Promise<void> {
  const { recovery, layout, settings } = plan;
  await replaceCopies(plan, await readFile(layout.settings));
  if (settings.tls === 'auto')
    await replaceFileDurably(
      join(recovery, 'ca.pem'),
      await readServiceFile(authorityPath(settings.data)),
      PRIVATE,
    );
}

/**
 * Replaces the credentials file with one that has a new root access key for each of `accounts`. The seal MUST
 * have been rotated first, or the attacker could decrypt the new keys with the stolen seal.
 *
 * The attacker may have added settings such as `credential_process`, so the file is written from scratch, and
 * the old one is kept as `credentials.stolen`. Only the administrator's access key is carried over, so that
 * `account secure` finds that profile and renews it. The file's first line contains the restore's `id`, from
 * which a repeated run detects that the file is already complete.
 */
export async function replaceProfiles(
  plan: RestorePlan,
  accounts: readonly string[],
  id: string,
): Promise<void> {
  const { recovery, settings } = plan;
  const path = join(recovery, 'credentials');
  const header = `# Written by the restore ${id}, after a compromise.\n`;
  const before = await readFileIfExists(path);
  if (before?.startsWith(header)) return;
  if (before !== undefined) await keepAs(join(recovery, STOLEN_CREDENTIALS), await readFile(path));
  const sections: string[] = [];
  for (const AccountId of accounts) {
    const name = AccountId === FIRST_ACCOUNT ? {} : { Name: COMPANY };
    const { AccessKey } = await callOperator(settings.data, 'CreateAccessKey', { AccountId, ...name });
    const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = assertDefined(
      AccessKey,
      'access key',
    );
    sections.push(credentialsSection(rootProfileOf(AccountId), { accessKeyId, secretAccessKey }));
  }
  const administrator = `${COMPANY}-administrator`;
  const key = credentialsIn(parseSection(before ?? '', administrator));
  if (key !== undefined && areWellFormed(key)) sections.push(credentialsSection(administrator, key));
  const url = new URL(assertDefined(settings.publicUrl ?? undefined, 'public URL'));
  const lines = clientLines({ settings, recovery, url });
  await replaceFileDurably(path, header + sections.map((section) => section + lines).join('\n'), PRIVATE);
}
