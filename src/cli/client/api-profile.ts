/**
 * Finds the server and the credentials with which CLI commands call Lockholm's public APIs.
 *
 * This extends the standard resolution of AWS profiles in two ways. It also reads the AWS config and
 * credentials files that a server writes to its data folder, and it keeps leftover environment variables of a
 * test server from being mixed with a real server's profile. There is no default endpoint, so a call never
 * goes to AWS by accident.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ConnectionOptions } from 'node:tls';
import { ProfileError } from '@lockholm/aws-profiles/errors';
import {
  awsFiles,
  type Environment,
  type Profiles,
  readProfiles,
  type Section,
  settingsOf,
} from '@lockholm/aws-profiles/files';
import {
  endpointVariable,
  hasProfileVariable,
  profileNameOf,
  type ResolvedProfile,
  readCaBundle,
  resolveProfile,
  withoutVariables,
} from '@lockholm/aws-profiles/resolve';
import { type CredentialSource, firstSourceOf, noCredentials } from '@lockholm/aws-profiles/source';
import { requireTrustedFiles } from '@lockholm/aws-profiles/trust';
import type { AwsCredentials } from '@lockholm/base/aws/credentials';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { isUntrusted } from '@lockholm/base/net/connection-error';
import type { ServerOptions } from '../program/program.ts';
import { Failure } from '../terminal/failure.ts';
import { type OptionsOf, type OrUndefined, optionGroup } from '../terminal/options.ts';
import { printNotice, quoteForShell } from '../terminal/output.ts';
import type { StsServer } from './sts-client.ts';
import {
  findOwnServer,
  hasFileIn,
  isNamedFolder,
  isRunByUser,
  isSameServer,
  twoServers,
} from './unnamed-folder.ts';
import { unsetCommand } from './variable-commands.ts';

export interface CaFile {
  readonly path: string;
  /** Whether the path comes from AWS_CA_BUNDLE, which overrides the profile. */
  readonly isOverride: boolean;
  /** Whether the file has exactly one certificate. The advice never overwrites any other file. */
  readonly hasOneCertificate: boolean;
}

/** Everything that a command needs to call a server's public APIs. */
export interface Profile {
  readonly endpoint: URL;
  readonly region: string;
  readonly credentials: AwsCredentials;
  /**
   * Returns current credentials, and is set only if credentials expire. Call it for each request: it renews
   * them only shortly before they expire. Rejects with a Failure.
   */
  readonly renew?: (() => Promise<AwsCredentials>) | undefined;
  /** Where the credentials come from. It is set together with `renew`. */
  readonly source?: CredentialSource;
  /** The certificates to trust instead of the system's, in PEM. */
  readonly ca: string | undefined;
  /** The file that `ca` comes from. */
  readonly caFile?: CaFile | undefined;
  /** Further TLS options, which take precedence over `ca`. */
  readonly tls?: ConnectionOptions | undefined;
  /**
   * The public key that verifies the server's audit log. `lockholm login` takes it from the join file that
   * the operator has sent.
   */
  readonly logKey?: string;
}

/** Adds the options of `ProfileOptions`, except `--data`. */
export const addProfileOptions = optionGroup((command) =>
  command
    .option('--profile <name>', 'the profile to use from your AWS config and credentials files')
    .option('--endpoint-url <url>', 'the server URL (default: the profile’s endpoint_url)')
    .option('--region <name>', 'the Region (default: the profile’s Region)'),
);

export type ProfileOptions = Pick<ServerOptions, 'data'> & OrUndefined<OptionsOf<typeof addProfileOptions>>;

/**
 * The service whose endpoint a command uses by default. A command sends all its calls to one server, and that
 * must be the server with the KMS keys. A profile may send other services to an emulator, which lacks
 * Lockholm's own API.
 */
export const MAIN_SERVICE = 'kms';

/** Whether an environment variable selects a profile or a server. */
export const hasServerVariable = (env: Environment): boolean =>
  hasProfileVariable(env) || endpointVariable(env, MAIN_SERVICE) !== undefined;

/**
 * Returns the endpoint, Region and credentials for a command.
 *
 * Credentials come from `--profile`, then from the environment, then from the data folder, and last from the
 * user's default profile. If no endpoint is configured, the endpoint in the data folder is used. A profile
 * that an environment variable selects takes precedence over a test server's access key (`test`) in the
 * environment. A data folder that the user has not named follows the rule in unnamed-folder.ts.
 * @throws Failure if the endpoint, the Region or the credentials are missing, or if a data folder that the
 *   user has not named is for another server than the default profile.
 */
export async function loadProfile(
  options: ProfileOptions,
  env: Environment = process.env,
  service = MAIN_SERVICE,
): Promise<Profile> {
  try {
    const profile = await selectProfile(options, env, service);
    const mayUseFolder = isNamedFolder(options.data, env) || hasFileIn(options.data, profile.profiles.files);
    const { url, isFromDataFolder, ca, caFile, local } = await findServer(
      options,
      env,
      profile,
      service,
      mayUseFolder,
    );
    const endpoint = requireEndpoint(url, profile);
    const region = options.region || profile.region || local.region;
    if (!region) throw new Failure('The region is missing. Set region in the profile, or use --region.');
    const source = await requireSource(profile, options, isFromDataFolder);
    const { lockholm_log_key: logKey } = profile.settings;
    return {
      endpoint,
      region,
      ...(await openCredentials(profile, source, env, { endpoint, region, ca })),
      ca,
      caFile,
      ...(logKey && { logKey }),
    };
  } catch (error) {
    throw error instanceof ProfileError ? new Failure(error.message) : error;
  }
}

/**
 * Reads a profile's credentials again, for the server that it named when it was loaded. Temporary credentials
 * are cached for each `env`, so a new copy of the environment obtains new ones. Rejects with a
 * ProfileError or a Failure.
 */
export async function reloadCredentials(
  { endpoint, region, ca }: StsServer,
  options: ProfileOptions,
  env: Environment,
): Promise<AwsCredentials> {
  const profile = await selectProfile(options, env);
  const isNamed = isSameServer(options.endpointUrl || profile.endpointOf(MAIN_SERVICE), endpoint.href);
  const source = await requireSource(profile, options, !isNamed);
  return (await openCredentials(profile, source, env, { endpoint, region, ca })).credentials;
}

function requireEndpoint(url: string | undefined, { ignoresEndpoints }: ResolvedProfile): URL {
  const endpoint = URL.parse(url ?? '');
  if (endpoint !== null && ['http:', 'https:'].includes(endpoint.protocol)) return endpoint;
  throw new Failure(
    url === undefined && ignoresEndpoints
      ? "The server's address is ignored, because ignore_configured_endpoint_urls or AWS_IGNORE_CONFIGURED_ENDPOINT_URLS is set. Use --endpoint-url."
      : "The server's address is missing or is not an HTTP URL. Name a profile with --profile, set its endpoint_url, or use --endpoint-url. To use the address in a data folder, name the folder with --data.",
  );
}

/**
 * Returns the server's URL and CA, which need no credentials, and the data folder's client settings if they
 * apply. A caller that sends credentials MUST pass `mayUseFolder`.
 */
export async function findServer(
  options: ProfileOptions,
  env: Environment,
  profile: ResolvedProfile,
  service = MAIN_SERVICE,
  mayUseFolder = true,
) {
  const named = options.endpointUrl || profile.endpointOf(service);
  const usesFolder = !profile.settings.endpoint_url && (Boolean(named) || !profile.ignoresEndpoints);
  const local = mayUseFolder && usesFolder ? await readClientSettings(options.data) : {};
  const url = named || local.endpoint_url;
  const path = profile.caBundle || (url === local.endpoint_url && local.ca_bundle);
  // Plain HTTP needs no CA. The trial server's profile names one, by a path that may be inside a container.
  const bundle = path && url?.startsWith('http:') && !existsSync(path) ? undefined : path;
  const ca = bundle ? readCaBundle(bundle, profile.name) : undefined;
  const hasOneCertificate = ca?.match(/BEGIN CERTIFICATE/g)?.length === 1;
  const caFile = bundle
    ? { path: bundle, isOverride: Boolean(env.AWS_CA_BUNDLE), hasOneCertificate }
    : undefined;
  return { url, isFromDataFolder: !named, ca, caFile, local };
}

/**
 * Reads the default profile in the data folder. Returns no settings if the folder belongs to another user.
 */
async function readClientSettings(data: string): Promise<Section> {
  const config = join(data, 'config');
  const profiles = await readProfiles([config, config]).catch(() => undefined);
  return profiles?.config.get('default') ?? {};
}

/** Resolves the selected profile. Rejects with a ProfileError or a Failure. */
export async function selectProfile(
  options: ProfileOptions,
  env: Environment,
  service = MAIN_SERVICE,
): Promise<ResolvedProfile> {
  const profiles = await findProfiles(options, env, service);
  if (!isNamedFolder(options.data, env) && hasFileIn(options.data, profiles.files)) {
    if (env.AWS_ACCESS_KEY_ID && options.profile === undefined) reportIgnoredKey(options.data);
    return resolveProfile(profiles, options.profile, withoutVariables(env, KEY_VARIABLES));
  }
  const profile = resolveProfile(profiles, options.profile, env);
  if (!isChosen(options, env) || !isTestKey(env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY)) return profile;
  // The profile as it resolves without the test server's variables.
  const alone = resolveProfile(profiles, options.profile, withoutVariables(env, TEST_VARIABLES));
  if (!isForRealServer(alone, service)) return profile;
  if (options.profile === undefined && !options.endpointUrl) requireOneServer(alone, env, service);
  return { ...alone, region: alone.region || profile.region };
}

const KEY_VARIABLES = /^AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)$/;
const reportedFolders = new Set<string>();

/** Tells the user once that the folder's access key replaces the one in the environment. */
function reportIgnoredKey(data: string): void {
  if (reportedFolders.has(data)) return;
  reportedFolders.add(data);
  printNotice(
    `AWS_ACCESS_KEY_ID is ignored, and the access key in ${data} is used. To send your own key to that folder's server, add --data.`,
  );
}

/** Whether the user has chosen a profile or a credentials file, which then wins over the data folder. */
const isChosen = ({ profile }: ProfileOptions, env: Environment): boolean =>
  Boolean(profile || hasProfileVariable(env) || env.AWS_SHARED_CREDENTIALS_FILE);

/** Returns the set of profiles that contains the selected one: the user's own, or the data folder's. */
export async function findProfiles(
  options: ProfileOptions,
  env: Environment,
  service = MAIN_SERVICE,
): Promise<Profiles> {
  const name = profileNameOf(options.profile, env);
  const own = await readProfiles(awsFiles(env));
  const isNamed = isNamedFolder(options.data, env);
  if (isNamed && options.profile === undefined && env.AWS_ACCESS_KEY_ID) return own;
  if (isChosen(options, env) && settingsOf(own, name) !== undefined) return own;
  const local = await readProfiles([join(options.data, 'config'), join(options.data, 'credentials')]);
  const settings = settingsOf(local, name);
  if (!settings?.aws_access_key_id || !settings.aws_secret_access_key) return own;
  const server = isNamed ? undefined : findOwnServer(options, own, env, service);
  if (server !== undefined) {
    // The user may have meant the folder's server, so a default profile for another server does not win.
    const { endpoint_url: endpoint } = settings;
    if (server.profile === undefined || isSameServer(server.endpoint, endpoint)) return own;
    throw twoServers(server, { path: options.data, endpoint });
  }
  // The API process can write these files, so drop any setting that would run a program or send a file's
  // content to a server.
  const harmless = Object.entries(settings).filter(([key]) => LOCAL_SETTINGS.test(key));
  return { ...local, config: new Map([[name, Object.fromEntries(harmless)]]), credentials: new Map() };
}

/**
 * Checks that a command which can also act as a tenant may act as the operator of its data folder. Rejects
 * with a Failure if the user has not named that folder, and has a server of their own that may be another
 * one. A stranger can write any address into the folder, so that address counts only if the user runs the
 * folder's server.
 */
export async function requireChosenFolder(data: string, env: Environment = process.env): Promise<void> {
  if (isNamedFolder(data, env) || !existsSync(data)) return;
  const isForTests = isTestKey(env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY);
  const server = await readProfiles(awsFiles(env))
    .then((own) =>
      findOwnServer({}, own, isForTests ? withoutVariables(env, TEST_VARIABLES) : env, MAIN_SERVICE),
    )
    .catch((error: unknown) => {
      // An operator needs no usable profile.
      if (!(error instanceof ProfileError)) throw error;
    });
  if (server === undefined) return;
  const endpoint = (await isRunByUser(data)) ? (await readClientSettings(data)).endpoint_url : undefined;
  if (!isSameServer(server.endpoint, endpoint)) throw twoServers(server, { path: data, endpoint });
}

/** The settings that are accepted from a profile in the data folder. */
const LOCAL_SETTINGS = /^(?:aws_\w+|region|endpoint_url|ca_bundle|lockholm_log_key)$/;

/**
 * The variables that users of `serve --dev` and LocalStack export. For such test servers, the access key id
 * and the secret are both `test`.
 */
const TEST_VARIABLES = /^AWS_(?:ENDPOINT_URL|ACCESS_KEY_ID$|SECRET_ACCESS_KEY$|REGION$|DEFAULT_REGION$)/;

const isTestKey = (...parts: readonly (string | undefined)[]): boolean => parts.includes('test');

const isForRealServer = (profile: ResolvedProfile, service: string): boolean =>
  !isTestKey(profile.settings.aws_access_key_id, profile.settings.aws_secret_access_key) &&
  profile.endpointOf(service) !== undefined &&
  profile.findSource() !== undefined;

/**
 * Throws a Failure if one variable selects a real server's profile, and another a test server. Either may be
 * the forgotten one, and a wrong guess could send a test's deletion to the real server.
 */
function requireOneServer(profile: ResolvedProfile, env: Environment, service: string): void {
  const variable = endpointVariable(env, service);
  const [given, own = ''] = [variable && env[variable], profile.endpointOf(service)];
  if (!variable || URL.parse(given ?? '')?.origin === URL.parse(own)?.origin) return;
  throw new Failure(
    `The profile ${profile.name} is for ${own}, but the variables of a test server name ${given}. Choose one:\n` +
      `  ${unsetCommand(variable, 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_REGION', 'AWS_DEFAULT_REGION')}  # for the profile\n` +
      `  ${unsetCommand('AWS_PROFILE', 'AWS_DEFAULT_PROFILE', 'AWS_SHARED_CREDENTIALS_FILE')}  # for the test server`,
  );
}

/** Returns advice if `error` is about a certificate that the CA in `caFile` has not signed. */
export function untrustedAdvice(error: unknown, caFile: CaFile | undefined): string | undefined {
  if (!caFile || !isUntrusted(error)) return undefined;
  const problem = `${caFile.path} lacks this server's CA.`;
  const getCa = "get the data folder's tls/ca.pem over a channel that you trust";
  // The variable may name an unrelated CA, such as that of a company's proxy, so keep its file.
  if (caFile.isOverride)
    return (
      `${problem} AWS_CA_BUNDLE overrides the profile's ca_bundle. To use the profile's, run: unset AWS_CA_BUNDLE\n` +
      `Otherwise ${getCa}, and name it in AWS_CA_BUNDLE.`
    );
  const install = caFile.hasOneCertificate
    ? `run: cp ca.pem ${quoteForShell(caFile.path)}`
    : "name it in the profile's ca_bundle.";
  return `${problem} If the operator has replaced the CA, as after a theft, ${getCa}, and ${install}`;
}

/**
 * The command that selects the first account's root access key, which `lockholm init` moves to the recovery
 * folder, the offline folder from which the server can be restored.
 */
export const USE_RECOVERY_CREDENTIALS = 'export AWS_SHARED_CREDENTIALS_FILE=RECOVERY_FOLDER/credentials';

/**
 * Returns the profile's credential source, or throws a Failure. Unlike the AWS CLI, this never falls back to
 * the machine's instance role, whose credentials are for AWS.
 */
async function requireSource(
  profile: ResolvedProfile,
  { profile: named, data }: ProfileOptions,
  isUnnamedEndpoint: boolean,
): Promise<CredentialSource> {
  const source = profile.findSource();
  if (source === undefined && named !== undefined) throw noCredentials(profile.profiles, named);
  if (source === undefined)
    throw new Failure(
      `No credentials were found in your AWS files${isNamedFolder(data, profile.env) ? ` or in ${data}` : ''}. Name a profile with --profile, or a data folder with --data.\n` +
        `If lockholm init set up the server, its recovery folder has the credentials of account ${FIRST_ACCOUNT}: ${USE_RECOVERY_CREDENTIALS}`,
    );
  if (isUnnamedEndpoint && firstSourceOf(source).kind === 'web-identity')
    throw new Failure(
      'A web identity token goes only to a server that you name. Set endpoint_url in the profile, or use --endpoint-url.',
    );
  await requireTrustedFiles(profile, data);
  return source;
}

/**
 * Caches credential providers, so that a command that loads its profile several times asks for one MFA code.
 */
const renewals = new WeakMap<Environment, Map<string, () => Promise<AwsCredentials>>>();

async function openCredentials(
  profile: ResolvedProfile,
  source: CredentialSource,
  env: Environment,
  server: StsServer,
): Promise<Pick<Profile, 'credentials' | 'renew' | 'source'>> {
  if ('credentials' in source) return { credentials: source.credentials };
  const { renewingCredentials } = await import('./profile-credentials.ts');
  const renew = renewals
    .getOrInsertComputed(env, () => new Map())
    .getOrInsertComputed(JSON.stringify([server, profile.profiles.files, source]), () =>
      renewingCredentials(profile, source, server),
    );
  return { credentials: await renew(), renew, source };
}
