/**
 * Decides where the credentials of a profile come from, in botocore's order (AWS SDKs and Tools reference
 * guide, "Standardized credential providers").
 *
 * The decision is made once, from the settings alone. The SDK's chain instead tries one provider after
 * another, so it replaces a source that fails with the machine's role, which may belong to another account.
 */
import type { AwsCredentials } from '@lockholm/base/aws/credentials';
import { ProfileError } from './errors.ts';
import { type Environment, type Profiles, type Section, settingsOf } from './files.ts';

/** The parameters of STS's AssumeRole that a profile can set. */
export interface Role {
  readonly RoleArn: string;
  readonly RoleSessionName?: string | undefined;
  readonly DurationSeconds?: string | undefined;
  readonly ExternalId?: string | undefined;
  /** The MFA device. */
  readonly SerialNumber?: string | undefined;
}

/** A source that only AWS's SDK can open: IAM Identity Center, `aws login`, or the machine's role. */
export interface SdkSource {
  readonly kind: 'sso' | 'login' | 'container' | 'instance';
  readonly profile: string;
}

/** A source that needs no other credentials. */
export type FirstSource =
  | { readonly kind: 'key'; readonly credentials: AwsCredentials }
  | { readonly kind: 'environment'; readonly credentials: AwsCredentials }
  | { readonly kind: 'process'; readonly profile: string; readonly command: string }
  | { readonly kind: 'web-identity'; readonly role: Role; readonly tokenFile: string }
  | SdkSource;

export type CredentialSource =
  FirstSource | { readonly kind: 'role'; readonly role: Role; readonly source: CredentialSource };

/** Returns the source at the beginning of a chain of roles. */
export const firstSourceOf = (source: CredentialSource): FirstSource =>
  source.kind === 'role' ? firstSourceOf(source.source) : source;

/**
 * Returns the source of the profile `name`, or undefined if neither the profile nor the environment names
 * one. `isExplicit` means that `--profile` has named the profile, which disables the environment's
 * credentials. Throws a ProfileError if the settings are incomplete or contradict each other.
 */
export function findSource(
  profiles: Profiles,
  name: string,
  isExplicit: boolean,
  env: Environment,
): CredentialSource | undefined {
  if (isExplicit) return sourceOfProfile(profiles, name, [], env);
  return keyInEnvironment(name, env) ?? sourceOfProfile(profiles, name, [], env) ?? roleOfPod(env);
}

/**
 * Returns the source of one profile. `users` lists the profiles whose `source_profile` settings led to this
 * profile.
 */
function sourceOfProfile(
  profiles: Profiles,
  profile: string,
  users: readonly string[],
  env: Environment,
): CredentialSource | undefined {
  const settings = settingsOf(profiles, profile) ?? {};
  const { role_arn: arn, web_identity_token_file: tokenFile, credential_process: command } = settings;
  if (arn && tokenFile) return { kind: 'web-identity', role: roleIn(arn, settings), tokenFile };
  if (tokenFile) throw invalid(profile, 'has web_identity_token_file, and so needs role_arn');
  // The access key of a source profile wins over its role, so that a profile can be its own source.
  if (arn && !(users.length > 0 && settings.aws_access_key_id))
    return { kind: 'role', role: roleIn(arn, settings), source: sourceOfRole(profiles, profile, users, env) };
  if (settings.sso_account_id || settings.sso_role_name) return { kind: 'sso', profile };
  const key = keyIn(profile, profiles.credentials.get(profile));
  if (key) return key;
  if (settings.login_session) return { kind: 'login', profile };
  if (command) return { kind: 'process', profile, command };
  const last = keyIn(profile, profiles.config.get(profile));
  if (!last && Object.keys(settings).some((each) => /^(?:sso_|source_profile|credential_source)/.test(each)))
    throw invalid(profile, 'names no role: add role_arn, or sso_account_id and sso_role_name');
  return last;
}

function sourceOfRole(
  profiles: Profiles,
  profile: string,
  users: readonly string[],
  env: Environment,
): CredentialSource {
  const { source_profile: next, credential_source: kind } = settingsOf(profiles, profile) ?? {};
  if (users.includes(profile)) throw invalid(profile, 'is part of a circle of source_profile settings');
  if (next && !kind) {
    const source = sourceOfProfile(profiles, next, [...users, profile], env);
    if (source) return source;
    throw noCredentials(profiles, next);
  }
  if (!next && kind === 'EcsContainer') return { kind: 'container', profile };
  if (!next && kind === 'Ec2InstanceMetadata') return { kind: 'instance', profile };
  if (next || kind !== 'Environment')
    throw invalid(
      profile,
      'has role_arn, and so needs exactly one of source_profile, web_identity_token_file, and ' +
        'credential_source (Environment, EcsContainer or Ec2InstanceMetadata)',
    );
  const key = keyInEnvironment(profile, env);
  if (key) return key;
  throw invalid(profile, 'needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY');
}

const roleIn = (RoleArn: string, settings: Section): Role => ({
  RoleArn,
  RoleSessionName: settings.role_session_name,
  DurationSeconds: settings.duration_seconds,
  ExternalId: settings.external_id,
  SerialNumber: settings.mfa_serial,
});

/**
 * Returns the access key in one section. All parts come from the same file, so a session token is never
 * combined with another file's key.
 */
function keyIn(profile: string, section: Section = {}): FirstSource | undefined {
  const { aws_access_key_id: accessKeyId, aws_secret_access_key: secretAccessKey } = section;
  if (!accessKeyId) return undefined;
  if (!secretAccessKey) throw invalid(profile, 'has aws_access_key_id, but no aws_secret_access_key');
  const sessionToken = section.aws_session_token || section.aws_security_token;
  return {
    kind: 'key',
    credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
  };
}

function keyInEnvironment(profile: string, env: Environment): FirstSource | undefined {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
  if (!accessKeyId) return undefined;
  if (!secretAccessKey)
    throw new ProfileError('Invalid', profile, 'AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not.');
  const sessionToken = env.AWS_SESSION_TOKEN || env.AWS_SECURITY_TOKEN;
  const credentials = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  return { kind: 'environment', credentials };
}

/**
 * Returns the role that Kubernetes or a CI system names in the environment. botocore prefers this role to the
 * profile, but the token of a pod on EKS is meant for AWS, and must not go to the server of a profile.
 */
function roleOfPod(env: Environment): FirstSource | undefined {
  const { AWS_ROLE_ARN: RoleArn, AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile } = env;
  if (!RoleArn || !tokenFile) return undefined;
  return { kind: 'web-identity', role: { RoleArn, RoleSessionName: env.AWS_ROLE_SESSION_NAME }, tokenFile };
}

const invalid = (profile: string, problem: string): ProfileError =>
  new ProfileError('Invalid', profile, `The profile ${profile} ${problem}.`);

/** Creates the error for a profile that names no source of credentials. */
export const noCredentials = ({ files }: Profiles, profile: string): ProfileError =>
  new ProfileError(
    'NoCredentials',
    profile,
    `The profile ${profile} has no credentials in ${files.join(' or ')}. To add an access key: aws configure --profile ${profile}`,
  );
