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

/** A cluster's entry is undefined if it has an image of which nothing else is known. */
export type ImagesByCluster = ReadonlyMap<string, ClusterImage | undefined>;

/** Returns a finding for each image, by cluster id. A deleted cluster has none. */
export async function examineImages(
  images: ImagesByCluster,
  parts: CloudHsm,
): Promise<ReadonlyMap<string, ImageFinding>> {
  const wanted = new Map<string, ClusterRecord | undefined>();
  if (images.size > 0)
    for await (const { id, value: cluster } of scanAllPastDamage(parts.rows, clusterTable, '')) {
      const clusterId = id.slice(id.lastIndexOf('/') + 1);
      if (images.has(clusterId) && (cluster === undefined || cluster.state === 'ACTIVE'))
        wanted.set(clusterId, cluster);
    }
  const findings = wanted.entries().map(async ([id, cluster]) => {
    const image = images.get(id);
    const finding = await askHsms(cluster, image, parts);
    const isSpared = finding.standing !== 'renewable' && (await hasSpare(id, image, parts));
    return [id, isSpared ? { ...finding, standing: 'replaceable' as const } : finding] as const;
  });
  return new Map(await Promise.all(findings));
}

/** `cluster` is undefined if its row is damaged. */
async function askHsms(
  cluster: ClusterRecord | undefined,
  image: ClusterImage | undefined,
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
const hasSpare = async (
  id: string,
  image: ClusterImage | undefined,
  { images }: CloudHsm,
): Promise<boolean> =>
  (await images.spares?.newerThan(image && { ...image, isLeftBehind: true }, id)) !== undefined;
