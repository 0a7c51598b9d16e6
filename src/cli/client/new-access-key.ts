/**
 * Delivers new access keys to the operator who created them. The keys are written to a join file (which the
 * account's owner passes to `lockholm login`) or to an AWS credentials file, or are shown once.
 */

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { readPemFile } from '@lockholm/base/files/text-file';
import { printable } from '@lockholm/base/text/printable';
import type { AccessKeySecret } from '@lockholm/operator/accounts/access-key-secret';
import {
  caBundleLine,
  configSection,
  credentialsSection,
  s3ControlSection,
} from '@lockholm/operator/accounts/aws-files';
import { type JoinFile, onlyCertificates } from '@lockholm/operator/accounts/join-file';
import { authorityPath, unusedAuthorityPath } from '@lockholm/operator/tls/authority-files';
import { newRootProfile } from '@lockholm/platform/auth/root-key-steps';
import type { ServerOptions } from '../program/program.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import type { OptionsOf } from '../terminal/options.ts';
import { print, printJson, quoteForShell } from '../terminal/output.ts';
import type { addKeyOptions } from './access-key-options.ts';
import { callOperator } from './operator-client.ts';
import {
  addProfile,
  checkProfileLocation,
  type ProfileLocation,
  requireProfileName,
} from './profile-file.ts';

export type KeyOptions = ServerOptions & OptionsOf<typeof addKeyOptions>;

/** A new access key, with the settings that a client profile needs. */
export interface NewKey {
  readonly accountId: string;
  /**
   * For a new account, `key` is the administrator's key and `root` is the root user's. Otherwise `key` is a
   * root key.
   */
  readonly key: AccessKeySecret;
  readonly root?: AccessKeySecret;
  readonly endpoint: string;
  /** The default Region of the profile. */
  readonly region: string;
  /** The path of the CA of `--tls auto`, if the server issues its own certificate. */
  readonly caFile?: string | undefined;
}

/**
 * Returns the request fields for a join file. Rejects with a Failure if `--out` names a file that exists or
 * is not writable.
 */
export async function joinInput({ out, url, ca, request }: KeyOptions & { readonly request?: string }) {
  if ((url ?? ca) !== undefined && (out ?? request) === undefined)
    throw new Failure('--url and --ca need --out or --request.', EXIT_USAGE);
  if (out !== undefined) {
    if (existsSync(out)) throw new Failure(`${out} exists. Name a new file.`);
    await checkProfileLocation(out, undefined);
  }
  const CaBundle = ca && readCaBundle(ca);
  return { Endpoint: url, CaBundle, WithJoinFile: out === undefined ? undefined : true };
}

/** Returns the certificates of a file, in PEM. Throws a Failure if it has none. */
export function readCaBundle(path: string): string {
  const certificates = onlyCertificates(readPemFile(path));
  if (certificates !== undefined) return certificates;
  throw new Failure(`${path} is not a file of certificates in PEM.`, EXIT_USAGE);
}

/**
 * Checks that the profiles can be written. Call it before creating the key. `accountId` is omitted for a new
 * account, whose default profile name cannot be in use yet.
 */
export async function checkKeyOptions(
  options: KeyOptions,
  accountId?: string,
  hasRoot = false,
): Promise<void> {
  if (options.profile !== undefined) requireProfileName(options.profile);
  const profile = options.profile ?? (accountId && profileOf(accountId));
  if (options.profileFile === undefined) return;
  await checkProfileLocation(options.profileFile, profile);
  if (hasRoot && profile) await checkProfileLocation(options.profileFile, rootProfile(profile));
}

/**
 * Writes a new key to the join file or the credentials file, or prints it. `--json` prints `answer`, without
 * the secrets if they were written to the file.
 */
export async function deliverKey(
  options: KeyOptions,
  made: NewKey,
  { JoinFile = '', ...answer }: { readonly JoinFile?: string | undefined },
): Promise<void> {
  if (options.out !== undefined) {
    await writeJoinFile(options.out, JoinFile);
    return options.json ? printJson(withoutSecrets(answer)) : showJoinFile(options.out, JSON.parse(JoinFile));
  }
  const profile = options.profile ?? profileOf(made.accountId);
  if (options.profileFile === undefined) {
    if (options.json) printJson(answer);
    else showKey(profile, made);
    return;
  }
  await writeProfiles({ file: options.profileFile, profile }, made);
  if (options.json) printJson({ ...withoutSecrets(answer), Profile: profile });
  else showProfile({ file: options.profileFile, profile }, made);
}

/** Writes the join file. If that fails, prints its content, because the secrets exist nowhere else. */
const writeJoinFile = (file: string, text: string): Promise<void> =>
  writeFile(file, text, { flag: 'wx', mode: 0o600, flush: true }).catch((error: Error) => {
    print(text);
    throw new Failure(`${file} could not be written (${error.message}): its content is shown above.`);
  });

/**
 * Prints how to use an unencrypted join file. Only a server without custodians (multi-party approval) writes
 * such a file, so there is no join code to verify it with.
 */
const showJoinFile = (file: string, { account, endpoint, administrator }: JoinFile): void =>
  print(
    `${file} has secret access keys of account ${account} at ${endpoint}.\n` +
      `Give it to the owner over a private channel, and delete your copy. The owner runs:\n  lockholm login ${quoteForShell(file)} --trust-sender` +
      (administrator === undefined ? ` --profile ${newRootProfile(account)}` : ''),
  );

const withoutSecrets = (answer: object): object =>
  JSON.parse(JSON.stringify(answer, (name, value) => (name === 'SecretAccessKey' ? undefined : value)));

const profileOf = (accountId: string): string => `lockholm-${accountId}`;
const rootProfile = (profile: string): string => `${profile}-root`;

const sections = (
  profile: string,
  { key, root }: NewKey,
): readonly (readonly [string, AccessKeySecret])[] => [
  [profile, key],
  ...(root === undefined ? [] : [[rootProfile(profile), root] as const]),
];
const inAwsForm = ({ AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey }: AccessKeySecret) => ({
  accessKeyId,
  secretAccessKey,
});

/**
 * Writes the keys to the credentials file. If that fails, prints them, because the secrets exist nowhere
 * else.
 */
async function writeProfiles({ file, profile }: ProfileLocation, made: NewKey): Promise<void> {
  try {
    for (const [name, key] of sections(profile, made))
      await addProfile({ file, profile: name }, inAwsForm(key));
  } catch (error) {
    showKey(profile, made);
    throw new Failure(`${file} could not be written (${(error as Error).message}): the key is shown above.`);
  }
}

/** Explains when to use the administrator's key and when the root's. */
const advice = (profile: string): string =>
  `For daily work use profile ${profile}: the user administrator.\n` +
  `Keep ${rootProfile(profile)}, the account's root, in case the administrator is locked out.\n`;

function showKey(profile: string, made: NewKey): void {
  const { accountId, root, endpoint, region, caFile } = made;
  const trust = caFile === undefined ? '' : caBundleLine(printable(caFile));
  const all = sections(profile, made);
  const credentials = all.map(([name, key]) => credentialsSection(name, inAwsForm(key)));
  const config = all.map(
    ([name]) => configSection(name, endpoint, region) + trust + s3ControlSection(name, endpoint),
  );
  const intro =
    root === undefined
      ? `Root access key of account ${accountId}. Its secret is shown this once.\n`
      : `Access keys of account ${accountId}. Their secrets are shown this once.\n${advice(profile)}`;
  print(
    `${intro}\nFor ~/.aws/credentials:\n\n${credentials.join('\n')}\n` +
      `For ~/.aws/config:\n\n${config.join('\n')}\n` +
      (caFile === undefined
        ? ''
        : 'For another user or machine, copy the file of ca_bundle too, and name the copy.\n') +
      `Then: aws --profile ${quoteForShell(profile)} kms list-keys`,
  );
}

function showProfile(
  { file, profile }: ProfileLocation,
  { accountId, key, root, endpoint, region, caFile }: NewKey,
): void {
  const intro =
    root === undefined
      ? `Root access key ${key.AccessKeyId} of account ${accountId} is profile ${profile} in ${file}.\n`
      : `The access keys of account ${accountId} are in ${file}.\n${advice(profile)}`;
  print(
    `${intro}Paste both lines. Without the second, clients send their requests to AWS.\n` +
      `  export AWS_SHARED_CREDENTIALS_FILE=${quoteForShell(resolve(file))} AWS_PROFILE=${quoteForShell(profile)}\n` +
      `  export AWS_ENDPOINT_URL=${quoteForShell(endpoint)} AWS_REGION=${quoteForShell(region)} AWS_DEFAULT_REGION=${quoteForShell(region)}` +
      (caFile === undefined || endpoint.startsWith('http:') ? '' : ` AWS_CA_BUNDLE=${quoteForShell(caFile)}`),
  );
}

/** Returns the endpoint, Region and CA file that a client profile needs for the server on `data`. */
export async function clientDefaults(data: string): Promise<Pick<NewKey, 'endpoint' | 'region' | 'caFile'>> {
  const { Endpoint, ClientRegion, Certificates } = await callOperator(data, 'GetStatus', {});
  const hasLocalCa = Certificates.some(({ Use }) => Use === 'local-ca');
  const defaults = { endpoint: Endpoint, region: ClientRegion };
  if (hasLocalCa) return { ...defaults, caFile: authorityPath(resolve(data)) };
  // Like the server's own profile, this one stops an old client that would call AWS instead.
  const unused = unusedAuthorityPath(resolve(data));
  return Endpoint.startsWith('http:') && existsSync(unused) ? { ...defaults, caFile: unused } : defaults;
}
