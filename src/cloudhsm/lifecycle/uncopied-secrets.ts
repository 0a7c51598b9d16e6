/** Finds the clusters whose secrets would be lost with the machine that a restore replaces. */

import { IN_RECOVERY_FOLDER, type SecretsPlace, secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import { openStoreCommand } from '@lockholm/base/text/hsm-commands';
import type { ClusterRecord } from '../model/cluster.ts';
import { tenantHostsOf } from '../model/tenant-hosts.ts';

/**
 * Returns advice if the only known copy of the cluster's secrets is on the machine of the server or of the
 * HSMs, or is outdated. `family` has the clusters that share those secrets through backups, including this
 * one.
 *
 * A copy stays known when another is put on the machine to unlock the HSMs, but not when a secret changes.
 * The cluster then no longer shares its secrets, so only the copies that are declared for it count.
 */
export function describeUncopiedSecrets(
  cluster: ClusterRecord,
  family: readonly ClusterRecord[],
): string | undefined {
  const { id, region, state, start, elsewhere, uncopiedSince = -Infinity } = cluster;
  // With automatic unlock, the server's seal opens its own HSMs after a restore.
  if (state !== 'ACTIVE' || (start === 'automatic' && elsewhere === undefined)) return undefined;
  const sharing = cluster.uncopiedSince === undefined ? family : [cluster];
  const lastIn = (...places: readonly SecretsPlace[]) =>
    Math.max(...sharing.flatMap(({ secretsOn }) => places.flatMap((place) => secretsOn?.[place] ?? [])));
  if (lastIn('elsewhere', IN_RECOVERY_FOLDER) > uncopiedSince) return undefined;
  const declare = secretsTagCommand(id, 'elsewhere', region);
  if (tenantHostsOf(cluster).length > 0 && lastIn('server', 'hsms') > -Infinity)
    return `The only known copy of the secrets of ${id} is on the machine of the server or of the HSMs. Move them to a removable disk, disconnect that, and run \`${declare}\`.`;
  const check = `${openStoreCommand(id, region)} --secrets COPY`;
  if (lastIn('server', 'hsms') < uncopiedSince)
    return `The recovery folder is not known to have the current unlock code and password of ${id}. Update its secrets file, and run \`${check}\` with that file. If you keep them in another place off this machine, run \`${declare}\` instead.`;
  if (lastIn('server', 'hsms') === -Infinity) return undefined;
  const isOnServer = lastIn('server') >= lastIn('hsms');
  const finding = `The only known copy of the secrets of ${id} is on the ${isOnServer ? 'server’s' : 'HSMs’'} machine.`;
  const move = `Move them off it, and run \`${declare}\`.`;
  const copy = ` If the account is the operator’s, you can instead copy them to the recovery folder, on a disk of its own, and run \`${check}\`.`;
  return `${finding} ${move}${isOnServer ? copy : ''}`;
}
