/**
 * Adds the profiles from a join file, which has a server's URL and an account's access keys, to the user's
 * AWS config and credentials files. It replaces nothing, and an interrupted run can be repeated.
 */

import { hash } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { awsFiles } from '@lockholm/aws-profiles/files';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { readCredentialFile } from '@lockholm/base/files/text-file';
import {
  caBundleLine,
  configSection,
  credentialsSection,
  hasProfile,
  isProfileName,
  s3ControlSection,
} from '@lockholm/operator/accounts/aws-files';
import type { JoinFile } from '@lockholm/operator/accounts/join-file';
import { createPrivateFolder, writePrivateFile } from '../installation/user-state.ts';
import { Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';
import { recordChange } from '../terminal/partial-changes.ts';
import { appendSection, checkProfileLocation, requireProfilePath } from './profile-file.ts';
import { unsetCommand } from './variable-commands.ts';

/**
 * Saves the profiles, and returns their names, beginning with the profile for daily work. Rejects with
 * Failure if a name is taken.
 */
export async function saveProfiles(file: JoinFile, wanted: string | undefined): Promise<readonly string[]> {
  const { endpoint, region, ca } = file;
  const [config, credentials] = awsFiles(process.env);
  const trust = trustSettings(config, file);
  const profiles = profilesOf(file, wanted);
  const missing: (readonly [path: string, section: string])[] = [];
  for (const [name, key] of profiles) {
    // The config file is written first. With credentials but no endpoint, clients would send their calls to
    // AWS.
    const sections = [
      [config, configSection(name, endpoint, region) + trust + s3ControlSection(name, endpoint)],
      [credentials, credentialsSection(name, key)],
    ] as const;
    for (const [path, section] of sections)
      if (await isMissing(path, name, section)) missing.push([path, section]);
  }
  for (const path of [config, credentials]) await createPrivateFolder(dirname(resolve(path)));
  await checkProfileLocation(credentials, undefined);
  if (ca) await writePrivateFile(caFileOf(config, ca), ca);
  for (const [path, section] of missing) {
    await appendSection(path, section);
    recordChange(`The file ${path}`, 'has a new profile. Run the command again to continue.');
  }
  return profiles.map(([name]) => name);
}

/** Returns where a server's CA is kept, beside the config file. */
export const caFileOf = (config: string, ca: string): string =>
  resolve(dirname(config), `lockholm-ca-${hash('sha256', ca).slice(0, 32)}.pem`);

/**
 * Returns the lines of a profile that pin the server's CA and the public key of its audit log. Throws a
 * Failure if a profile cannot hold the path of the CA's file.
 */
export const trustSettings = (
  config: string,
  { ca, logKey }: { readonly ca?: string | undefined; readonly logKey?: string | undefined },
): string =>
  (ca ? caBundleLine(requireProfilePath(caFileOf(config, ca), 'AWS_CONFIG_FILE')) : '') +
  (logKey ? `lockholm_log_key = ${logKey}\n` : '');

/**
 * Whether a config or credentials file has the profile. Like AWS's clients, this ignores quotes and extra
 * spaces in a section's header.
 */
export function namesProfile(text: string, name: string): boolean {
  const plain = text.replace(/["']/g, '').replace(/[ \t]+/g, ' ');
  return hasProfile(plain, name) || hasProfile(plain, `profile ${name}`);
}

/**
 * Warns about environment variables that would override a new profile: the variables for the endpoint and the
 * Region, and those named in `more`.
 */
export function warnOfOverrides(more: readonly string[]): void {
  for (const name of [
    'AWS_ENDPOINT_URL',
    'AWS_ENDPOINT_URL_KMS',
    'AWS_REGION',
    'AWS_DEFAULT_REGION',
    ...more,
  ])
    if (process.env[name])
      printNotice(`${name} overrides the profile. To use the profile, run: ${unsetCommand(name)}`);
}

/**
 * Returns the name and access key of each profile. A join file cannot choose the name `default`, because its
 * server would then receive the calls that are meant for AWS.
 */
function profilesOf({ account, name, administrator, root }: JoinFile, wanted: string | undefined) {
  const isUsable = isProfileName(name) && name.toLowerCase() !== 'default' && name !== account;
  const base = wanted ?? (isUsable ? name : `lockholm-${account}`);
  return administrator === undefined
    ? [[wanted ?? `${base}-root`, root] as const]
    : [[base, administrator] as const, [`${base}-root`, root] as const];
}

/**
 * Whether the file still needs the section. Rejects with Failure if it has a different profile of that name.
 */
async function isMissing(path: string, name: string, section: string): Promise<boolean> {
  const text = (await readCredentialFile(path).catch(ignoreMissing)) ?? '';
  if (`\n${text}`.includes(`\n${section}`)) return false;
  if (!namesProfile(text, name)) return true;
  throw new Failure(`${path} has a profile ${name} already: name another one with --profile.`);
}
