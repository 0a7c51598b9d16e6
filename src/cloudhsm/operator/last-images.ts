/** Decides whether an image may be the last copy of its cluster's keys. */

import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import type { CloudHsm } from '../dependencies.ts';
import { reportedChanges } from '../images/change-counts.ts';
import type { ClusterImage } from '../images/image.ts';
import { planNextImage } from '../images/next-image.ts';
import { isDead } from '../lifecycle/hsm-problem.ts';
import { type ClusterRecord, clusterTable } from '../model/cluster.ts';

export type ImageFinding =
  /** An active HSM has all that the image must keep. */
  | { readonly standing: 'renewable' }
  | { readonly standing: 'certain' | 'possible' | 'replaceable'; readonly reason: string };

/** Returns a finding for each image, by cluster id. A deleted cluster has none. */
export async function examineImages(
  images: readonly ClusterImage[],
  parts: CloudHsm,
): Promise<ReadonlyMap<string, ImageFinding>> {
  const byCluster = new Map(images.map((image) => [image.clusterId, image]));
  const wanted: (readonly [ClusterRecord | undefined, ClusterImage])[] = [];
  if (images.length > 0)
    for await (const { id, value: cluster } of scanAllPastDamage(parts.rows, clusterTable, '')) {
      const image = byCluster.get(id.slice(id.lastIndexOf('/') + 1));
      if (image !== undefined && (cluster === undefined || cluster.state === 'ACTIVE'))
        wanted.push([cluster, image]);
    }
  const findings = wanted.map(async ([cluster, image]) => {
    const finding = await askHsms(cluster, image, parts);
    const isSpared = finding.standing !== 'renewable' && (await hasSpare(image, parts));
    return [image.clusterId, isSpared ? { ...finding, standing: 'replaceable' as const } : finding] as const;
  });
  return new Map(await Promise.all(findings));
}

/** `cluster` is undefined if its row is damaged. */
async function askHsms(
  cluster: ClusterRecord | undefined,
  image: ClusterImage,
  parts: CloudHsm,
): Promise<ImageFinding> {
  if (cluster === undefined) return { standing: 'possible', reason: 'its row in the database is damaged' };
  const { host } = parts;
  const { hsms } = cluster;
  if (hsms.every((hsm) => isDead(cluster, hsm, host)))
    return { standing: 'certain', reason: 'its HSMs are lost' };
  const sources = hsms.map(({ id }) => id).filter((id) => host.state(id) === 'active');
  const changes = reportedChanges(hsms, host);
  const next = await planNextImage({ cluster, previous: image, sources, changes, renew: true }, parts);
  if (next.sources.length > 0) return { standing: 'renewable' };
  return next.refusal === undefined
    ? { standing: 'possible', reason: 'its HSMs are locked or unreachable' }
    : { standing: 'certain', reason: 'its HSMs were reverted, or lack keys' };
}

/** Whether a new chain would get the image from this node's spare copy. */
const hasSpare = async (image: ClusterImage, { images }: CloudHsm): Promise<boolean> =>
  (await images.spares?.newerThan({ ...image, isLeftBehind: true }, image.clusterId)) !== undefined;
