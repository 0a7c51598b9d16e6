/**
 * Lists a bucket's objects, versions and incomplete uploads. Keys are requested URL-encoded, because XML
 * cannot represent every character.
 */
import type { ListPage } from '../api/queries.ts';
import { children, childText, s3 } from '../api/s3.ts';

/** The ID of a version that was written while versioning was off or suspended. A later write can reuse it. */
export const NULL_VERSION = 'null';

interface Dated {
  readonly key: string;
  /** Milliseconds since the epoch. */
  readonly modified: number;
}
interface Content extends Dated {
  readonly size: number;
  readonly etag: string;
}
interface Versioned extends Dated {
  readonly versionId: string;
  readonly isLatest: boolean;
}

/** A common prefix. Its key ends with a slash. */
type Folder = { readonly kind: 'folder'; readonly key: string };
export type CurrentObject = Content & { readonly kind: 'object' };
export type Version = Content & Versioned & { readonly kind: 'version' };
type DeleteMarker = Versioned & { readonly kind: 'marker' };
type Upload = Dated & { readonly kind: 'upload'; readonly uploadId: string };

/** Something that a bucket stores. */
export type Item = CurrentObject | Version | DeleteMarker | Upload;
export type Entry = Item | Folder;

interface Scope {
  readonly bucket: string;
  readonly prefix: string;
  /** If set, the keys in each subfolder are replaced by one entry for that folder. */
  readonly delimiter?: '/';
}

/** Returns one page. `marker` is the `next` of the previous page. */
export type Lister = (
  scope: Scope,
  marker: string | undefined,
  signal: AbortSignal,
) => Promise<ListPage<Entry>>;

const text = (parent: Element | undefined, name: string): string => childText(parent, name) ?? '';
const decoded = (parent: Element | undefined, name: string): string =>
  decodeURIComponent(text(parent, name).replaceAll('+', ' '));

function parseItem(element: Element): Item | undefined {
  const key = decoded(element, 'Key');
  const dated = { key, modified: Date.parse(text(element, 'LastModified')) };
  const content = () => ({ size: Number(text(element, 'Size')), etag: text(element, 'ETag') });
  const version = () => ({
    versionId: text(element, 'VersionId'),
    isLatest: text(element, 'IsLatest') === 'true',
  });
  switch (element.localName) {
    case 'Contents':
      return { kind: 'object', ...dated, ...content() };
    case 'Version':
      return { kind: 'version', ...dated, ...content(), ...version() };
    case 'DeleteMarker':
      return { kind: 'marker', ...dated, ...version() };
    case 'Upload':
      return {
        kind: 'upload',
        key,
        modified: Date.parse(text(element, 'Initiated')),
        uploadId: text(element, 'UploadId'),
      };
    default:
      return undefined;
  }
}

type Query = Record<string, string>;

/**
 * `operation` has the parameters that select the operation, and `nextPage` returns those that continue it.
 */
function createLister(operation: Query, nextPage: (xml: Element | undefined) => Query): Lister {
  return async ({ bucket, ...scope }, marker, signal) => {
    const query = { ...operation, ...scope, 'encoding-type': 'url', ...JSON.parse(marker ?? '{}') };
    const { xml } = await s3({ method: 'GET', bucket, query }, { signal });
    const folders = children(xml, 'CommonPrefixes').map(
      (each): Folder => ({ kind: 'folder', key: decoded(each, 'Prefix') }),
    );
    return {
      items: [...folders, ...[...(xml?.children ?? [])].flatMap((each) => parseItem(each) ?? [])],
      next: text(xml, 'IsTruncated') === 'true' ? JSON.stringify(nextPage(xml)) : undefined,
    };
  };
}

export const listObjects = createLister({ 'list-type': '2' }, (xml) => ({
  'continuation-token': text(xml, 'NextContinuationToken'),
}));

/** Lists versions and delete markers, with the newest of each key first. */
export const listVersions = createLister({ versions: '' }, (xml) => ({
  'key-marker': decoded(xml, 'NextKeyMarker'),
  'version-id-marker': text(xml, 'NextVersionIdMarker'),
}));

export const listUploads = createLister({ uploads: '' }, (xml) => ({
  'key-marker': decoded(xml, 'NextKeyMarker'),
  'upload-id-marker': text(xml, 'NextUploadIdMarker'),
}));

/** Limits a listing to the key that equals the prefix. That key sorts before every longer key. */
const ofOneKey =
  (list: Lister): Lister =>
  async ({ bucket, prefix }, marker, signal) => {
    const { items = [], next } = await list({ bucket, prefix }, marker, signal);
    const own = items.filter(({ key }) => key === prefix);
    return { items: own, next: own.length === items.length ? next : undefined };
  };

export const listVersionsOfKey = ofOneKey(listVersions);
export const listObjectOfKey = ofOneKey(listObjects);

/** The most items that the browser holds for one prefix. */
const MAX_ITEMS = 100_000;

/** Returns every item with a prefix, including those in subfolders. Rejects if there are too many. */
export async function listAll(
  list: Lister,
  bucket: string,
  prefix: string,
  signal: AbortSignal,
): Promise<Item[]> {
  const all: Item[] = [];
  let marker: string | undefined;
  do {
    const { items = [], next } = await list({ bucket, prefix }, marker, signal);
    all.push(...items.filter((entry) => entry.kind !== 'folder'));
    if (all.length > MAX_ITEMS)
      throw new Error(
        `There are more than ${MAX_ITEMS.toLocaleString('en')} items, which is too many for the console. Select a smaller folder, or use the aws command.`,
      );
    marker = next;
  } while (marker !== undefined);
  return all;
}

export const versionIdOf = (entry: Entry): string | undefined =>
  'versionId' in entry ? entry.versionId : undefined;
