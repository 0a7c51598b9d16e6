/**
 * Finds the credentials, Region, proxy and certificate authorities of a profile, as the `aws` command does
 * (AWS CLI user guide, "Configuration and credential precedence").
 *
 * The SDK's standard chain differs: it ignores AWS_CA_BUNDLE and proxies, cannot ask for an MFA code, prefers
 * AWS_PROFILE to keys in the environment, and follows a misspelt profile with the machine's role.
 */
import { readFile } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { AssumeRoleCommand, type AssumeRoleResponse, STSClient } from '@aws-sdk/client-sts';
import { fromEnv } from '@aws-sdk/credential-provider-env';
import { fromHttp } from '@aws-sdk/credential-provider-http';
import { fromIni } from '@aws-sdk/credential-provider-ini';
import { fromTokenFile } from '@aws-sdk/credential-provider-web-identity';
import { CredentialsProviderError, chain, memoize, parseKnownFiles } from '@smithy/core/config';
import { HttpRequest } from '@smithy/core/protocols';
import { fromInstanceMetadata } from '@smithy/credential-provider-imds';
import { commandRoute } from '../../../base/net/outgoing.ts';
import { SdkHandler } from '../../../base/net/sdk-handler.ts';
import { isObject } from '../../../base/text/json.ts';
import { parseJson } from './fields.ts';

/** Returns the current code of the MFA device with this ARN or serial number. */
export type AskCode = (device: string) => Promise<string>;

type Session = Awaited<ReturnType<ReturnType<typeof fromEnv>>>;

export interface AwsProfile {
  readonly region: string;
  /** The profile's own `endpoint_url`. */
  readonly endpoint: string | undefined;
  /** All clients share one session, so an MFA code is needed only once for each. */
  readonly credentials: () => Promise<Session>;
  /** Returns the settings of a new client. Each has its own sockets, which it closes. */
  clientSettings(): { readonly profile: string; readonly requestHandler: SdkHandler };
}

type ProfileSettings = Readonly<Record<string, string | undefined>>;

/** The name under which an assumed role appears in CloudTrail. */
export const SESSION_NAME = 'lockholm-custody';

const RENEW_BEFORE_MS = 300_000;

/**
 * `named` is the value of `--profile`, and `region` replaces the profile's. Rejects if the profile does not
 * exist, or its CA bundle cannot be read.
 */
export async function openProfile(
  named: string | undefined,
  region: string | undefined,
  askCode: AskCode,
): Promise<AwsProfile> {
  const { env } = process;
  const profile = named ?? (env.AWS_PROFILE || env.AWS_DEFAULT_PROFILE || 'default');
  const profiles = await parseKnownFiles({});
  const settings = profiles[profile];
  if (settings === undefined && profile !== 'default')
    throw new CredentialsProviderError(
      named === undefined ? `There is no profile ${profile}.` : 'Could not load credentials',
    );
  const bundle = env.AWS_CA_BUNDLE || settings?.ca_bundle;
  const ca = bundle ? await readBundle(bundle) : undefined;
  const clientSettings = () => ({
    profile,
    ...endpointSettings(settings, profiles[env.AWS_PROFILE || 'default']),
    requestHandler: new SdkHandler(commandRoute(ca), 60_000),
  });

  const home = region ?? (env.AWS_REGION || env.AWS_DEFAULT_REGION || settings?.region || 'us-east-1');
  // SSO reads only `clientConfig`, where a Region would replace its own. Web identity reads only the other.
  const clientConfig = clientSettings();
  const clients = { clientConfig, parentClientConfig: { ...clientConfig, region: home } };
  const ofMachine = () => fromMachine(clientConfig.requestHandler);
  // The SDK would ask the container itself, without the proxy and the certificate authorities.
  const steps = sourceFirst(profiles, profile);
  const ofProfile =
    steps[0]?.credential_source === 'EcsContainer' && remoteContainer()
      ? async () => assumeInTurn(await ofMachine(), steps, clients.parentClientConfig, askCode)
      : fromIni({ ...clients, profile, mfaCodeProvider: askCode });
  const sources =
    named === undefined ? [fromEnv(), ofProfile, fromTokenFile(clients), ofMachine] : [ofProfile, ofMachine];
  // If the profile's own source fails, the machine's role must not replace it: that may be another account.
  const hasSource = Object.keys(settings ?? {}).some((key) =>
    /^(?:role_arn|credential_|sso_|login_)/.test(key),
  );
  const credentials = memoize<Session>(
    chain(...(hasSource ? sources.slice(0, sources.indexOf(ofProfile) + 1) : sources)),
    ({ expiration }) => expiration !== undefined && expiration.getTime() - Date.now() < RENEW_BEFORE_MS,
    ({ expiration }) => expiration !== undefined,
  );
  return { region: home, endpoint: settings?.endpoint_url, credentials: () => credentials(), clientSettings };
}

/**
 * Whichever profile a client names, the SDK takes `endpoint_url` from that of AWS_PROFILE, or the default
 * one. That is often a Lockholm server's, which would get the calls for AWS. So the SDK may choose only if
 * that mistake has no effect. Otherwise the variables for single services are ignored along with it.
 */
function endpointSettings(own: ProfileSettings = {}, ofSdk: ProfileSettings = {}) {
  const { env } = process;
  const isIgnored = env.AWS_IGNORE_CONFIGURED_ENDPOINT_URLS ?? own.ignore_configured_endpoint_urls;
  if (isIgnored === 'true') return { ignoreConfiguredEndpointUrls: true };
  const { endpoint_url: endpoint, services } = own;
  if (env.AWS_ENDPOINT_URL || (endpoint === ofSdk.endpoint_url && services === ofSdk.services)) return {};
  return { ignoreConfiguredEndpointUrls: true, ...(endpoint && { endpoint }) };
}

/** Follows `source_profile`, and returns the profiles from the last source to the named one. */
function sourceFirst(
  profiles: Readonly<Record<string, ProfileSettings>>,
  name: string,
): readonly ProfileSettings[] {
  const found: ProfileSettings[] = [];
  let next = profiles[name];
  while (next && !found.includes(next)) {
    found.unshift(next);
    next = next.role_arn && next.source_profile ? profiles[next.source_profile] : undefined;
  }
  return found;
}

/** Assumes the role of each profile with the session of the one before it. */
async function assumeInTurn(
  first: Session,
  steps: readonly ProfileSettings[],
  client: ReturnType<AwsProfile['clientSettings']> & { readonly region: string },
  askCode: AskCode,
): Promise<Session> {
  let credentials = first;
  for (const step of steps.filter(({ role_arn }) => role_arn)) {
    const command = new AssumeRoleCommand({
      RoleArn: step.role_arn,
      RoleSessionName: step.role_session_name ?? SESSION_NAME,
      ExternalId: step.external_id,
      DurationSeconds: step.duration_seconds ? Number(step.duration_seconds) : undefined,
      SerialNumber: step.mfa_serial,
      TokenCode: step.mfa_serial && (await askCode(step.mfa_serial)),
    });
    credentials = sessionOf(await new STSClient({ ...client, credentials }).send(command));
  }
  return credentials;
}

/** Returns the credentials in a response of AssumeRole. */
export function sessionOf({ Credentials }: AssumeRoleResponse): Session & { readonly expiration: Date } {
  return {
    accessKeyId: Credentials?.AccessKeyId ?? '',
    secretAccessKey: Credentials?.SecretAccessKey ?? '',
    sessionToken: Credentials?.SessionToken ?? '',
    expiration: Credentials?.Expiration ?? new Date(),
  };
}

const readBundle = (path: string): Promise<string> =>
  readFile(path, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
    throw new Error(`The CA bundle ${path} cannot be read (${code}): check AWS_CA_BUNDLE and ca_bundle.`);
  });

/**
 * Returns the credentials of the container or instance. Endpoints without TLS are on this machine, and are
 * asked directly, because a proxy would see the credentials.
 */
async function fromMachine(handler: SdkHandler): Promise<Session> {
  const remote = remoteContainer();
  if (remote) return fromRemoteContainer(remote, handler);
  if (process.env.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI || process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI)
    return fromHttp()();
  const notFound = new CredentialsProviderError('Could not load credentials');
  if (process.env.AWS_EC2_METADATA_DISABLED?.toLowerCase() === 'true') throw notFound;
  return fromInstanceMetadata()().catch(() => Promise.reject(notFound));
}

/** Returns the endpoint of the container's credentials, if it uses TLS. */
function remoteContainer(): URL | undefined {
  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: path, AWS_CONTAINER_CREDENTIALS_FULL_URI: url } =
    process.env;
  return !path && url?.startsWith('https:') ? new URL(url) : undefined;
}

/** The SDK's provider for containers accepts neither a proxy nor certificate authorities. */
async function fromRemoteContainer(url: URL, handler: SdkHandler): Promise<Session> {
  const { AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file, AWS_CONTAINER_AUTHORIZATION_TOKEN: given } =
    process.env;
  const token = file ? (await readFile(file, 'utf8')).trim() : given;
  const { response } = await handler.handle(
    new HttpRequest({
      protocol: url.protocol,
      hostname: url.hostname,
      port: Number(url.port || 443),
      path: url.pathname + url.search,
      headers: token ? { authorization: token } : {},
    }),
  );
  const answer = parseJson(await text(response.body));
  const { AccessKeyId, SecretAccessKey, Token, Expiration } = isObject(answer) ? answer : {};
  if (typeof AccessKeyId !== 'string' || typeof SecretAccessKey !== 'string')
    throw new CredentialsProviderError(
      `${url.host} answered with status ${response.statusCode}, and no key.`,
    );
  return {
    accessKeyId: AccessKeyId,
    secretAccessKey: SecretAccessKey,
    ...(typeof Token === 'string' && { sessionToken: Token }),
    ...(typeof Expiration === 'string' && { expiration: new Date(Expiration) }),
  };
}
