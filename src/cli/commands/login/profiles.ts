/**
 * Writes a profile for each single sign-on role into the user's AWS config file, for `lockholm login`. A
 * profile belongs to a server if its `credential_process` names that server. No other section is ever
 * changed.
 */
import { hash } from 'node:crypto';
import { realpath, stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import { dirname, resolve } from 'node:path';
import { awsFiles } from '@lockholm/aws-profiles/files';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { readCredentialFile, readTextFile } from '@lockholm/base/files/text-file';
import { configSection, isProfileName, s3ControlSection } from '@lockholm/operator/accounts/aws-files';
import { caFileOf, namesProfile, trustSettings } from '../../client/join-profiles.ts';
import { sectionsOf } from '../../client/profile-file.ts';
import { createPrivateFolder, replaceUserFile, writePrivateFile } from '../../installation/user-state.ts';
import { Failure } from '../../terminal/failure.ts';
import { quoteForProfile, saveScript, scriptCommand } from './launcher.ts';
import { type Server, withLock } from './state.ts';

/** Returns the beginning of the profiles' names: the first label of the server's host name. */
export function hostLabel(origin: string): string {
  const { hostname } = new URL(origin);
  const [label = ''] = hostname.split('.');
  return isIP(hostname) === 0 && isProfileName(label) ? label : 'lockholm';
}

/**
 * Returns the profile name for a role. It always has a hyphen, so a server cannot choose `default` and
 * receive the calls that are meant for AWS. Throws a Failure if the name is too long.
 */
function profileName(prefix: string, role: string): string {
  const plain = [...role].filter((character) => !'+=,'.includes(character)).join('');
  const name = `${prefix}-${plain === role ? role : `${plain}-${hash('sha256', role).slice(0, 6)}`}`;
  if (isProfileName(name)) return name;
  throw new Failure(`The profile name ${name} is too long: choose a shorter prefix with --profile.`);
}

/** The roles for which to write profiles. */
export interface Offer {
  readonly server: Server;
  readonly account: string;
  /** The names of all roles that the person has in the account. */
  readonly roles: readonly string[];
  /** The beginning of the profiles' names. */
  readonly prefix: string;
}

/**
 * Writes a profile for each role, and returns the profiles' names. It also updates the server's older
 * profiles, and removes the profiles of roles that the user no longer has in this account. If an unrelated
 * profile already has one of the names, it rejects with a Failure and changes nothing.
 */
export const saveProfiles = (offer: Offer): Promise<readonly string[]> =>
  withLock('the AWS config file', () => rewriteConfig(offer));

async function rewriteConfig({ server, account, roles, prefix }: Offer): Promise<readonly string[]> {
  const [named, credentials] = awsFiles(process.env);
  // Follow symbolic links, because the file may be linked from a dotfiles repository.
  const config = await realpath(named).catch(() => resolve(named));
  const original = (await readTextFile(config).catch(ignoreMissing)) ?? '';
  const sections = sectionsOf(withCurrentProgram(original, server.origin));
  const offered = new Map(roles.map((role) => [profileName(prefix, role), `${account}/${role}`]));
  const before = ownProfiles(sections, server.origin);
  const others = sections.filter((section) => !isOfAny(section, [...before.keys()])).join('');
  requireFree(config, others, [...offered.keys()]);
  requireFree(credentials, (await readCredentialFile(credentials).catch(ignoreMissing)) ?? '', [
    ...offered.keys(),
  ]);
  const remains = (role: string) => !role.startsWith(`${account}/`) || [...offered.values()].includes(role);
  const after = new Map([...[...before].filter(([, role]) => remains(role)), ...offered]);
  const wanted = new Map(
    Array.from(after, ([name, role]) => [name, formatProfile(name, role, server, named)]),
  );

  // A profile that is up to date stays as it is, with the user's own settings.
  const outdated = [...before.keys()].filter((name) => !isUpToDate(sections, name, wanted.get(name)));
  const kept = sections.map((each) => (isOfAny(each, outdated) ? commentsIn(each) : each)).join('');
  const added = [...wanted].filter(([name]) => !before.has(name) || outdated.includes(name));
  const parts = [kept.trimEnd(), ...added.map(([, text]) => text.trimEnd())].filter((part) => part !== '');
  if (server.ca) await writePrivateFile(caFileOf(named, server.ca), server.ca);
  await saveScript();
  await createPrivateFolder(dirname(config));
  const { mode } = await stat(config).catch(() => ({ mode: 0o600 }));
  await replaceUserFile(config, `${parts.join('\n\n')}\n`, mode & 0o777);
  return [...offered.keys()];
}

const processArguments = (origin: string): string => ` login ${quoteForProfile(origin)} --credentials `;

/**
 * Points the server's profiles at the script, whose path changes with XDG_STATE_HOME. The user's own settings
 * in those profiles are kept.
 */
const withCurrentProgram = (config: string, origin: string): string =>
  config.replace(/^credential_process = .*/gm, (line) => {
    const start = line.indexOf(processArguments(origin));
    return start < 0 ? line : `credential_process = ${scriptCommand()}${line.slice(start)}`;
  });

function formatProfile(name: string, role: string, server: Server, config: string): string {
  const { origin, region } = server;
  const program = `credential_process = ${scriptCommand()}${processArguments(origin)}${role}\n`;
  return (
    configSection(name, origin, region) +
    program +
    trustSettings(config, server) +
    s3ControlSection(name, origin)
  );
}

const linesOf = (text: string): readonly string[] => text.split('\n').map((line) => line.trim());
const headerOf = (section: string): string => linesOf(section)[0] ?? '';

const isOfAny = (section: string, profiles: readonly string[]): boolean =>
  profiles.some((name) => [`[profile ${name}]`, `[services ${name}-endpoints]`].includes(headerOf(section)));

/** Returns the role of each of the server's profiles, by the profile's name. */
function ownProfiles(sections: readonly string[], origin: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const section of sections) {
    const name = headerOf(section).slice('[profile '.length, -1);
    const program = linesOf(section).find((line) => line.startsWith('credential_process'));
    const [, role] = program?.split(processArguments(origin)) ?? [];
    if (role && isProfileName(name) && headerOf(section) === `[profile ${name}]`) found.set(name, role);
  }
  return found;
}

/** The settings that determine which program runs, and which server is trusted. */
const TRUST_SETTINGS = ['endpoint_url', 'credential_process', 'ca_bundle', 'lockholm_log_key'];

function isUpToDate(sections: readonly string[], name: string, wanted: string | undefined): boolean {
  const deciding = (text: string) =>
    linesOf(text).filter((line) => TRUST_SETTINGS.some((key) => line.startsWith(key)));
  const present = sections.filter((section) => isOfAny(section, [name])).join('');
  return wanted !== undefined && deciding(present).toSorted().join() === deciding(wanted).toSorted().join();
}

/**
 * Returns a section's comments. They are kept when the section is removed, because a comment at its end is
 * usually about the next section.
 */
const commentsIn = (section: string): string =>
  linesOf(section)
    .filter((line) => line.startsWith('#') || line.startsWith(';'))
    .map((line) => `${line}\n`)
    .join('');

function requireFree(path: string, text: string, names: readonly string[]): void {
  const taken = names.find((name) => namesProfile(text, name));
  if (taken !== undefined)
    throw new Failure(
      `${path} has another profile ${taken}: choose a prefix for the new ones with --profile.`,
    );
}
