/** Reads AWS's config and credentials files with the parser of the AWS SDK for JavaScript. */
import { access, constants, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { readCredentialFile } from '@lockholm/base/files/text-file';

export type Environment = Readonly<Record<string, string | undefined>>;

/** Settings by their lower-case names. A nested setting has a dotted name, such as `kms.endpoint_url`. */
export type Section = Readonly<Record<string, string | undefined>>;

export type AwsFiles = readonly [config: string, credentials: string];

/**
 * The sections of both files by name. A profile's section has the profile's name; others are `services.NAME`.
 */
export interface Profiles {
  readonly files: AwsFiles;
  readonly config: ReadonlyMap<string, Section>;
  readonly credentials: ReadonlyMap<string, Section>;
}

/** Returns the paths of the user's config and credentials files. */
export const awsFiles = (env: Environment): AwsFiles => [
  expandHome(env.AWS_CONFIG_FILE || '~/.aws/config'),
  expandHome(env.AWS_SHARED_CREDENTIALS_FILE || '~/.aws/credentials'),
];

const expandHome = (path: string): string => (/^~[/\\]/.test(path) ? join(homedir(), path.slice(2)) : path);

/** Returns the profiles of files that are empty or missing. */
export const noProfiles = (files: AwsFiles): Profiles => ({
  files,
  config: new Map(),
  credentials: new Map(),
});

/**
 * Reads both files. A missing file has no profiles. Rejects if a file exists but cannot be read: the SDK
 * would treat it as empty, and the command would continue with other credentials.
 */
export async function readProfiles(files: AwsFiles): Promise<Profiles> {
  const found = await Promise.all(files.map(exists));
  if (!found.includes(true)) return noProfiles(files);
  const [configFilepath, filepath] = files;
  // The import is dynamic, so that servers and operators' commands do not load the SDK.
  const { loadSharedConfigFiles } = await import('@smithy/core/config');
  const parsed = await loadSharedConfigFiles({ configFilepath, filepath, ignoreCache: true });
  return { files, config: sectionsIn(parsed.configFile), credentials: sectionsIn(parsed.credentialsFile) };
}

async function exists(file: string): Promise<boolean> {
  const stats = await stat(file).catch(ignoreMissing);
  if (stats === undefined) return false;
  // A pipe can be read only once, so it is left to the SDK.
  await (stats.isFile() ? readCredentialFile(file) : access(file, constants.R_OK));
  return true;
}

/**
 * Converts the names of settings to lower case. The `aws` command ignores their case, but the SDK's parser
 * preserves it.
 */
const sectionsIn = (file: Readonly<Record<string, Section>>): ReadonlyMap<string, Section> =>
  new Map(
    Object.entries(file).map(([name, section]) => [
      name,
      Object.fromEntries(Object.entries(section).map(([key, value]) => [key.toLowerCase(), value])),
    ]),
  );

/** Returns a profile's settings from both files, or undefined if neither has the profile. */
export function settingsOf({ config, credentials }: Profiles, name: string): Section | undefined {
  if (!config.has(name) && !credentials.has(name)) return undefined;
  return { ...config.get(name), ...credentials.get(name) };
}
