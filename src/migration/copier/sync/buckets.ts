/** Looks up the Region of a bucket, and the KMS keys that a run needs. */

import type { Clients } from '@lockholm/aws-clients/clients';
import { errorName } from '@lockholm/aws-clients/error-name';
import { describeError, statusOf, throwIfFatal } from '@lockholm/aws-clients/errors';
import { Failure } from '@lockholm/base/failure';
import { isObject } from '@lockholm/base/text/json';
import type { KeyMap } from './encryption.ts';

/** One side of a run, and the Region of its bucket. */
interface Place {
  readonly clients: Clients;
  readonly region: string;
}

/**
 * Returns the Region of a bucket, or that of the profile if the store names none. S3 names the Region in a
 * redirect or a refusal too.
 */
export async function findRegion(clients: Clients, Bucket: string): Promise<string> {
  const region = await clients
    .s3()
    .headBucket({ Bucket })
    .then(
      ({ BucketRegion }) => BucketRegion,
      (error: unknown) => {
        const response = isObject(error) ? error.$response : undefined;
        const named =
          isObject(response) && isObject(response.headers) && response.headers['x-amz-bucket-region'];
        // Any other reply is left to the next request, whose error has more detail than that of HEAD.
        if (!named && statusOf(error) === undefined) throwIfFatal(error, clients.label);
        return named;
      },
    );
  return typeof region === 'string' && /^[a-z0-9-]{1,40}$/.test(region) ? region : clients.endpoint.region;
}

/** Reads the default encryption of the destination's bucket, and resolves the keys of the user's mappings. */
export async function readKeyMap(
  source: Place,
  destination: Place,
  Bucket: string,
  given: readonly { readonly source: string; readonly destination: string }[],
): Promise<KeyMap> {
  const { ServerSideEncryptionConfiguration } = await destination.clients
    .s3(destination.region)
    .getBucketEncryption({ Bucket })
    .catch((error: unknown) => {
      if (errorName(error) === 'NoSuchBucket')
        throw new Failure(
          `The destination has no bucket ${Bucket}. Create it first: aws s3 mb s3://${Bucket}`,
        );
      return failure(destination, `the default encryption of s3://${Bucket}`)(error);
    });
  const { SSEAlgorithm: algorithm = 'AES256', KMSMasterKeyID: defaultKey = 'alias/aws/s3' } =
    ServerSideEncryptionConfiguration?.Rules?.[0]?.ApplyServerSideEncryptionByDefault ?? {};
  const keyArn = algorithm === 'AES256' ? undefined : await findKeyArn(destination, defaultKey);
  const mappings = await Array.fromAsync(given, async (mapping) => ({
    sourceNames: /(?:^|:)alias\//.test(mapping.source)
      ? [mapping.source, await findKeyArn(source, mapping.source)]
      : [mapping.source],
    keyArn: await findKeyArn(destination, mapping.destination),
  }));
  return { byDefault: { algorithm, keyArn }, mappings };
}

async function findKeyArn(place: Place, KeyId: string): Promise<string> {
  const { KeyMetadata } = await place.clients
    .kms(place.region)
    .describeKey({ KeyId })
    .catch(failure(place, `the KMS key ${KeyId} in ${place.region}`));
  return KeyMetadata?.Arn ?? KeyId;
}

const failure =
  ({ clients }: Place, subject: string) =>
  (error: unknown): never => {
    throwIfFatal(error, clients.label);
    throw new Failure(
      `Nothing was copied. Cannot read ${subject} with ${clients.label}: ${describeError(error)}`,
    );
  };
