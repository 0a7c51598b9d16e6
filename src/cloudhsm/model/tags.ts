/**
 * Validates and updates the tags of clusters and backups. Tags that begin with `lockholm:` configure features
 * that the AWS API has no parameter for, such as the unlock mode.
 */

import { SECRETS_TAG } from '@lockholm/base/aws/secrets-tag';
import type { Tag } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { MAX_TAGS, tagMerger, tagValidator } from '@lockholm/base/aws/tags';
import { isNetwork } from '@lockholm/base/net/trusted-proxies';
import { type Mode, modes } from '@lockholm/keys/hsm/protocol/values';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { limitExceeded, tagError } from '../errors.ts';
import { putBackup, type StoredBackup } from './backup.ts';
import { putCluster, type StoredCluster } from './cluster.ts';

/**
 * The tag of CreateCluster that selects manual or automatic unlock. See
 * docs/kms/cloudhsm-clusters.md.
 */
export const MODE_TAG = 'lockholm:mode';
/**
 * The networks from which clients may connect to a cluster's HSMs, separated by spaces. The tag takes the
 * place of AWS's security group.
 */
export const CLIENT_NETWORKS_TAG = 'lockholm:client-networks';
const OWN = 'lockholm:';

/** Throws CloudHsmTagException if a key is repeated or begins with `aws:`. */
export const requireValidTags = tagValidator<Tag>(
  ({ Key, Value }) => [Key, Value],
  [
    ['reservedKey', () => tagError('Tag keys that begin with aws: are reserved.')],
    ['duplicateKey', () => tagError('A tag key is given twice.')],
  ],
);

/**
 * Returns the mode that a new cluster's tags select, if any. Throws CloudHsmTagException for an unknown mode.
 */
export function chosenMode(tags: readonly Tag[]): Mode | undefined {
  const chosen = tags.find(({ Key }) => Key === MODE_TAG)?.Value;
  if (chosen === undefined) return undefined;
  const mode = modes.find((each) => each === chosen);
  if (mode === undefined) throw tagError(`The value of ${MODE_TAG} must be ${modes.join(' or ')}.`);
  return mode;
}

const statedNetworks = (tags: readonly Tag[]): readonly string[] =>
  tags
    .find(({ Key }) => Key === CLIENT_NETWORKS_TAG)
    ?.Value.trim()
    .split(/ +/) ?? [];

/** Throws CloudHsmTagException if the tags have malformed client networks. */
export function requireValidNetworks(tags: readonly Tag[]): void {
  if (statedNetworks(tags).every(isNetwork)) return;
  throw tagError(
    `The value of ${CLIENT_NETWORKS_TAG} must be addresses or networks, separated by spaces: 10.0.0.0/8 192.0.2.7.`,
  );
}

/**
 * Returns the allowed client networks, or an empty list if all are allowed. A malformed network admits no
 * client.
 */
export const clientNetworksOf = (tags: readonly Tag[]): readonly string[] =>
  statedNetworks(tags).map((network) => (isNetwork(network) ? network : '0.0.0.0'));

/** Throws CloudHsmTagException for keys that begin with `lockholm:`, which only CreateCluster may set. */
export function requireNoReservedTags(keys: readonly string[]): void {
  if (keys.includes(SECRETS_TAG))
    throw tagError(
      `${SECRETS_TAG} is a tag of clusters, and cannot be removed. Set it to elsewhere instead.`,
    );
  if (keys.some((key) => key.startsWith(OWN)))
    throw tagError(
      `Tags that begin with ${OWN} can only be set by CreateCluster. The mode of an active cluster is changed by its ` +
        'administrator: lockholm hsm mode.',
    );
}

/**
 * Adds or overwrites tags, keeping their order. Throws CloudHsmResourceLimitExceededException above 50 tags.
 */
export const mergeTags = tagMerger<Tag>(
  ({ Key }) => Key,
  () => limitExceeded(`A resource has at most ${MAX_TAGS} tags.`),
);

export type Tagged =
  | { readonly kind: 'cluster'; readonly stored: StoredCluster }
  | { readonly kind: 'backup'; readonly stored: StoredBackup };

/** Replaces the tags of a cluster or backup. */
export const putTags = (resource: Tagged, tags: readonly Tag[]): RowsChange =>
  resource.kind === 'cluster' ? putCluster(resource.stored, { tags }) : putBackup(resource.stored, { tags });
