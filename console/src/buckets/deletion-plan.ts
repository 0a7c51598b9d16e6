/** Turns a selection into the list of items that a deletion removes. The user confirms that list. */
import { isAccessDenied } from '../api/error.ts';
import {
  type Entry,
  type Item,
  type Lister,
  listAll,
  listObjects,
  listUploads,
  listVersions,
  listVersionsOfKey,
} from './listing.ts';
import { consequences, getVersioning, type Versioning } from './versioning.ts';

export interface DeletionPlan {
  readonly bucket: string;
  readonly items: readonly Item[];
  /** The versioning state on which `effect` depends, if it depends on one. */
  readonly versioning?: Versioning;
  /** Whether content may be lost for good. */
  readonly isPermanent: boolean;
  /** Tells the user what the deletion does, and whether it can be undone. */
  readonly effect: string;
  /** Tells the user what could not be listed. */
  readonly omission?: string;
}

type Planner = (bucket: string, selected: readonly Entry[], signal: AbortSignal) => Promise<DeletionPlan>;

const LOCKED = 'Versions that Object Lock protects are kept, and reported.';

/** Replaces each folder by its content. */
async function expand(
  list: Lister,
  bucket: string,
  selected: readonly Entry[],
  signal: AbortSignal,
): Promise<Item[]> {
  const groups: Item[][] = [];
  for (const entry of selected)
    groups.push(entry.kind === 'folder' ? await listAll(list, bucket, entry.key, signal) : [entry]);
  return groups.flat();
}

/** Plans the deletion of current objects. In a versioned bucket, it adds delete markers. */
export const planObjectDeletion: Planner = async (bucket, selected, signal) => {
  const versioning = await getVersioning(bucket, signal);
  const items = await expand(listObjects, bucket, selected, signal);
  return {
    bucket,
    items,
    versioning,
    isPermanent: versioning !== 'Enabled',
    effect: consequences[versioning],
  };
};

export const planVersionDeletion: Planner = async (bucket, selected, signal) => ({
  bucket,
  items: await expand(listVersions, bucket, selected, signal),
  isPermanent: true,
  effect: `This cannot be undone. If an object has other versions, the newest of them is current afterwards. ${LOCKED}`,
});

/** Plans the removal of the delete markers that hide each object's newest version. */
export const planUndo: Planner = async (bucket, selected, signal) => {
  const groups: Item[][] = [];
  for (const { kind, key } of selected)
    groups.push(await listAll(kind === 'folder' ? listVersions : listVersionsOfKey, bucket, key, signal));
  const items = [...Map.groupBy(groups.flat(), ({ key }) => key).values()].flatMap((history) => {
    const newest = history.findIndex(({ kind }) => kind === 'version');
    return newest === -1 ? [] : history.slice(0, newest);
  });
  const effect =
    'The newest remaining version of each listed object becomes current again, whenever the object was deleted.';
  return { bucket, items, isPermanent: false, effect };
};

/** Plans the deletion of everything in a bucket. An unversioned bucket needs no permissions for versions. */
export async function planEmptying(bucket: string, signal: AbortSignal): Promise<DeletionPlan> {
  const versioning = await getVersioning(bucket, signal);
  const isOff = versioning === 'Off';
  const items = await listAll(isOff ? listObjects : listVersions, bucket, '', signal);
  const effect = isOff
    ? consequences.Off
    : `This cannot be undone, because earlier versions are deleted too. ${LOCKED}`;
  const plan = { bucket, items, isPermanent: true, effect, ...(isOff && { versioning }) };
  try {
    return { ...plan, items: items.concat(await listAll(listUploads, bucket, '', signal)) };
  } catch (error) {
    if (!isAccessDenied(error)) throw error;
    return {
      ...plan,
      omission:
        'Any incomplete uploads are kept, because you lack the permission s3:ListBucketMultipartUploads.',
    };
  }
}
