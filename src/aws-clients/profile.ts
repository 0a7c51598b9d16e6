/**
 * Configures AWS SDK clients from an AWS profile. The clients get their endpoint, Region, CA and credentials
 * explicitly, because the SDK's own resolution differs from that of the `aws` command. For example, it takes
 * `endpoint_url` from the profile in AWS_PROFILE, whichever profile a client names.
 */
import {
  AssumeRoleCommand,
  type AssumeRoleResponse,
  AssumeRoleWithWebIdentityCommand,
  STSClient,
} from '@aws-sdk/client-sts';
import { awsFiles, readProfiles } from '@lockholm/aws-profiles/files';
import { type ResolvedProfile, resolveProfile } from '@lockholm/aws-profiles/resolve';
import {
  openSdkSession,
  type SdkCredentials,
  toSession,
} from '@lockholm/aws-profiles/sdk/credential-sources';
import { readSdkSettings, type SdkSettings } from '@lockholm/aws-profiles/sdk/settings';
import { openSession, renewing, type Session, type SessionProviders } from '@lockholm/aws-profiles/session';
import { noCredentials, type Role } from '@lockholm/aws-profiles/source';
import { requireTrustedFiles } from '@lockholm/aws-profiles/trust';

export type AskCode = SessionProviders['askCode'];

export interface AwsProfile extends SdkSettings {
  readonly region: string;
  /** All clients share one session, so the user enters only one MFA code per session. */
  readonly credentials: () => Promise<SdkCredentials>;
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
  const { ca, clientSettings } = await readSdkSettings(resolved);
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
    openWithSdk: (source) => openSdkSession(source, resolved, clientSettings),
  };
  const current = renewing(() => openOwnOrMachine(resolved, providers));
  const credentials = async () => {
    const { credentials: key, expires } = await current();
    return { ...key, ...(expires !== undefined && { expiration: new Date(expires) }) };
  };
  return { region: home, ca, credentials, clientSettings };
}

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

const durationOf = ({ DurationSeconds }: Role): number | undefined =>
  DurationSeconds ? Number(DurationSeconds) : undefined;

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
