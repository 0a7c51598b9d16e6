/**
 * Finds the AWS resources whose data key AWS has in memory. That is the case if the resource is in use, or
 * shares its data key with one that is, as a snapshot does with an attached volume. AWS can then read the
 * data whichever KMS key protects it. Resources share a data key if they have a "link", such as a snapshot
 * ID, in common.
 */
import { holdsDataKey } from '@lockholm/custody-rules/data-keys';
import type { Gap } from '../collect/gaps.ts';
import { qualifyKey } from '../collect/keys.ts';
import type { FoundResource } from '../collect/kind.ts';
import { lifetimes } from '../collect/lifetimes.ts';

/**
 * Whether AWS has a resource's data key in memory. The state is `not known` if a related resource may be
 * missing from the report, because a call failed or the resource was deleted.
 */
export type DataKeyState = 'held' | 'not held' | 'not known';

/**
 * Returns a function that gives the state of each of these resources. `gaps` lists what the report could not
 * examine.
 */
export function dataKeyStates(
  resources: readonly FoundResource[],
  gaps: readonly Gap[],
): (resource: FoundResource) => DataKeyState {
  const held = new Set(
    resources.filter(({ kind, usage }) => holdsDataKey(lifetimes[kind].lifetime, usage.isInUse)),
  );
  const unvisited = Map.groupBy(
    resources.flatMap((resource) => linksOf(resource).map((link) => ({ link, resource }))),
    ({ link }) => link,
  );
  // The loop also visits the resources that it adds.
  for (const each of held)
    for (const link of linksOf(each)) {
      for (const { resource } of unvisited.get(link) ?? []) held.add(resource);
      unvisited.delete(link);
    }
  const incomplete = new Set(
    gaps.flatMap(({ topics, arn, region, service = '' }) =>
      topics.includes('data') && arn === undefined ? `${region} ${service}` : [],
    ),
  );
  const mayMissRelative = ({ usage, region, arn }: FoundResource) =>
    usage.links.length > 0 && ['', arn.split(':')[2]].some((each) => incomplete.has(`${region} ${each}`));
  const doubtful = findBrokenFamilies(resources, held);
  return (resource) => {
    if (held.has(resource)) return 'held';
    return mayMissRelative(resource) || doubtful.has(resource) ? 'not known' : 'not held';
  };
}

/**
 * Returns the resources that may be related, through a disk that no longer exists, to a resource whose data
 * key AWS holds. For example, a volume was restored from a snapshot that has since been deleted. The other
 * snapshots of the old volume still share its data key, but nothing shows that. So all disks under that KMS
 * key are in doubt.
 */
function findBrokenFamilies(
  resources: readonly FoundResource[],
  held: ReadonlySet<FoundResource>,
): ReadonlySet<FoundResource> {
  const names = new Set(resources.map(({ name }) => name));
  const disks = resources.filter(({ usage, settings }) => 'source' in usage && !settings.includes('none'));
  const groups = [...Map.groupBy(disks, keyOf).values()];
  const hasLostSource = ({ usage: { source } }: FoundResource) => source && !names.has(source);
  return new Set(
    groups.filter((all) => all.some(hasLostSource) && all.some((each) => held.has(each))).flat(),
  );
}

function keyOf(resource: FoundResource): string {
  const [setting = 'unknown'] = resource.settings;
  return `${resource.region} ${typeof setting === 'string' ? setting : qualifyKey(setting.key, resource)}`;
}

/**
 * Returns the IDs through which a resource may share its data key, qualified by its KMS key. A copy under
 * another KMS key gets a new data key.
 */
const linksOf = (resource: FoundResource): readonly string[] =>
  resource.usage.links.map((link) => `${keyOf(resource)} ${link}`);
