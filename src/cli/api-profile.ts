/**
 * Finds the endpoint and credentials for calls to the public APIs (AWS SDKs and Tools reference guide,
 * "Shared config and credentials files"). There is no default endpoint, so a call never goes to AWS by
 * accident.
 */

import { readFile, realpath } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ConnectionOptions } from 'node:tls';
import { readFileIfExists } from '../base/files/durable-file.ts';
import { isUntrusted } from '../base/net/connection-error.ts';
import { type AwsCredentials, credentialsIn, parseSection } from '../server/platform/bucket/aws-files.ts';
import { Failure } from './failure.ts';
import { type OptionsOf, type OrUndefined, optionGroup } from './options.ts';
import { quoteForShell } from './output.ts';
import type { ChosenServer } from './profile-credentials.ts';
import type { ServerOptions } from './program.ts';

export interface CaFile {
  readonly path: string;
  /** Whether AWS_CA_BUNDLE names it, which overrides the profile. */
  readonly isOverride: boolean;
  /** Whether it has several certificates, like the system's store, and so must not be overwritten. */
  readonly isShared: boolean;
}

export interface Profile {
  readonly endpoint: URL;
  readonly region: string;
  readonly credentials: AwsCredentials;
  /**
   * Returns the current credentials, if `credentials` expire. It renews them only shortly before that, so
   * call it for each request. Rejects with a Failure.
   */
  readonly renew?: (() => Promise<AwsCredentials>) | undefined;
  /** The certificates to trust instead of the system's, in PEM. */
  readonly ca: string | undefined;
  /** The file that `ca` comes from. */
  readonly caFile?: CaFile | undefined;
  /** More options for TLS, which win over `ca`. */
  readonly tls?: ConnectionOptions | undefined;
  /** The verifier key of the server's log, from the join file. */
  readonly logKey?: string;
}

type ProfileSettings = Readonly<Record<string, string | undefined>>;

/** Adds the options of `ProfileOptions`, except `--data`. */
export const addProfileOptions = optionGroup((command) =>
  command
    .option('--profile <name>', 'call the server with this profile of the AWS config and credentials files')
    .option('--endpoint-url <url>', "the server's address (default: the profile's endpoint_url)")
    .option('--region <name>', "the region (default: the profile's)"),
);

export type ProfileOptions = Pick<ServerOptions, 'data'> & OrUndefined<OptionsOf<typeof addProfileOptions>>;

/**
 * Returns the name of the variable that has a service's endpoint, if one is set. As in AWS's SDKs, the
 * service's own comes first. A command sends all its calls to one server. Unless it calls only another
 * service, that is the server with the keys, because an emulator of other services lacks Lockholm's own API.
 */
export const endpointVariable = (env: ProfileSettings, service = 'kms'): string | undefined =>
  [`AWS_ENDPOINT_URL_${service.toUpperCase()}`, 'AWS_ENDPOINT_URL'].find((name) => env[name]);

/** Returns the value of `endpointVariable`. */
export function endpointInEnvironment(env: ProfileSettings, service?: string): string | undefined {
  const name = endpointVariable(env, service);
  return name && env[name];
}

/**
 * Credentials come from `--profile`, then from the environment, then from the data folder, and last from the
 * user's default profile. If they come without an endpoint, the data folder's is used. Rejects with a Failure
 * if one is missing. The key `test` in the environment yields to a profile that a variable names.
 */
export async function loadProfile(
  options: ProfileOptions,
  env: ProfileSettings = process.env,
  service?: string,
): Promise<Profile> {
  const settings = await selectProfile(options, env);
  const { url, isFromDataFolder, ca, caFile, local } = await findServer(options, env, settings, service);
  const endpoint = URL.parse(url ?? '');
  if (url === undefined && options.profile !== undefined && Object.keys(settings).length === 0)
    throw new Failure(`There is no profile ${options.profile}. To list them: aws configure list-profiles`);
  if (endpoint === null || !['http:', 'https:'].includes(endpoint.protocol)) {
    throw new Failure(
      "The server's address is missing or is not an HTTP URL. Name a profile with --profile, set its endpoint_url, or use --endpoint-url.",
    );
  }
  const ownRegion = isLeftOver(env, settings) && settings.region;
  const region =
    options.region ||
    ownRegion ||
    env.AWS_REGION ||
    env.AWS_DEFAULT_REGION ||
    settings.region ||
    local.region;
  if (!region) throw new Failure('The region is missing. Set region in the profile, or use --region.');
  const { lockholm_log_key: logKey } = settings;
  return {
    endpoint,
    region,
    ...(await findCredentials(settings, options, env, { endpoint, region, ca, isFromDataFolder })),
    ca,
    caFile,
    ...(logKey && { logKey }),
  };
}

/**
 * Returns the server's URL and CA, which need no credentials, and the data folder's client settings if they
 * apply.
 */
export async function findServer(
  options: ProfileOptions,
  env: ProfileSettings,
  settings: ProfileSettings,
  service?: string,
) {
  // The data folder may belong to another user.
  const local: ProfileSettings = settings.endpoint_url
    ? {}
    : await readSection(join(options.data, 'config'), 'default').catch(() => ({}));
  const named = options.endpointUrl || chooseEndpoint(options, env, settings, service);
  const url = named || local.endpoint_url;
  const bundle = env.AWS_CA_BUNDLE || settings.ca_bundle || (url === local.endpoint_url && local.ca_bundle);
  const ca = bundle ? await readFile(bundle, 'utf8') : undefined;
  const isShared = (ca?.match(/BEGIN CERTIFICATE/g) ?? []).length > 1;
  const caFile = bundle ? { path: bundle, isOverride: Boolean(env.AWS_CA_BUNDLE), isShared } : undefined;
  return { url, isFromDataFolder: !named, ca, caFile, local };
}

/** `serve --dev` and LocalStack have their users export `test` as both parts of an access key. */
const isTestKey = (...parts: readonly (string | undefined)[]): boolean => parts.includes('test');

/** Whether the environment has a test server's variables, but `settings` are a real server's profile. */
const isLeftOver = (env: ProfileSettings, settings: ProfileSettings): boolean =>
  isTestKey(env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY) &&
  !isTestKey(settings.aws_access_key_id, settings.aws_secret_access_key) &&
  Boolean(settings.endpoint_url) &&
  (hasSource(settings) || credentialsIn(settings) !== undefined);

/**
 * A variable overrides the profile, as in AWS's tools, unless it is left over from a test server, which would
 * accept any key. If a variable also names the profile, either may be the forgotten one, and a wrong guess
 * could send a test's deletion to the real server. Then this throws a Failure.
 */
function chooseEndpoint(
  options: ProfileOptions,
  env: ProfileSettings,
  settings: ProfileSettings,
  service: string | undefined,
): string | undefined {
  const variable = endpointVariable(env, service);
  const { endpoint_url: own = '' } = settings;
  if (variable === undefined) return own;
  const given = env[variable] ?? '';
  if (!isLeftOver(env, settings) || URL.parse(given)?.origin === URL.parse(own)?.origin) return given;
  if (options.profile !== undefined) return own;
  throw new Failure(
    `The profile ${profileName(options, env)} is for ${own}, but the variables of a test server name ${given}. Choose one:\n` +
      `  unset ${variable} AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_REGION AWS_DEFAULT_REGION  # for the profile\n` +
      '  unset AWS_PROFILE AWS_SHARED_CREDENTIALS_FILE  # for the test server',
  );
}

/** Returns advice if `error` is about a certificate that the CA in `caFile` has not signed. */
export function untrustedAdvice(error: unknown, caFile: CaFile | undefined): string | undefined {
  if (!caFile || !isUntrusted(error)) return undefined;
  const install = caFile.isShared
    ? `name it in ${caFile.isOverride ? 'AWS_CA_BUNDLE' : "the profile's ca_bundle"}.`
    : `run: cp ca.pem ${quoteForShell(caFile.path)}`;
  const advice =
    `${caFile.path} lacks this server's CA. If the operator has replaced the CA, as after a theft, get the data folder's tls/ca.pem ` +
    `over a channel that you trust, and ${install}`;
  if (!caFile.isOverride) return advice;
  return `${advice}\nAWS_CA_BUNDLE overrides the profile's ca_bundle. To use the profile's, run: unset AWS_CA_BUNDLE`;
}

/** Returns the paths of the user's config and credentials files. */
export const awsFiles = (env: ProfileSettings): readonly [config: string, credentials: string] => [
  env.AWS_CONFIG_FILE || join(homedir(), '.aws', 'config'),
  env.AWS_SHARED_CREDENTIALS_FILE || join(homedir(), '.aws', 'credentials'),
];

/** The settings that name a source of credentials other than the profile's own access key. */
const SOURCES = ['role_arn', 'credential_process', 'sso_session', 'sso_start_url', 'login_session'];

const hasSource = (settings: ProfileSettings): boolean => SOURCES.some((key) => settings[key]);
const withoutSources = (settings: ProfileSettings): ProfileSettings =>
  Object.fromEntries(Object.entries(settings).filter(([key]) => !SOURCES.includes(key)));
const profileName = ({ profile }: ProfileOptions, env: ProfileSettings): string =>
  profile ?? (env.AWS_PROFILE || 'default');

export async function selectProfile(options: ProfileOptions, env: ProfileSettings): Promise<ProfileSettings> {
  const { data, profile } = options;
  const name = profileName(options, env);
  const own = await readProfile(name, ...awsFiles(env));
  const isChosen = Boolean(profile || env.AWS_PROFILE || env.AWS_SHARED_CREDENTIALS_FILE);
  if (profile === undefined && env.AWS_ACCESS_KEY_ID && !(isChosen && isLeftOver(env, own))) {
    return {
      ...withoutSources(own),
      aws_access_key_id: env.AWS_ACCESS_KEY_ID,
      aws_secret_access_key: env.AWS_SECRET_ACCESS_KEY,
      aws_session_token: env.AWS_SESSION_TOKEN,
    };
  }
  if (isChosen && Object.keys(own).length > 0) return own;
  const local = await readProfile(name, join(data, 'config'), join(data, 'credentials'));
  // The front writes these files, so they must not make a command run a program or send a file.
  return local.aws_access_key_id ? withoutSources(local) : own;
}

/** `lockholm init` moves the first account's root access key out of the data folder. */
export const USE_RECOVERY_CREDENTIALS = 'export AWS_SHARED_CREDENTIALS_FILE=RECOVERY_FOLDER/credentials';

/** A command may load its profile several times, and must ask only once for an MFA code. */
const renewals = new WeakMap<ProfileSettings, Map<string, () => Promise<AwsCredentials>>>();

async function findCredentials(
  own: ProfileSettings,
  options: ProfileOptions,
  env: ProfileSettings,
  server: ChosenServer,
): Promise<Pick<Profile, 'credentials' | 'renew'>> {
  const isEmpty = !hasSource(own) && !credentialsIn(own) && options.profile === undefined;
  const settings = isEmpty ? webIdentityIn(env) : own;
  if (!hasSource(settings)) return { credentials: requireAccessKey(settings, options) };
  const { renewingCredentials } = await import('./profile-credentials.ts');
  const files = awsFiles(env);
  const untrustedFile = await findInFolder(files, options.data);
  const context = { server, env, untrustedFile, readProfile: (name: string) => readProfile(name, ...files) };
  const renew = renewals
    .getOrInsertComputed(env, () => new Map())
    .getOrInsertComputed(JSON.stringify([server, files, settings]), () =>
      renewingCredentials(profileName(options, env), settings, context),
    );
  return { credentials: await renew(), renew };
}

/** Returns the role that Kubernetes names in a pod's environment, as the settings of a profile. */
const webIdentityIn = (env: ProfileSettings): ProfileSettings => ({
  role_arn: env.AWS_WEB_IDENTITY_TOKEN_FILE && env.AWS_ROLE_ARN,
  web_identity_token_file: env.AWS_WEB_IDENTITY_TOKEN_FILE,
  role_session_name: env.AWS_ROLE_SESSION_NAME,
});

/** Returns the first of the files that is directly in the folder, after following links. */
async function findInFolder(files: readonly string[], folder: string): Promise<string | undefined> {
  const [real, ...found] = await Promise.all(
    [folder, ...files].map((path) => realpath(path).catch(() => '')),
  );
  return found.find((file) => dirname(file) === real);
}

function requireAccessKey(settings: ProfileSettings, { profile, data }: ProfileOptions): AwsCredentials {
  const credentials = credentialsIn(settings);
  if (credentials) return credentials;
  throw new Failure(
    profile === undefined
      ? `No credentials were found in your AWS files or in ${data}. Name a profile with --profile, or another data folder with --data.\n` +
          `If lockholm init made the server, those of the first account are in its recovery folder: ${USE_RECOVERY_CREDENTIALS}`
      : `The profile ${profile} has no access key. Add one: aws configure --profile ${profile}`,
  );
}

const readProfile = async (name: string, config: string, credentials: string): Promise<ProfileSettings> => ({
  ...(await readSection(config, name === 'default' ? name : `profile ${name}`)),
  ...(await readSection(credentials, name)),
});

const readSection = async (file: string, section: string): Promise<ProfileSettings> =>
  parseSection((await readFileIfExists(file)) ?? '', section);
