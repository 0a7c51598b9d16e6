/**
 * Turns the paths that a confined process needs into Landlock rules, without exposing the seal files that
 * protect the root key.
 *
 * A rule belongs to an inode, and a renewed certificate is a new inode. So access to a file is normally
 * granted through its folder, and through the folder that its link leads to. But Landlock cannot hide one
 * file in a granted folder. If the folder contains a seal, only the file itself is granted, and renewing it
 * requires a new process. Likewise, a system folder that contains a seal is granted entry by entry.
 *
 * A compromised API process can disturb the search for seals before its own restart. It can make a folder
 * unreadable with chmod(2), which Landlock allows, or delay the search with a million files. So a seal counts
 * as present unless the search proves that it is absent.
 */
import { openSync, readFileSync } from 'node:fs';
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { RANDOM_DEVICE } from '../crypto/random.ts';
import { isWithin } from '../files/disks.ts';
import { isMissingFile } from '../files/missing-files.ts';
import { programFolder } from '../program-file.ts';
import type { Access, LaunchPlan, Need, SignerPlan } from './confinement.ts';
import type { Rule } from './landlock.ts';

type Place = Pick<Need, 'path' | 'access'>;
/** Pairs each path with the same kind of access. */
const places = (access: Access, ...paths: readonly string[]) => paths.map((path) => ({ path, access }));

/**
 * The parts of the package that are granted. A Git clone's top folder is not, because `npm run up` keeps its
 * data there.
 */
const PACKAGE_PARTS = ['package.json', 'node_modules', 'console'];

/**
 * Returns the paths that Node and every program need. The compile cache is read-only, because other processes
 * load it too.
 */
function commonPlaces(): readonly Place[] {
  const cache = process.env.NODE_COMPILE_CACHE;
  return [
    ...places('run', '/usr', '/lib', '/lib64', '/nix/store', ...mappedFiles()),
    ...places('read', '/etc', '/proc', '/sys', RANDOM_DEVICE, ...(cache ? [resolve(cache)] : [])),
    ...places('read', programFolder, ...PACKAGE_PARTS.map((name) => join(programFolder, '..', name))),
    ...places('write', '/dev/null'),
    // The C library queries these services to resolve the names of hosts and users.
    ...places('connect', '/run/systemd/resolve', '/run/nscd', '/run/avahi-daemon', '/var/lib/sss/pipes'),
  ];
}

/** Returns Node and its shared libraries, wherever they are installed: proc_pid_maps(5). */
function mappedFiles(): readonly string[] {
  const lines = readFileSync('/proc/self/maps', 'utf8').split('\n');
  const code = lines.filter((line) => line.includes(' r-xp ') && line.includes('/'));
  return [...new Set([process.execPath, ...code.map((line) => line.slice(line.indexOf('/')))])];
}

/** A mount that hangs, such as a backup's, gets no rule after this time. It must not stop the server. */
const MOUNT_WAIT_MS = 3000;
const orElse = <T, U>(work: Promise<T>, fallback: U): Promise<T | U> =>
  Promise.race([work.catch(() => fallback), delay(MOUNT_WAIT_MS, fallback)]);

interface Found extends Place {
  readonly isFolder: boolean;
}

/** Resolves the links in a path. Returns nothing if it does not exist. */
async function find({ path, access }: Place): Promise<Found[]> {
  const real = await realpath(path).catch(() => undefined);
  const stats = real === undefined ? undefined : await stat(real).catch(() => undefined);
  return real === undefined || stats === undefined
    ? []
    : [{ path: real, access, isFolder: stats.isDirectory() }];
}

/**
 * Returns the real paths of the files whose paths start with `path`. The result includes `path` itself unless
 * it is certainly missing. A single attempt decides that, because the API process could change a file mode
 * between two attempts.
 */
async function findSecrets(path: string): Promise<readonly string[]> {
  const names = await readdir(dirname(path)).catch(() => []);
  const others = names.filter((name) => name.startsWith(basename(path)) && name !== basename(path));
  const paths = [path, ...others.map((name) => join(dirname(path), name))];
  return (await Promise.all(paths.map(locateSecret))).flat();
}

async function locateSecret(path: string): Promise<readonly string[]> {
  try {
    const real = await realpath(path);
    return (await stat(real)).isDirectory() ? [] : [real];
  } catch (error) {
    return isMissingFile(error) ? [] : [await resolvePartly(path)];
  }
}

/** Resolves the links in as much of a path as can be searched. */
const resolvePartly = (path: string): Promise<string> =>
  realpath(path).catch(async () =>
    path === '/' ? path : join(await resolvePartly(dirname(path)), basename(path)),
  );

const hasSecret = (folder: string, secrets: readonly string[]): boolean =>
  secrets.some((secret) => isWithin(secret, folder));

/**
 * Replaces a folder that contains a seal by its entries, without the seal and the subfolder that it is in.
 */
async function withoutSecrets(place: Found, secrets: readonly string[]): Promise<readonly Found[]> {
  if (!hasSecret(place.path, secrets)) return [place];
  if (!place.isFolder) return [];
  const kept: Found[] = [];
  for (const entry of await readdir(place.path, { withFileTypes: true }).catch(() => [])) {
    const path = join(place.path, entry.name);
    if (entry.isSymbolicLink() || secrets.some((secret) => dirname(secret) === path)) continue;
    kept.push(...(await withoutSecrets({ ...place, path, isFolder: entry.isDirectory() }, secrets)));
  }
  return kept;
}

async function placesFor(need: Need, secrets: readonly string[]): Promise<readonly Found[]> {
  const found = await find(need);
  if (need.access !== 'file') return found;
  // A `file` need may turn out to be a folder, as with the setting for init files. Grant only listing then.
  if (found[0]?.isFolder) return [{ ...found[0], access: 'list' }];
  // Grant a folder only if it contains no seal. Check the path both before and after resolving its links,
  // because the path of a seal stays unresolved if its search timed out.
  const isSafe = ({ path }: Place) => !hasSecret(path, secrets);
  const folders = places('file', ...[need, ...found].map(({ path }) => dirname(path)));
  if (!isSafe({ ...need, path: dirname(need.path) })) return found;
  return [...found, ...(await Promise.all(folders.map(find))).flat().filter(isSafe)];
}

/** O_PATH in open(2), on x86-64 and arm64. It needs no permission on the file itself. */
const O_PATH = 0o10000000;

function openRule({ path, access, isFolder }: Found): readonly Rule[] {
  try {
    return [{ fd: openSync(path, O_PATH), access, isFolder }];
  } catch {
    return [];
  }
}

/** Returns the Landlock rules, the seal files that were found, and the needed paths that got a rule. */
export async function openRules(plan: LaunchPlan) {
  const searches = await Promise.all(plan.secrets.map((path) => orElse(findSecrets(path), undefined)));
  const found = [...new Set(searches.flatMap((paths) => paths ?? []))];
  const secrets = [...found, ...plan.secrets.filter((_, index) => searches[index] === undefined)];
  const common = (await Promise.all(commonPlaces().map(find))).flat();
  const allowed = await Promise.all(common.map((place) => withoutSecrets(place, secrets)));
  const needed = await Promise.all(plan.needs.map((need) => orElse(placesFor(need, secrets), [])));
  return {
    rules: [...allowed, ...needed].flat().flatMap(openRule),
    // Leave out secrets whose search timed out. They may be on a hung mount, where opening them would never
    // end.
    secrets: found,
    granted: plan.needs.filter((_, index) => needed[index]?.length).map(({ path }) => path),
  };
}

/**
 * The files that Node reads while it starts: the index of shared libraries, OpenSSL's configuration, and its
 * own limits. `/proc/self` resolves to this process, which keeps its id when it executes the program.
 */
const NODE_STARTUP_FILES = ['/etc/ld.so.cache', '/etc/ssl/openssl.cnf', '/proc/self', '/sys/fs/cgroup'];

/** Returns the Landlock rules for a process that signs. */
export async function openSignerRules(plan: SignerPlan): Promise<readonly Rule[]> {
  const all = [...places('run', ...mappedFiles()), ...places('read', ...NODE_STARTUP_FILES), ...plan.places];
  return (await Promise.all(all.map(find))).flat().flatMap(openRule);
}
