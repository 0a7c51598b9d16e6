/**
 * Finds the physical disks and the mount behind a path, for example to check that a backup is on another disk
 * than the data. Device numbers are not enough: two partitions or volumes of one disk are lost together.
 */
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/** The mount table (proc_pid_mountinfo(5)). Only Linux has it. */
const MOUNTS = '/proc/self/mountinfo';

interface Mount {
  readonly device: string;
  readonly point: string;
  readonly type: string;
  readonly source: string;
}

/** Returns the absolute `path` if it exists, or else the innermost existing folder above it. */
export const existingPart = (path: string): string => (existsSync(path) ? path : existingPart(dirname(path)));

/** Whether `path` is `folder` or below it. Both are absolute, and links are not followed. */
export const isWithin = (path: string, folder: string): boolean =>
  join(path, '/').startsWith(join(folder, '/'));

/** Whether two absolute paths, which need not exist yet, have a disk in common. */
export const shareDisk = (one: string, other: string): boolean =>
  !new Set(disksOf(one)).isDisjointFrom(new Set(disksOf(other)));

/** Whether a restart of the machine erases what is at the path. */
export const isInMemory = (path: string): boolean =>
  ['tmpfs', 'ramfs', 'devtmpfs'].includes(mountOf(path)?.type ?? '');

/** Whether a disk is mounted at exactly this absolute path. */
export const isMountPoint = (path: string): boolean =>
  existsSync(path) && mountOf(path)?.point === realpathSync(path);

/** Returns an id for each disk behind an absolute path, which need not exist yet. */
export function disksOf(path: string): readonly string[] {
  const mount = mountOf(path);
  if (mount === undefined) return [String(statSync(existingPart(path)).dev)];
  const { device, source, type } = mount;
  if (type === 'zfs') return [`pool ${source.split('/')[0]}`];
  // Btrfs reports a device number of its own, so its source must be looked up.
  const name = source.startsWith('/dev/') && existsSync(source) && basename(realpathSync(source));
  const block = [`/sys/dev/block/${device}`, ...(name ? [`/sys/class/block/${name}`] : [])].find(existsSync);
  return block === undefined ? [device] : disksBelow(block);
}

/** Follows partitions, logical volumes, encryption and RAID in sysfs down to whole disks. */
function disksBelow(link: string): readonly string[] {
  const block = realpathSync(link);
  if (existsSync(join(block, 'partition'))) return disksBelow(dirname(block));
  const folder = join(block, 'slaves');
  const below = existsSync(folder) ? readdirSync(folder) : [];
  return below.length === 0 ? [block] : below.flatMap((name) => disksBelow(join(folder, name)));
}

/** Returns the mount that contains an absolute path, or undefined on a system other than Linux. */
export function mountOf(path: string): Mount | undefined {
  if (!existsSync(MOUNTS)) return undefined;
  const real = realpathSync(existingPart(path));
  return readMounts()
    .sort((a, b) => a.point.length - b.point.length)
    .findLast(({ point }) => isWithin(real, point));
}

/** Returns the mount table. It throws on a system other than Linux. */
export const readMounts = (): Mount[] => readFileSync(MOUNTS, 'utf8').trim().split('\n').map(parseMount);

/** Decodes a path from a table in /proc, where a character such as a space is written as `\040`. */
export const unescapePath = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));

function parseMount(line: string): Mount {
  const fields = line.split(' ').map(unescapePath);
  const [, , device = '', , point = ''] = fields;
  const [type = '', source = ''] = fields.slice(fields.indexOf('-') + 1);
  return { device, point, type, source };
}

/**
 * Returns a function that tells whether the disk behind an absolute path is still connected. A physical disk
 * is connected until it is unplugged, mounted or not. Any other, such as a network share, must be unmounted.
 */
export function watchDisk(path: string): () => boolean {
  const { device } = mountOf(path) ?? {};
  const physical = disksOf(path).filter((disk) => /^\/sys\/devices\/(?!virtual\/)/.test(disk));
  if (physical.length > 0) return () => physical.some(hasMedium);
  return () => readMounts().some((mount) => mount.device === device);
}

/** A card reader stays in sysfs without its card, but then has the size 0. */
function hasMedium(disk: string): boolean {
  try {
    return Number(readFileSync(join(disk, 'size'), 'utf8')) > 0;
  } catch (error) {
    if (['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
}
