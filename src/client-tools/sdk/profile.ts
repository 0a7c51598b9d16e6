/**
 * Configures AWS SDK clients from an AWS profile. The clients get their endpoint, Region, CA and credentials
 * explicitly, because the SDK's own resolution differs from that of the `aws` command. For example, it takes
 * `endpoint_url` from the profile in AWS_PROFILE, whichever profile a client names.
 */
import { readFile } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import {
  AssumeRoleCommand,
  type AssumeRoleResponse,
  AssumeRoleWithWebIdentityCommand,
  STSClient,
} from '@aws-sdk/client-sts';
import { fromHttp } from '@aws-sdk/credential-provider-http';
import { fromLoginCredentials } from '@aws-sdk/credential-provider-login';
import { fromSSO } from '@aws-sdk/credential-provider-sso';
import { CredentialsProviderError } from '@smithy/core/config';
import { HttpRequest } from '@smithy/core/protocols';
import { fromInstanceMetadata } from '@smithy/credential-provider-imds';
import type { AwsCredentials } from '../../base/aws/credentials.ts';
import { awsFiles, readProfiles } from '../../base/aws/profiles/files.ts';
import { type ResolvedProfile, readCaBundle, resolveProfile } from '../../base/aws/profiles/resolve.ts';
import {
  openSession,
  renewing,
  type Session,
  type SessionProviders,
} from '../../base/aws/profiles/session.ts';
import { noCredentials, type Role, type SdkSource } from '../../base/aws/profiles/source.ts';
import { requireTrustedFiles } from '../../base/aws/profiles/trust.ts';
import { commandRoute } from '../../base/net/outgoing.ts';
import { isObject } from '../../base/text/json.ts';
import { parseJson } from '../parse-json.ts';
import { SdkHandler } from './handler.ts';

export type AskCode = SessionProviders['askCode'];

/** Credentials in the form that the SDK uses. */
type SdkCredentials = AwsCredentials & { readonly expiration?: Date };

export interface AwsProfile {
  readonly region: string;
  /** The certificates to trust instead of the system's, in PEM. */
  readonly ca: string | undefined;
  /** All clients share one session, so the user enters only one MFA code per session. */
  readonly credentials: () => Promise<SdkCredentials>;
  /**
   * Returns the settings of a new client of the service with this SDK service ID. Each client has its own
   * sockets, which it closes.
   */
  clientSettings(service: string): EndpointSettings & {
    readonly profile: string;
    readonly requestHandler: SdkHandler;
  };
  /** Opens a session from a credential source that only the SDK implements, such as SSO. */
  openWithSdk(source: SdkSource): Promise<Session>;
}

/** The name under which an assumed role appears in CloudTrail. */
export const SESSION_NAME = 'lockholm-custody';

/**
 * Resolves a profile from this process's environment, and connects to it. `named` is the value of
 * `--profile`, and `region` replaces the profile's. `data` is the data folder of a local server, whose files
 * are not trusted. Rejects with a ProfileError.
 */
export async function openProfile(
  named: string | undefined,
  region: string | undefined,
  askCode: AskCode,
  data: string,
): Promise<AwsProfile> {
  const { env } = process;
  const resolved = resolveProfile(await readProfiles(awsFiles(env)), named, env);
  await requireTrustedFiles(resolved, data);
  return connectProfile(resolved, region, askCode);
}

/**
 * Connects to a resolved profile. `region` overrides the profile's Region. Rejects with a ProfileError if the
 * CA bundle cannot be read.
 */
export async function connectProfile(
  resolved: ResolvedProfile,
  region: string | undefined,
  askCode: AskCode,
): Promise<AwsProfile> {
  const { name: profile, caBundle } = resolved;
  const ca = caBundle ? await readCaBundle(caBundle, profile) : undefined;
  const clientSettings = (service: string) => ({
    profile,
    ...endpointSettings(resolved.endpointOf(service), resolved),
    requestHandler: new SdkHandler(commandRoute(ca), 60_000),
  });

  const home = region ?? (resolved.region || 'us-east-1');
  const sts = () => ({ ...clientSettings('STS'), region: home });
  const providers: SessionProviders = {
    sessionName: SESSION_NAME,
    env: resolved.env,
    askCode,
    async assumeRole(input, credentials) {
      const command = new AssumeRoleCommand({ ...input, DurationSeconds: durationOf(input) });
      return toSession(
        sessionOf(await new STSClient({ ...sts(), credentials: { ...credentials } }).send(command)),
      );
    },
    async assumeRoleWithWebIdentity(input) {
      const command = new AssumeRoleWithWebIdentityCommand({ ...input, DurationSeconds: durationOf(input) });
      return toSession(sessionOf(await new STSClient(sts()).send(command)));
    },
    openWithSdk: async (source) => toSession(await loadWithSdk(source, resolved, clientSettings)),
  };
  const current = renewing(() => openOwnOrMachine(resolved, providers));
  const credentials = async () => {
    const { credentials: key, expires } = await current();
    return { ...key, ...(expires !== undefined && { expiration: new Date(expires) }) };
  };
  return { region: home, ca, credentials, clientSettings, openWithSdk: providers.openWithSdk };
}

type EndpointSettings = ReturnType<typeof endpointSettings>;

/** Returns the settings that send a client's calls to `endpoint`, or to AWS if that is undefined. */
export const endpointSettings = (
  endpoint: string | undefined,
  profile?: Pick<ResolvedProfile, 'usesFips' | 'usesDualStack'>,
) => ({
  ignoreConfiguredEndpointUrls: true,
  // The SDK rejects the FIPS and dual-stack options if an endpoint is set.
  useFipsEndpoint: !endpoint && profile?.usesFips === true,
  useDualstackEndpoint: !endpoint && profile?.usesDualStack === true,
  ...(endpoint && { endpoint }),
});

/**
 * Opens a session from the profile's credential source. The container's or instance's role is used only if no
 * source is configured, and never as a fallback for a source that fails.
 */
async function openOwnOrMachine(resolved: ResolvedProfile, providers: SessionProviders): Promise<Session> {
  const source = resolved.findSource();
  if (source !== undefined) return openSession(source, providers);
  const { env } = process;
  const { name: profile, profiles } = resolved;
  if (env.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI || env.AWS_CONTAINER_CREDENTIALS_FULL_URI)
    return providers.openWithSdk({ kind: 'container', profile });
  return providers.openWithSdk({ kind: 'instance', profile }).catch(() => {
    throw noCredentials(profiles, profile);
  });
}

async function loadWithSdk(
  { kind, profile }: SdkSource,
  { profiles }: ResolvedProfile,
  clientSettings: AwsProfile['clientSettings'],
): Promise<SdkCredentials> {
  const [configFilepath, filepath] = profiles.files;
  const location = { profile, configFilepath, filepath };
  switch (kind) {
    case 'sso':
      return fromSSO({ ...location, clientConfig: clientSettings('SSO') })();
    case 'login':
      return fromLoginCredentials({ ...location, clientConfig: clientSettings('Signin') })();
    case 'container': {
      // An endpoint without TLS is local. Call it directly, because a proxy would see the credentials.
      const remote = remoteContainer();
      return remote ? fromRemoteContainer(remote, clientSettings('STS').requestHandler) : fromHttp()();
    }
    case 'instance':
      if (process.env.AWS_EC2_METADATA_DISABLED?.toLowerCase() === 'true')
        throw new CredentialsProviderError('AWS_EC2_METADATA_DISABLED is set.');
      return fromInstanceMetadata()();
  }
}

const durationOf = ({ DurationSeconds }: Role): number | undefined =>
  DurationSeconds ? Number(DurationSeconds) : undefined;

const toSession = ({ accessKeyId, secretAccessKey, sessionToken, expiration }: SdkCredentials): Session => ({
  credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
  ...(expiration && { expires: expiration.getTime() }),
});

/** Returns the credentials in a response of AssumeRole. */
export function sessionOf({
  Credentials,
}: Pick<AssumeRoleResponse, 'Credentials'>): SdkCredentials & { readonly expiration: Date } {
  return {
    accessKeyId: Credentials?.AccessKeyId ?? '',
    secretAccessKey: Credentials?.SecretAccessKey ?? '',
    sessionToken: Credentials?.SessionToken ?? '',
    expiration: Credentials?.Expiration ?? new Date(),
  };
}

/** Returns the endpoint of the container's credentials, if it uses TLS. */
function remoteContainer(): URL | undefined {
  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: path, AWS_CONTAINER_CREDENTIALS_FULL_URI: url } =
    process.env;
  return !path && url?.startsWith('https:') ? new URL(url) : undefined;
}

/**
 * Fetches container credentials over HTTPS. The SDK's own provider supports neither proxies nor custom CAs.
 */
async function fromRemoteContainer(url: URL, handler: SdkHandler): Promise<SdkCredentials> {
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
