/**
 * Machines for tests. Each has a Debian root folder, an address and a running systemd of its own, and can be
 * cut off, rebooted or destroyed.
 *
 * A network is one process with its own namespaces for mounts, addresses and processes. Its machines are
 * containers of `systemd-nspawn` in there, joined by a bridge, each on an overlay of one shared root folder.
 * The process ends when the test does, and the kernel then removes all of it. So the host's network and
 * mounts never change, and a test can reach a machine only through `run`.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { debianRoot } from './debian.ts';
import { Disk } from './disks.ts';
import type { Run } from './documents.ts';
import { blockWith } from './documents.ts';
import { builtPackage } from './package.ts';
import { waitFor } from './polling.ts';
import { requireNamespaces } from './programs.ts';

/** The Debian packages of a small server. */
const SYSTEM_PACKAGES = [
  'systemd-sysv',
  'dbus',
  'libpam-systemd',
  'sudo',
  'iproute2',
  'procps',
  'libatomic1',
];
/** The programs that tests run on a machine. No service of these packages is enabled. */
const TEST_PACKAGES = [
  ...['age', 'awscli', 'curl', 'libnbd-bin', 'opensc', 'openssh-client', 'openssh-server', 'openssl'],
  ...['p11-kit-modules', 'postgresql', 'rsync'],
];
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Await this after a file's imports. Without root or a program, it skips the file and says what is missing.
 */
export async function requireMachines(): Promise<void> {
  await requireNamespaces('git', 'mkfs.ext4', 'mmdebstrap', 'nsenter', 'systemd-nspawn');
}

/** Collects the output of a program until it ends. */
async function outcomeOf(child: ChildProcess): Promise<Run> {
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name]?.setEncoding('utf8').on('data', (text: string) => {
      output[name] += text;
    });
  const [code] = await once(child, 'close');
  return { code, ...output };
}

/** The first process of a network. It ends when its input does, which ends every other process there. */
const NETWORK_SCRIPT = `
  mount -t tmpfs tmpfs /run
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  ip link add bridge type bridge
  ip link set bridge up
  echo ready
  read -r _ || true`;

export class Network implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'lockholm-machines-'));
  readonly #holder: ChildProcess;
  readonly #names: string[] = [];
  readonly #machines: Machine[] = [];
  readonly #disks: Disk[] = [];
  readonly #sources: Sources;

  /** Use `createNetwork`. */
  constructor(holder: ChildProcess, sources: Sources) {
    this.#holder = holder;
    this.#sources = sources;
  }

  /** Starts a shell script in the network's namespaces, outside of every machine. */
  spawn(script: string, ...args: readonly string[]): ChildProcess {
    const namespaces = `/proc/${this.#holder.pid}/ns`;
    const enter = [
      `--mount=${namespaces}/mnt`,
      `--net=${namespaces}/net`,
      `--pid=${namespaces}/pid_for_children`,
    ];
    return spawn('nsenter', [...enter, 'sh', '-ec', script, 'sh', ...args], {
      env: { PATH: process.env.PATH },
    });
  }

  /** Like `spawn`, for a script that must succeed. Returns its output. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await outcomeOf(this.spawn(script));
    assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
    return stdout;
  }

  /**
   * Boots a new machine, which all machines know as `NAME` and `NAME.example.com`. If an earlier machine with
   * this name was destroyed, the new one replaces it, and has its address. With `link`, the machine is on
   * another bridge instead, and the other machines do not know its name.
   */
  async startMachine(name: string, link?: Link): Promise<Machine> {
    const id = `m${this.#machines.length}`;
    const place = link ?? { bridge: 'bridge', address: this.register(name) };
    const machine = new Machine(this, this.#sources, { id, name }, place);
    this.#machines.push(machine);
    await machine.create();
    return machine;
  }

  /**
   * Gives the network itself a name like a machine's, and returns its address. Programs of `spawn` can then
   * listen there, and reach the machines by their names.
   */
  async addAddress(name: string): Promise<string> {
    const address = this.register(name);
    // Without a hardware address of its own, a bridge takes another one whenever a machine comes or goes.
    await this.run(`
      ip link set lo up
      ip link set bridge address 02:00:00:00:01:00
      ip address add ${address}/24 dev bridge
      mount --bind '${this.folder}/hosts' /etc/hosts`);
    return address;
  }

  /** Adds the name to the network's file `hosts`, and returns its address. */
  register(name: string): string {
    if (!this.#names.includes(name)) this.#names.push(name);
    const addressOf = (each: string): string => `10.99.0.${this.#names.indexOf(each) + 10}`;
    const hosts = this.#names.map((each) => `${addressOf(each)} ${each}.example.com ${each}\n`);
    writeFileSync(join(this.folder, 'hosts'), `127.0.0.1 localhost\n${hosts.join('')}`);
    return addressOf(name);
  }

  /** Gives a registered name a new address, and returns it. The old address is not used again. */
  renumber(name: string): string {
    this.#names[this.#names.indexOf(name)] = `former-${name}`;
    return this.register(name);
  }

  /** Returns an empty disk, which `Machine.mount` takes. */
  createDisk(mebibytes = 2048): Disk {
    const disk = new Disk(join(this.folder, `disk-${this.#disks.length}`), mebibytes);
    this.#disks.push(disk);
    return disk;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.destroy()));
    this.#holder.stdin?.end();
    await once(this.#holder, 'exit');
    for (const disk of this.#disks) disk[Symbol.dispose]();
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** Where a machine is plugged in. */
interface Link {
  readonly bridge: string;
  readonly address: string;
  readonly gateway?: string;
}

/** What every machine starts from: the root folder of Debian, and Lockholm's package. */
interface Sources {
  readonly debian: string;
  readonly package: string;
}

/**
 * A test that names fewer `packages` waits less for the first install of Debian. The machines have the folder
 * of `tarball` as /srv/release.
 */
export async function createNetwork(
  packages: readonly string[] = TEST_PACKAGES,
  tarball: Promise<string> = builtPackage(),
): Promise<Network> {
  const [debian, built] = await Promise.all([debianRoot([...SYSTEM_PACKAGES, ...packages]), tarball]);
  const namespaces = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const holder = spawn('unshare', [...namespaces, 'sh', '-ec', NETWORK_SCRIPT], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const [first] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
  assert.equal(String(first), 'ready\n', 'The namespaces of a network could not be created.');
  return new Network(holder, { debian, package: built });
}

/** Returns the documented commands that install the package on a machine, without setting up a server. */
export const installScript = (): string =>
  blockWith('docs/deployment/migrating-from-aws.md', 'npm run package')
    .split('\n')
    .filter((line) => !/npm run package|lockholm init/.test(line))
    .join('\n')
    .replace('linux-x64', `linux-${process.arch}`)
    .replace(' release/', ' /srv/release/');

export interface RunOptions {
  /** The user who runs the script, in its home folder and with its groups. The default is root. */
  readonly user?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The script's standard input. */
  readonly input?: string | Uint8Array;
}

/** ioctl_xfs_goingdown(2), which ext4 shares: from then on, the file system answers with I/O errors. */
const SHUT_DOWN = `perl -e 'open F, $ARGV[0]; ioctl F, 0x8004587D, $flags = pack "L", 2 or die $!'`;

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #network: Network;
  readonly #sources: Sources;
  readonly #link: Link;
  /**
   * Names this machine's interface and network namespace. Unlike its name, a replacement does not inherit it.
   */
  readonly #id: string;
  readonly #folder: string;
  readonly #cgroup: string;
  /**
   * While the machine runs: the process id of its systemd in the network, and the end of `systemd-nspawn`.
   */
  #running: { readonly pid: string; readonly ended: Promise<Run> } | undefined;
  #isDestroyed = false;

  /** Use `Network.startMachine`. */
  constructor(
    network: Network,
    sources: Sources,
    names: Readonly<Record<'id' | 'name', string>>,
    link: Link,
  ) {
    this.name = names.name;
    this.address = link.address;
    this.#link = link;
    this.#network = network;
    this.#sources = sources;
    this.#id = names.id;
    this.#folder = join(network.folder, names.id);
    const [, own = ''] = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8')) ?? [];
    this.#cgroup = join('/sys/fs/cgroup', own, `${basename(network.folder)}-${names.id}`);
  }

  /** Makes the root folder and the interface, and boots. `Network.startMachine` calls this. */
  async create(): Promise<void> {
    const id = this.#id;
    const { bridge, gateway } = this.#link;
    // A replacement has the same hardware address too, so the other machines' ARP caches stay right.
    const hardware = `02:00:00:00:00:${Number(this.address.split('.')[3]).toString(16).padStart(2, '0')}`;
    await mkdir(this.#folder);
    await this.#network.run(`
      cd '${this.#folder}'
      mkdir changes work root
      ${this.#mountRoot}
      echo ${this.name} > root/etc/hostname
      : > root/etc/fstab
      tr -d - < /proc/sys/kernel/random/uuid > root/etc/machine-id
      rm -r root/etc/systemd/system/*.wants
      ip netns add ${id}
      ip link add ${id} master ${bridge} up type veth peer name eth0 netns ${id} address ${hardware}
      ip -netns ${id} address add ${this.address}/24 dev eth0
      ip -netns ${id} link set eth0 up
      ip -netns ${id} link set lo up`);
    if (gateway !== undefined) await this.#network.run(`ip -netns ${id} route add default via ${gateway}`);
    await this.boot();
  }

  /** The command that mounts the root folder, when it runs in the machine's folder. */
  get #mountRoot(): string {
    return `mount -t overlay overlay -o 'lowerdir=${this.#sources.debian},upperdir=changes,workdir=work' root`;
  }

  /** Starts a machine that is off, and waits until systemd has started all units. */
  async boot(): Promise<void> {
    const options = [
      ...['--boot', '--quiet', '--register=no', '--keep-unit', '--console=pipe', '--link-journal=no'],
      ...['--resolv-conf=off', '--timezone=off', `--machine=${this.#id}`, `--hostname=${this.name}`],
      // By default a container may not use Landlock, and the server would run without its sandbox.
      '--system-call-filter=landlock_create_ruleset landlock_add_rule landlock_restrict_self',
      `--directory=${this.#folder}/root`,
      `--network-namespace-path=/run/netns/${this.#id}`,
      `--bind-ro=${this.#network.folder}/hosts:/etc/hosts`,
      `--bind-ro=${dirname(this.#sources.package)}:/srv/release`,
    ];
    const start = 'mkdir "$1"; echo $$ > "$1/cgroup.procs"; shift; exec systemd-nspawn "$@"';
    const ended = outcomeOf(this.#network.spawn(start, this.#cgroup, ...options));
    const booted = this.#network.run(`
      for _ in $(seq 1200); do
        pid=$(head -n 1 '${this.#cgroup}/payload/init.scope/cgroup.procs' 2> /dev/null) || true
        if [ -S "/proc/$pid/root/run/systemd/private" ]; then printf %s "$pid"; exit; fi
        sleep 0.1
      done
      exit 1`);
    const pid = await Promise.race([booted, ended]);
    if (typeof pid !== 'string') assert.fail(`${this.name} did not boot:\n${pid.stdout}${pid.stderr}`);
    this.#running = { pid, ended };
    await this.attempt('systemctl is-system-running --wait');
  }

  /**
   * Runs a script in bash, which stops at the first command that fails. Returns the exit code and the output.
   */
  attempt(script: string, { user = 'root', env = {}, input }: RunOptions = {}): Promise<Run> {
    const { pid } = this.#running ?? assert.fail(`${this.name} is not running.`);
    const variables = Object.entries({ PATH, LANG: 'C.UTF-8', ...env }).map(
      ([name, value]) => `${name}=${value}`,
    );
    const command = [
      ...['nsenter', '--target', pid, '--all', '--root', '--wd'],
      ...['setpriv', `--reuid=${user}`, `--regid=${user}`, '--init-groups', '--reset-env'],
      ...['env', ...variables, 'bash', '-euo', 'pipefail', '-c', `cd 2> /dev/null || true\n${script}`],
    ];
    // In the machine's control group, the script and whatever it leaves running end with the machine.
    const enter = 'mkdir -p "$1"; echo $$ > "$1/cgroup.procs"; shift; exec "$@"';
    const child = this.#network.spawn(enter, `${this.#cgroup}/payload/test.scope`, ...command);
    child.stdin?.on('error', () => undefined).end(input);
    return outcomeOf(child);
  }

  /** Like `attempt`, for a script that must succeed. Returns its standard output. */
  async run(script: string, options?: RunOptions): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(script, options);
    if (code === 0) return stdout;
    const log = this.#running ? (await this.attempt('journalctl --lines=25 --no-pager')).stdout : '';
    return assert.fail(
      `${this.name}: exit code ${code} of\n${script}\n${stdout}${stderr}\nIts log ends:\n${log}`,
    );
  }

  /** Repeats a script until it succeeds, and returns its standard output. */
  async waitFor(script: string, options?: RunOptions): Promise<string> {
    const succeeds = async () => {
      const outcome = await this.attempt(script, options);
      return outcome.code === 0 && outcome;
    };
    // One more run gives the output of the failure, and the machine's log.
    const describe = () => this.run(script, options).catch(String);
    return (await waitFor(script, succeeds, { pauseMs: 500, describe })).stdout;
  }

  /** Runs a program of the test's host, which the machine need not have, in the machine's network. */
  probe(command: string): Promise<string> {
    return this.#network.run(`nsenter --net=/run/netns/${this.#id} ${command}`);
  }

  async install(): Promise<void> {
    await this.run(installScript());
  }

  /**
   * Copies files or folders to the same paths on another machine, with their modes. Paths may be relative to
   * `~`.
   */
  async copyTo(other: Machine, ...paths: readonly string[]): Promise<void> {
    const archive = await this.run(`tar -cP ${paths.join(' ')} | base64`);
    await other.run('base64 --decode | tar -xP', { input: archive });
  }

  /** Plugs a disk in, and mounts it at `path`, now and at each boot. */
  async mount(disk: Disk, path: string): Promise<void> {
    const { major, minor } = disk.plugIn();
    // In a container, systemd ignores the lines of fstab that name a file in /dev.
    const device = `/disks/${minor}`;
    await this.run(`
      mkdir -p /disks ${path}
      mknod ${device} b ${major} ${minor}
      echo '${device} ${path} ext4 nofail' >> /etc/fstab
      systemctl daemon-reload
      mount ${path}`);
  }

  /**
   * Makes the disk at `path` fail, as if its cable were pulled. It stays mounted, and loses what was not
   * synced.
   */
  async failDisk(path: string): Promise<void> {
    await this.run(`${SHUT_DOWN} ${path}`);
  }

  /** Unmounts the disk at `path`, even if it is in use, and does not mount it at the next boot. */
  async unmount(path: string): Promise<void> {
    await this.run(`umount --lazy ${path}; sed -i '\\| ${path} |d' /etc/fstab; systemctl daemon-reload`);
  }

  /** Drops all packets from and to this machine. Neither side is notified. */
  async disconnect(): Promise<void> {
    await this.#network.run(`ip link set ${this.#id} nomaster`);
  }

  async reconnect(): Promise<void> {
    await this.#network.run(`ip link set ${this.#id} master ${this.#link.bridge}`);
  }

  /** Stops all units in order, and switches the machine off. */
  async shutDown(): Promise<void> {
    await this.attempt('systemctl poweroff');
    await this.#running?.ended;
    await this.kill();
  }

  async reboot(): Promise<void> {
    await this.shutDown();
    await this.boot();
  }

  /** Copies the root folder of a machine that is off, like a snapshot of a virtual machine's disk. */
  async takeSnapshot(): Promise<void> {
    assert.equal(this.#running, undefined, `${this.name} is running.`);
    await this.#network.run(`cd '${this.#folder}'; cp -aT changes snapshot`);
  }

  /** Kills the machine, and boots it from its snapshot, which this uses up. */
  async revert(): Promise<void> {
    await this.kill();
    await this.#network.run(`
      cd '${this.#folder}'
      umount root
      rm -r changes
      mv snapshot changes
      ${this.#mountRoot}`);
    await this.boot();
  }

  /**
   * Kills every process at once. The files stay, even those that were not synced, and `boot` starts it again.
   */
  async kill(): Promise<void> {
    this.#running = undefined;
    await this.#network.run(`
      [ -d '${this.#cgroup}' ] || exit 0
      echo 1 > '${this.#cgroup}/cgroup.kill'
      until grep -q 'populated 0' '${this.#cgroup}/cgroup.events'; do sleep 0.02; done
      find '${this.#cgroup}' -depth -type d -delete`);
  }

  /**
   * Ends the machine without a word to its peers, and deletes its files. Only the disks that it had mounted
   * remain.
   */
  async destroy(): Promise<void> {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    await this.#network.run(`ip link delete ${this.#id}`);
    await this.kill();
    await this.#network.run(`ip netns delete ${this.#id}; umount --lazy '${this.#folder}/root'`);
    await rm(this.#folder, { recursive: true, force: true });
  }
}
