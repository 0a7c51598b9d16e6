/** Loads the access key for an external S3 bucket, from a credentials file or from the environment. */
import { messageOf } from '@lockholm/base/errors';
import { readCredentialFile } from '@lockholm/base/files/text-file';
import { type AwsCredentials, credentialsIn, parseSection } from './aws-files.ts';
import { BucketError } from './errors.ts';
import { type BucketSettings, CREDENTIAL_VARIABLES, isStoreRegion } from './settings.ts';

export interface BucketProfile {
  readonly credentials: AwsCredentials;
  /** The `region` in the credentials file. It is used unless the store reports another Region. */
  readonly region: string | undefined;
}

/** Loads the credentials. Rejects with BucketError `refused` if they are missing or cannot be read. */
export async function loadProfile(
  settings: Pick<BucketSettings, 'url' | 'credentials'>,
): Promise<BucketProfile> {
  const read = (file: string) =>
    readCredentialFile(file).catch((error) => {
      throw new BucketError('refused', `A file for ${settings.url} cannot be read: ${messageOf(error)}`);
    });
  const section =
    settings.credentials === null
      ? Object.fromEntries(CREDENTIAL_VARIABLES.map((name) => [name.toLowerCase(), process.env[name]]))
      : parseSection(await read(settings.credentials), 'default');
  const credentials = credentialsIn(section);
  if (credentials === undefined) {
    const remedy =
      settings.credentials === null
        ? 'Name a credentials file, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.'
        : `${settings.credentials} needs aws_access_key_id and aws_secret_access_key under [default].`;
    throw new BucketError('refused', `There are no credentials for ${settings.url}. ${remedy}`);
  }
  return { credentials, region: isStoreRegion(section.region) ? section.region : undefined };
}
