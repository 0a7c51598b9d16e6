/**
 * Reads from the Linux kernel whether a process can be swapped to an unencrypted device. Sources:
 * proc_swaps(5), cgroups(7), and the kernel's documentation of cgroup v2, device mapper and zram.
 *
 * Each function takes `root`, the folder that contains `proc` and `sys`. No function reads `/dev`, which is
 * hidden when `doctor` runs as a systemd service.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { mountOf, unescapePath } from '@lockholm/base/files/disks';

const readIfExists = (...parts: readonly string[]): string | undefined =>
  existsSync(join(...parts)) ? readFileSync(join(...parts), 'utf8').trim() : undefined;

const listIfExists = (folder: string): readonly string[] => (existsSync(folder) ? readdirSync(folder) : []);

/**
 * Returns the paths of the active swap partitions and swap files that are not known to be encrypted or in
 * memory. Returns undefined if the system does not list its swap.
 */
export function findUnencryptedSwap(root: string): readonly string[] | undefined {
  if (!existsSync(join(root, 'proc/self'))) return undefined;
  // A kernel that was built without swap has no such file.
  const [, ...lines] = readIfExists(root, 'proc/swaps')?.split('\n') ?? [];
  return lines.flatMap((line) => {
    const [escaped = '', type] = line.split(/\s+/);
    const path = unescapePath(escaped);
    const device = type === 'partition' ? findDevice(root, path) : findDeviceOfFile(root, path);
    return device !== undefined && isProtected(device) ? [] : path;
  });
}

/** Returns the sysfs folder of the block device at a path such as /dev/dm-1 or /dev/mapper/swap. */
function findDevice(root: string, path: string): string | undefined {
  const folder = join(root, 'sys/class/block');
  const isDevice = (name: string) =>
    (dirname(path) === '/dev/mapper' ? readIfExists(folder, name, 'dm/name') : name) === basename(path);
  const name = listIfExists(folder).find(isDevice);
  return name && join(folder, name);
}

/**
 * Returns the sysfs folder of the block device under a swap file. Returns undefined if the file is not
 * visible, as in a container.
 */
function findDeviceOfFile(root: string, path: string): string | undefined {
  const mount = existsSync(path) ? mountOf(path) : undefined;
  if (mount === undefined) return undefined;
  const byNumber = join(root, 'sys/dev/block', mount.device);
  // Fall back to the device's name, because Btrfs reports a device number that belongs to no block device.
  return existsSync(byNumber) ? byNumber : findDevice(root, mount.source);
}

/**
 * Matches the UUID of an encrypted device. The prefix CRYPT- alone is not enough, because cryptsetup also
 * uses it for dm-integrity and dm-verity, which do not encrypt.
 */
const ENCRYPTED_UUID = /^CRYPT-(?:LUKS[12]|PLAIN)-/;

/** Whether everything that is written to a block device is encrypted, or stays in memory. */
function isProtected(device: string): boolean {
  if (ENCRYPTED_UUID.test(readIfExists(device, 'dm/uuid') ?? '')) return true;
  // zram can write idle pages to a backing device.
  if (basename(device).startsWith('zram')) return (readIfExists(device, 'backing_dev') ?? 'none') === 'none';
  const below = listIfExists(join(device, 'slaves'));
  return below.length > 0 && below.every((name) => isProtected(join(device, 'slaves', name)));
}

/**
 * Whether a process may use swap:
 * - `disabled`: the cgroup of the process, or one above it, allows no swap.
 * - `still-swapped`: that limit is set, but memory from before the limit is still in swap.
 * - `allowed`: no cgroup has that limit.
 * - `unsupported`: the kernel cannot enforce the limit, for example because it uses cgroup v1.
 */
export type SwapLimit = 'disabled' | 'still-swapped' | 'allowed' | 'unsupported';

/** Returns the swap limit that the kernel enforces for a running process. */
export function readSwapLimit(root: string, pid: number): SwapLimit {
  const cgroup = /^0::(\/.*)$/m.exec(readIfExists(root, `proc/${pid}/cgroup`) ?? '')?.[1];
  const names = cgroup?.split('/').filter((name) => name !== '');
  // The path begins with `..` if the process is outside this cgroup namespace.
  if (names === undefined || names.includes('..')) return 'unsupported';
  // Include the top folder, because in a container it is the container's own cgroup.
  const innermostFirst = Array.from({ length: names.length + 1 }, (_, up) =>
    join(root, 'sys/fs/cgroup', ...names.slice(0, names.length - up)),
  );
  const read = (file: string) => innermostFirst.flatMap((folder) => readIfExists(folder, file) ?? []);
  const limits = read('memory.swap.max');
  if (limits.length === 0) return 'unsupported';
  if (!limits.includes('0')) return 'allowed';
  return Number(read('memory.swap.current')[0]) > 0 ? 'still-swapped' : 'disabled';
}
