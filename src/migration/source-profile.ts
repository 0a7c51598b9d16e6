/**
 * Resolves the profile of a migration's source. The environment usually describes the destination, so the
 * source's endpoint comes only from its profile, and the profile's Region wins over the environment's.
 */
import { ProfileError } from '@lockholm/aws-profiles/errors';
import {
  awsFiles,
  type Environment,
  type Profiles,
  readProfiles,
  settingsOf,
} from '@lockholm/aws-profiles/files';
import { type ResolvedProfile, resolveProfile, withoutVariables } from '@lockholm/aws-profiles/resolve';
import { firstSourceOf } from '@lockholm/aws-profiles/source';
import { requireTrustedFiles } from '@lockholm/aws-profiles/trust';
import { EXIT_USAGE, Failure } from '@lockholm/base/failure';

export interface SourceProfile {
  readonly profile: ResolvedProfile;
  /** The endpoint of all calls, or undefined for AWS's own endpoints. */
  readonly url: URL | undefined;
}

/**
 * The services that must share one endpoint. S3 Control is exempt: a profile may use another host name for
 * it.
 */
const SERVICES = ['S3', 'KMS', 'IAM', 'STS'];

/** Resolves the profile that `from` names. Rejects with a Failure if it is missing or unusable. */
export async function resolveSource(
  { from, data }: { readonly from: string; readonly data: string },
  destinationKeyId: string,
  given: Environment,
): Promise<SourceProfile> {
  const env = withoutVariables(given, /^AWS_(?:ENDPOINT_URL|IGNORE_CONFIGURED_ENDPOINT_URLS)/);
  const profiles = await findProfiles(from, destinationKeyId, env);
  try {
    // Pass the source's AWS files to any credential_process. It must see the same profiles, and must not send
    // the source's tokens to the destination.
    const [AWS_CONFIG_FILE, AWS_SHARED_CREDENTIALS_FILE] = profiles.files;
    const profile = resolveProfile(profiles, from, { ...env, AWS_CONFIG_FILE, AWS_SHARED_CREDENTIALS_FILE });
    await requireTrustedFiles(profile, data);
    const url = requireOneEndpoint(profile);
    const region = profile.settings.region || profile.region;
    // Calls to IAM Identity Center and for `aws login` always go to AWS, wherever the source is.
    const endpointOf = (service: string) => (SERVICES.includes(service) ? url?.href : undefined);
    return { profile: { ...profile, region, endpointOf }, url };
  } catch (error) {
    throw error instanceof ProfileError ? explainProfileError(error, profiles) : error;
  }
}

function requireOneEndpoint({ name, endpointOf }: ResolvedProfile): URL | undefined {
  const configured = SERVICES.flatMap((service) => endpointOf(service) ?? []);
  const [first, ...others] = new Set(configured.map((each) => URL.parse(each)?.href));
  if (configured.length === 0) return undefined;
  if (first?.startsWith('http') && others.length === 0) return new URL(first);
  throw new Failure(
    `Set one endpoint_url, with https://, for all services of the profile ${name}.`,
    EXIT_USAGE,
  );
}

/**
 * Returns the AWS files that define the source profile.
 *
 * `lockholm init` has the user point AWS_SHARED_CREDENTIALS_FILE at the destination's file, and a trial
 * server also sets AWS_CONFIG_FILE. Those variables hide the files in ~/.aws, so ~/.aws is tried next. The
 * credentials there are always read together with the config file that defines the profile. Without that
 * file's endpoint, they would be sent to AWS.
 */
async function findProfiles(name: string, destinationKeyId: string, env: Environment): Promise<Profiles> {
  const isUsable = (profiles: Profiles): boolean => {
    try {
      const source = resolveProfile(profiles, name, env).findSource();
      const first = source && firstSourceOf(source);
      return (
        first !== undefined && (first.kind !== 'key' || first.credentials.accessKeyId !== destinationKeyId)
      );
    } catch (error) {
      // Keep an invalid profile, so that it is reported later instead of being replaced by another profile
      // with the same name.
      if (error instanceof ProfileError) return error.code === 'Invalid';
      throw error;
    }
  };
  const visible = await readProfiles(awsFiles(env));
  if (isUsable(visible)) return visible;
  const [config, credentials] = awsFiles({});
  const hidden = await readProfiles([settingsOf(visible, name) ? visible.files[0] : config, credentials]);
  return isUsable(hidden) ? hidden : visible;
}

/** Converts a ProfileError to a Failure that names the files read, which may have been the destination's. */
export function explainProfileError({ code, profile, message }: ProfileError, { files }: Profiles): Failure {
  const places = files.join(' or ');
  if (code === 'NotFound')
    return new Failure(
      `There is no profile ${profile} in ${places}. To list them: aws configure list-profiles`,
      EXIT_USAGE,
    );
  if (code !== 'NoCredentials') return new Failure(message);
  return new Failure(
    `The profile ${profile} has no credentials in ${places}. To add an access key to your own file, unset ` +
      `AWS_SHARED_CREDENTIALS_FILE and run: aws configure --profile ${profile}`,
  );
}
