/**
 * The sizes, file names and ids of volume storage (docs/internals/formats/content.md#volumes). An image is
 * the content of a volume or snapshot.
 */
import { join } from 'node:path';
import type { HostKind } from '../hosts/preshared-key.ts';

/** The unit of encryption, in bytes. */
export const SECTOR_SIZE = 4096;
/** The unit of allocation and sharing, in bytes. The EBS direct APIs use the same block size. */
export const BLOCK_SIZE = 512 * 1024;
/** The largest write that a disk is assumed to store atomically, in bytes. */
export const ATOMIC_SIZE = 512;
/** 64 TiB, as on EBS. */
export const MAX_IMAGE_SIZE = 2 ** 46;
/** AES-256-XTS takes two keys of 32 bytes. */
export const DATA_KEY_SIZE = 64;

/**
 * Whether the text can name an image, a pool (the images under one data key) or an attachment. Ids become
 * file names.
 */
export const isId = (text: string): boolean => /^[a-z0-9][a-z0-9-]{0,99}$/.test(text);

/**
 * The id prefixes of images that the server creates for itself: for a backup, and for a disclosure under a
 * legal order.
 */
export const CAPTURE_PREFIX = 'backup-';
export const DISCLOSURE_PREFIX = 'read-';
/** Whether the image is a tenant's volume or snapshot, and not one that the server created for itself. */
export const isTenantImage = (id: string): boolean =>
  !id.startsWith(CAPTURE_PREFIX) && !id.startsWith(DISCLOSURE_PREFIX);

export const volumesPath = (data: string): string => join(data, 'volumes');
/**
 * The folder of the manifests, which list the blocks of the images that backups read, relative to a data
 * folder.
 */
export const CAPTURES_FOLDER = 'volume-captures';
/** Returns the folders that the host writes to. */
export const volumeFolders = (data: string) => [
  { id: 'volumes', folder: volumesPath(data) },
  { id: CAPTURES_FOLDER, folder: join(data, CAPTURES_FOLDER) },
];
/** Returns the path of the host's id file, which exists only in the data folder of a separate volume host. */
export const hostIdPath = (data: string): string => join(volumesPath(data), 'host.id');

export const VOLUME_HOST: HostKind = {
  command: 'volume-host',
  noun: 'volume',
  mark: 'volumes/host.id',
  version: 6,
};
