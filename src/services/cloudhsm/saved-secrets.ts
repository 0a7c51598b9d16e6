/** Where a cluster's unlock code and administrator's password are saved, as its owner states with a tag. */

import type { Tag } from '../../core/shapes/cloudhsmv2.ts';
import { tagError } from './errors.ts';

export const SECRETS_TAG = 'lockholm:secrets-on';

/** The server's machine, the HSMs' machine, or neither. */
export const secretsLocations = ['server', 'hsms', 'elsewhere'] as const;
export type SecretsLocation = (typeof secretsLocations)[number];

/** When each value was last stated, in milliseconds since the epoch. None is ever removed, because copies may remain. */
export type SecretsHistory = Readonly<Partial<Record<SecretsLocation, number>>>;

/** Returns the change that new tags make to a cluster. Throws CloudHsmTagException for an unknown location. */
export function recordSecretsTag(
  tags: readonly Tag[],
  now: number,
  before: SecretsHistory = {},
): { readonly secretsOn?: SecretsHistory } {
  const tag = tags.find(({ Key }) => Key === SECRETS_TAG);
  if (tag === undefined) return {};
  const location = secretsLocations.find((each) => each === tag.Value);
  if (location === undefined)
    throw tagError(`The value of ${SECRETS_TAG} must be one of: ${secretsLocations.join(', ')}.`);
  // Keep the statements in order even if the clock was set back.
  return { secretsOn: { ...before, [location]: Math.max(now, Math.max(...Object.values(before)) + 1) } };
}

/** Returns the command that sets the tag. Without a Region, it uses that of the user's profile. */
export const secretsTagCommand = (clusterId: string, location: SecretsLocation, region?: string): string =>
  `aws cloudhsmv2 tag-resource${region === undefined ? '' : ` --region ${region}`} --resource-id ${clusterId} ` +
  `--tag-list Key=${SECRETS_TAG},Value=${location}`;
