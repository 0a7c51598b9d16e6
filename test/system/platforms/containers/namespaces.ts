/**
 * Keeps container engines and kubelets away from the machine that runs the tests. They get namespaces and
 * cgroups of their own, in which changes to /etc, /opt, /run and /var stay in memory and the kernel's
 * settings are read-only. When the first process of the namespaces exits, the kernel ends all others and
 * removes their mounts and networks.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../../architecture/source.ts';
import { waitForSuccess } from '../../../support/polling.ts';

/** The address of the namespaces' only machine, which containers and pods can reach too. */
export const MACHINE_ADDRESS = '10.66.0.1';
export const BRIDGE = 'machine0';

const OWN_FILES = `
resolver=$(cat /etc/resolv.conf)
mount -t tmpfs -o mode=755 run /run
mkdir /run/clone
mount --rbind '${root}' /run/clone
for folder in /etc /opt /var; do
  mkdir -p /run/changes$folder/{upper,work}
  mount -t overlay -o lowerdir=$folder,upperdir=/run/changes$folder/upper,workdir=/run/changes$folder/work overlay $folder
done
# The clone may be below one of those folders, and a build must be able to leave its images there.
mount --move /run/clone '${root}'
rm /etc/resolv.conf
echo "$resolver" > /etc/resolv.conf
export HOME=/run/home TMPDIR=/run/tmp
mkdir -m 1777 $HOME $TMPDIR
for folder in fs kernel vm; do mount --bind -o ro /proc/sys/$folder /proc/sys/$folder; done`;

const OWN_NETWORK = `
ip link set lo up
ip link add ${BRIDGE} address 02:00:0a:42:00:01 type bridge
ip address add ${MACHINE_ADDRESS}/24 dev ${BRIDGE}
ip link set ${BRIDGE} up
ip route add default dev ${BRIDGE}
echo 1 > /proc/sys/net/ipv4/ip_forward
echo nameserver 127.0.0.1 > /etc/resolv.conf`;

/**
 * Runs the test file again in namespaces with a network of their own. The call returns only in that second
 * run.
 */
export async function enterNamespaces(): Promise<void> {
  if (process.env.TEST_IN_NAMESPACES) return;
  process.exit(await runInNamespaces([process.execPath, ...process.execArgv, ...process.argv.slice(1)]));
}

/** Resolves with the command's exit code. `isOnline` keeps the machine's network, to fetch packages. */
export async function runInNamespaces(
  command: readonly string[],
  { isOnline = false } = {},
): Promise<number> {
  const hierarchies = findHierarchies();
  const groups = hierarchies.map(createCgroup);
  const inside = [
    OWN_FILES,
    isOnline ? '' : OWN_NETWORK,
    'umount --lazy /sys; mount -t sysfs sysfs /sys',
    hierarchies.length > 1 ? 'mount -t tmpfs cgroups /sys/fs/cgroup' : '',
    ...hierarchies.map(({ mount }) => mount),
    'mount --make-rshared /',
    // The shell stays the first process, because that one must reap the orphans.
    '"$@"; exit',
  ];
  const namespaces = `--cgroup --ipc --mount --pid --uts ${isOnline ? '' : '--net'}`;
  const outside = [
    ...groups.map((group) => `echo $$ > '${group}/cgroup.procs'`),
    `exec setpriv --pdeathsig KILL unshare ${namespaces} --fork --kill-child --mount-proc "$@"`,
  ];
  const shell = (lines: readonly string[]) => ['-ec', lines.join('\n'), 'bash'];
  const child = spawn('bash', [...shell(outside), 'bash', ...shell(inside), ...command], {
    stdio: ['ignore', 'inherit', 'inherit'],
    env: { ...process.env, TEST_IN_NAMESPACES: '1' },
  });
  // An interrupted run must still remove its cgroups.
  const kill = () => child.kill('SIGKILL');
  process.on('SIGINT', kill).on('SIGTERM', kill);
  const [code] = await once(child, 'exit');
  process.off('SIGINT', kill).off('SIGTERM', kill);
  for (const group of groups)
    await waitForSuccess('the removal of a cgroup', () => removeCgroup(group), { timeoutMs: 30_000 });
  return code ?? 1;
}

interface Hierarchy {
  /** The folder of this process's cgroup. */
  readonly folder: string;
  /** The command that mounts the hierarchy in a new cgroup namespace. */
  readonly mount: string;
}

/**
 * Lists the mounted cgroup hierarchies: one for version 2, and one for each controller of version 1
 * (cgroups(7)).
 */
function findHierarchies(): readonly Hierarchy[] {
  const table = (file: string, separator: string) =>
    readFileSync(file, 'utf8')
      .trim()
      .split('\n')
      .map((line) => line.split(separator));
  const mounts = table('/proc/self/mounts', ' ');
  return table('/proc/self/cgroup', ':').flatMap(([, controllers = '', path = '']) => {
    const wanted = controllers === '' ? 'cgroup2' : 'cgroup';
    const [, place] =
      mounts.find(
        ([, , type, options]) =>
          type === wanted && (controllers === '' || `,${options},`.includes(`,${controllers},`)),
      ) ?? [];
    if (place === undefined) return [];
    const mount = `mkdir -p ${place}; mount -t ${wanted} -o rw,${controllers} cgroup ${place}`;
    // Version 2 gives controllers only to the children of a cgroup that has no processes.
    const leave = `mkdir ${place}/tests; echo $$ > ${place}/tests/cgroup.procs`;
    return { folder: join(place, path), mount: controllers === '' ? `${mount}; ${leave}` : mount };
  });
}

function createCgroup({ folder }: Hierarchy): string {
  const group = join(folder, `lockholm-test-${process.pid}`);
  mkdirSync(group);
  // A new cpuset of version 1 accepts no process until it has processors and memory.
  for (const name of readdirSync(group).filter((file) => /^cpuset\.(?:cpus|mems)$/.test(file)))
    writeFileSync(join(group, name), readFileSync(join(folder, name)));
  return group;
}

function removeCgroup(group: string): void {
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(group, entry.name));
  rmdirSync(group);
}
