/**
 * Records the history of a cluster's tag `lockholm:secrets-on`, with which the owner declares where the
 * cluster's secrets are stored. The custody report uses this history.
 */

import {
  SECRETS_TAG,
  type SecretsLocation,
  secretsPlaces,
  WITH_HOLDER,
} from '@lockholm/base/aws/secrets-tag';
import type { Tag } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { tagError } from '../errors.ts';
import type { ClusterRecord, SecretsHistory } from '../model/cluster.ts';
import { tenantHostsOf } from '../model/tenant-hosts.ts';
import { forgetHolder } from './quorum.ts';

/**
 * Returns the fields of the cluster's row that change because of new tags. `cluster` is undefined during
 * CreateCluster. Throws CloudHsmTagException for an unknown location, and for the value `holder` (only a
 * designated holder has the code that unlocks the HSMs) unless the cluster has manual unlock and requires a
 * quorum of administrators.
 */
export function recordSecretsTag(
  tags: readonly Tag[],
  now: number,
  cluster?: ClusterRecord,
): Pick<ClusterRecord, 'secretsOn' | 'quorum'> {
  const tag = tags.find(({ Key }) => Key === SECRETS_TAG);
  if (tag === undefined) return {};
  const before = cluster?.secretsOn ?? {};
  // Keep the declarations in order even if the clock was set back.
  const time = Math.max(now, Math.max(...Object.values(before)) + 1);
  if (tag.Value === WITH_HOLDER) {
    if (!cluster?.quorum || cluster.start !== 'manual')
      throw tagError(
        `${SECRETS_TAG} can be ${WITH_HOLDER} only in a cluster with manual unlock and a quorum. Run lockholm hsm quorum, and then replace the unlock code.`,
      );
    return { secretsOn: { ...before, elsewhere: time }, quorum: { ...cluster.quorum, holderSince: now } };
  }
  const location = secretsPlaces.find((each) => each === tag.Value);
  if (location === undefined)
    throw tagError(
      `The value of ${SECRETS_TAG} must be one of: ${[...secretsPlaces, WITH_HOLDER].join(', ')}.`,
    );
  return { secretsOn: { ...before, [location]: time }, ...(cluster && forgetHolder(cluster)) };
}

/** The combined record of the secrets that the clusters of a family share. */
export interface SharedSecrets {
  readonly secretsOn: SecretsHistory;
  /** The tenant's machines whose HSMs or backups the secrets open. */
  readonly tenantHosts: readonly string[];
}

/** Returns a family's record with that of one more cluster. */
export function withSecretsOf(cluster: ClusterRecord, family?: SharedSecrets): SharedSecrets {
  const latest = secretsPlaces.flatMap((place) => {
    const times = [cluster, family].flatMap((each) => each?.secretsOn?.[place] ?? []);
    return times.length === 0 ? [] : [[place, Math.max(...times)]];
  });
  return {
    secretsOn: Object.fromEntries(latest),
    tenantHosts: [...new Set([...(family?.tenantHosts ?? []), ...tenantHostsOf(cluster)])],
  };
}

/** Returns the machines that have had the secrets since they were last declared to be elsewhere. */
export const machinesWithSecrets = ({ secretsOn }: SharedSecrets): readonly SecretsLocation[] =>
  (['server', 'hsms'] as const).filter((place) => (secretsOn[place] ?? 0) > (secretsOn.elsewhere ?? 0));
