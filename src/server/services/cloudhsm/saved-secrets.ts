/** Keeps the history of a cluster's tag `lockholm:secrets-on` for the custody report. */

import { SECRETS_TAG, type SecretsLocation, secretsLocations } from '../../../base/aws/secrets-tag.ts';
import type { Tag } from '../../../base/aws/shapes/cloudhsmv2.ts';
import { tagError } from './errors.ts';

/**
 * When each value was last stated, in milliseconds since the epoch. None is ever removed, because copies may
 * remain.
 */
export type SecretsHistory = Readonly<Partial<Record<SecretsLocation, number>>>;

/**
 * Returns the change that new tags make to a cluster. Throws CloudHsmTagException for an unknown location.
 */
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
