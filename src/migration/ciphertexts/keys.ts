/** Resolves the user's mapping from the source's KMS keys to keys at the destination. */
import type { KeyMetadata } from '@aws-sdk/client-kms';
import type { Clients } from '@lockholm/aws-clients/clients';
import { describeError, throwIfFatal } from '@lockholm/aws-clients/errors';
import { EXIT_USAGE, Failure } from '@lockholm/base/failure';
import { accountInArn, parseArn, parseRegion } from '@lockholm/base/ids';
import { printable } from '@lockholm/base/text/printable';
import type { KeyMapping, Sides } from '../source.ts';

/** The ARN of the destination's key, by the ARN of each source key. */
export type KeyMap = ReadonlyMap<string, string>;

/** Returns the Region in the ARN of a key or an alias, or undefined for any other name. */
export const regionOf = (name: string): string | undefined => parseRegion(parseArn(name)?.region ?? '');

export const isKeyArn = (name: string): boolean =>
  regionOf(name) !== undefined && parseArn(name)?.resource.startsWith('key/') === true;

/** Rejects with a Failure if a key does not exist, or if a destination key cannot adopt ciphertexts. */
export async function resolveKeys(
  { source, destination }: Sides,
  mappings: readonly KeyMapping[],
): Promise<KeyMap> {
  const keys = new Map<string, string>();
  for (const mapping of mappings) {
    const from = isKeyArn(mapping.source) ? mapping.source : (await describeKey(source, mapping.source)).Arn;
    const to = await describeKey(destination, mapping.destination);
    const isUsable = to.Enabled && to.KeySpec === 'SYMMETRIC_DEFAULT' && to.KeyManager === 'CUSTOMER';
    if (!isUsable || accountInArn(to.Arn) !== destination.identity.account)
      throw new Failure(
        `Cannot use the key ${to.Arn}. Name an enabled, symmetric, customer managed key of your own account.`,
      );
    if (keys.getOrInsert(from, to.Arn) !== to.Arn)
      throw new Failure(`The source key ${printable(from)} is mapped to two keys.`, EXIT_USAGE);
  }
  return keys;
}

async function describeKey(side: Clients, KeyId: string): Promise<KeyMetadata & { readonly Arn: string }> {
  try {
    const { KeyMetadata: key } = await side.kms(regionOf(KeyId)).describeKey({ KeyId });
    if (key?.Arn === undefined) throw new Error('the response has no key');
    return { ...key, Arn: key.Arn };
  } catch (error) {
    throwIfFatal(error, side.label);
    throw new Failure(
      `Cannot describe the key ${KeyId} with ${side.label} (${describeError(error)}). Check --map-key, and your permission kms:DescribeKey. For a key in another Region, give its ARN.`,
    );
  }
}
