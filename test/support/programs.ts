/** How a system test asks for the programs that it needs beside Node. */
import { spawnSync } from 'node:child_process';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { getTestContext, test } from 'node:test';

const cache = join(import.meta.dirname, '..', '.cache');
const installed = join(cache, 'bin');

interface Source {
  /** The command that installs the program. `.ci/run` must install it too. */
  readonly command: string;
  /** Its package in conda-forge, which needs no root to install. */
  readonly conda?: string;
  /** Its name in that package, if tests call it by another name. */
  readonly binary?: string;
  /** Its Debian package, which is unpacked into the cache, because installing it would start a service. */
  readonly debian?: string;
  /** Its Go package and version, which `go install` builds. */
  readonly go?: string;
  /** Its Maven artifact, which is copied to `file`. */
  readonly maven?: string;
  /**
   * Its Python requirements. They are installed in a virtual environment of their own, named after the
   * program.
   */
  readonly requirements?: string;
  /** The file that shows that it is installed, if the PATH does not. */
  readonly file?: string;
  /** Whether a program on the PATH is recent enough. */
  readonly accepts?: (file: string) => boolean;
}

/** Returns the folder of PostgreSQL's programs: the one on the PATH, or else Debian's newest. */
export function postgresFolder(): string {
  const folders = [
    ...(process.env.PATH ?? '').split(delimiter),
    ...globSync('/usr/lib/postgresql/*/bin').sort().reverse(),
  ];
  const initdb = folders.map((folder) => join(folder, 'initdb')).find((file) => existsSync(file));
  return initdb === undefined ? installed : dirname(realpathSync(initdb));
}

/** The distribution of Keycloak, which a test unpacks, because Keycloak writes to its own folder. */
export const keycloakArchive = join(cache, 'keycloak-quarkus-dist-26.7.3.tar.gz');

const sources = {
  age: { command: 'apt-get install age' },
  'aws-encryption-cli': {
    command: 'apt-get install python3 python3-venv, then npm run bench',
    requirements: 'bench/peers/encryption-cli.txt',
  },
  /** Version 2 of the AWS CLI. `python-clients` has version 1. */
  'aws-v2': {
    command: 'install micromamba, then npm run test:system',
    conda: 'awscli=2.36.47',
    binary: 'aws',
  },
  bash: { command: 'apt-get install bash', conda: 'bash' },
  bindfs: { command: 'apt-get install bindfs' },
  bun: { command: 'install micromamba, then npm run test:system', conda: 'bun=1.3.11' },
  cc: { command: 'apt-get install gcc libc6-dev' },
  'dbus-daemon': { command: 'apt-get install dbus-daemon' },
  certbot: {
    command: 'apt-get install certbot python3-certbot-dns-rfc2136',
    file: '/usr/share/doc/python3-certbot-dns-rfc2136',
  },
  certutil: { command: 'apt-get install libnss3-tools' },
  chromium: { command: 'apt-get install chromium' },
  'cni-plugins': { command: 'apt-get install containernetworking-plugins', file: '/usr/lib/cni/bridge' },
  containerd: { command: 'use Debian, then npm run test:platforms', debian: 'containerd' },
  coredns: { command: 'install micromamba, then npm run test:platforms', conda: 'coredns' },
  curl: { command: 'apt-get install curl', conda: 'curl' },
  'dpkg-deb': { command: 'apt-get install dpkg' },
  'docker-compose': {
    command: 'install micromamba, then npm run test:platforms',
    conda: 'docker-compose=5.5',
    accepts: (file) => `${spawnSync(file, ['config', '--help']).stdout}`.includes('--format'),
  },
  dockerd: { command: 'use Debian, then npm run test:platforms', debian: 'docker.io' },
  e2fsck: { command: 'apt-get install e2fsprogs' },
  etcd: { command: 'install micromamba, then npm run test:platforms', conda: 'etcd' },
  fio: { command: 'apt-get install fio' },
  git: { command: 'apt-get install git', conda: 'git' },
  gpg: { command: 'apt-get install gpg gpg-agent' },
  gpgv: { command: 'apt-get install gpgv' },
  haproxy: { command: 'apt-get install haproxy', file: '/usr/sbin/haproxy' },
  helm: { command: 'install micromamba, then npm run test:system', conda: 'kubernetes-helm=4.2' },
  /** Since 1.21, Go fetches the later release that a module asks for. Debian 12 has 1.19. */
  go: {
    command: 'install micromamba, then npm run test:system',
    conda: 'go-nocgo>=1.24',
    accepts: (file) => Number(/go1\.(\d+)/.exec(`${spawnSync(file, ['version']).stdout}`)?.[1]) >= 21,
  },
  ip: { command: 'apt-get install iproute2' },
  iptables: { command: 'apt-get install iptables iproute2' },
  java: { command: 'apt-get install default-jre-headless' },
  jq: { command: 'apt-get install jq', conda: 'jq' },
  keycloak: {
    command: 'apt-get install maven, then npm run test:platforms',
    maven: 'org.keycloak:keycloak-quarkus-dist:26.7.3:tar.gz',
    file: keycloakArchive,
  },
  knotd: { command: 'apt-get install knot', file: '/usr/sbin/knotd' },
  'kube-apiserver': {
    command: 'install micromamba, then npm run test:platforms',
    conda: 'kubernetes-server=1.34',
  },
  kubectl: { command: 'install micromamba, then npm run test:platforms', conda: 'kubernetes-client=1.34' },
  litewitness: {
    command: 'install Go, then npm run test:system',
    go: 'filippo.io/torchwood/cmd/litewitness@v0.6.1',
  },
  losetup: { command: 'apt-get install mount' },
  'mkfs.ext4': { command: 'apt-get install e2fsprogs' },
  minio: { command: 'install micromamba, then npm run test:platforms', conda: 'minio-server=2025.01.20' },
  mmdebstrap: { command: 'apt-get install mmdebstrap' },
  micromamba: { command: 'install micromamba' },
  moto: {
    command: 'apt-get install python3 python3-venv, then npm run test:system',
    requirements: 'test/custody-aws/requirements.txt',
  },
  nbdcopy: { command: 'apt-get install libnbd-bin' },
  nft: { command: 'apt-get install nftables' },
  nginx: { command: 'apt-get install nginx-light', file: '/usr/sbin/nginx' },
  nsenter: { command: 'apt-get install util-linux' },
  openssl: { command: 'apt-get install openssl', conda: 'openssl' },
  patroni: { command: 'apt-get install patroni etcd-server python3-etcd', file: '/usr/bin/patroni' },
  pebble: { command: 'apt-get install pebble' },
  pgbouncer: { command: 'apt-get install pgbouncer', file: '/usr/sbin/pgbouncer' },
  /**
   * Debian 12's 0.24 lacks mechanisms. It prints no version, so a command that came with 0.25 tells them
   * apart.
   */
  'p11-kit': {
    command: 'install micromamba, then npm run test:system',
    conda: 'p11-kit=0.26.5',
    accepts: (file) => `${spawnSync(file, ['--help']).stdout}`.includes('import-object'),
  },
  'pkcs11-engine': {
    command: 'apt-get install libengine-pkcs11-openssl p11-kit-modules',
    file: '/usr/share/doc/libengine-pkcs11-openssl',
  },
  'pkcs11-tool': { command: 'apt-get install opensc' },
  podman: { command: 'apt-get install podman buildah runc' },
  postgres: { command: 'apt-get install postgresql', file: join(postgresFolder(), 'postgres') },
  perl: { command: 'apt-get install perl-base' },
  ping: { command: 'apt-get install iputils-ping' },
  prlimit: { command: 'apt-get install util-linux' },
  prometheus: { command: 'apt-get install prometheus' },
  promtool: { command: 'apt-get install prometheus' },
  /**
   * Python with test/requirements.txt, which includes the `aws` command. tools/test/clients.ts installs them.
   */
  'python-clients': {
    command: 'apt-get install python3 python3-venv, then npm run test:system',
    file: join(cache, 'venv', '.installed-requirements'),
  },
  'qemu-img': { command: 'apt-get install qemu-utils' },
  rclone: { command: 'apt-get install rclone', conda: 'rclone=1.73.3' },
  restic: { command: 'apt-get install restic', conda: 'restic=0.18.1' },
  rsync: { command: 'apt-get install rsync', conda: 'rsync' },
  rsyslogd: { command: 'apt-get install rsyslog', file: '/usr/sbin/rsyslogd' },
  script: { command: 'apt-get install bsdutils' },
  sha256sum: { command: 'apt-get install coreutils', conda: 'coreutils' },
  'softhsm2-util': { command: 'apt-get install softhsm2' },
  sops: { command: 'install micromamba, then npm run test:system', conda: 'go-sops=3.13' },
  'ssh-add': { command: 'apt-get install openssh-client', conda: 'openssh' },
  'ssh-agent': { command: 'apt-get install openssh-client', conda: 'openssh' },
  'ssh-keygen': { command: 'apt-get install openssh-client', conda: 'openssh' },
  sshd: { command: 'install micromamba, then npm run test:system', conda: 'openssh' },
  'systemd-nspawn': { command: 'apt-get install systemd-container' },
  'systemd-socket-activate': { command: 'apt-get install systemd' },
  swtpm: { command: 'apt-get install swtpm' },
  tar: { command: 'apt-get install tar', conda: 'tar' },
  terraform: { command: 'install micromamba, then npm run test:system', conda: 'terraform=1.15.5' },
  'terraform-provider-aws': {
    command: 'install micromamba, then npm run test:system',
    conda: 'terraform-provider-aws=6.46.0',
  },
  testcontainers: {
    command: 'apt-get install python3 python3-venv, then npm run test:platforms',
    requirements: 'test/system/platforms/containers/requirements.txt',
  },
  'tpm2-abrmd': { command: 'apt-get install tpm2-abrmd libtss2-tcti-tabrmd0' },
  tpm2_ptool: { command: 'apt-get install libtpm2-pkcs11-tools libtpm2-pkcs11-1' },
  tinyproxy: { command: 'apt-get install tinyproxy-bin' },
  tpm2_hmac: { command: 'apt-get install tpm2-tools libtss2-tcti-swtpm0' },
  unshare: { command: 'apt-get install util-linux' },
  vault: { command: 'install micromamba, then npm run test:platforms', conda: 'vault=2.0.1' },
  weed: { command: 'install micromamba, then npm run test:system', conda: 'seaweedfs=4.18' },
  wirefilter: { command: 'apt-get install vde-switch vde-wirefilter' },
  witnessctl: {
    command: 'install Go, then npm run test:system',
    go: 'filippo.io/torchwood/cmd/witnessctl@v0.6.1',
  },
} satisfies Record<string, Source>;

type Program = keyof typeof sources;

/**
 * Looks for the programs on the PATH, and installs the others with `micromamba` if it can. Returns a test's
 * `skip` option: false, or how to install what is still missing. If TEST_REQUIRE_PROGRAMS is set, it throws
 * that instead.
 */
export function skipWithout(...programs: readonly Program[]): string | false {
  if (!searchPath().includes(installed)) process.env.PATH = [...searchPath(), installed].join(delimiter);
  const reason = programs
    .filter((name) => !provide(name, sources[name]))
    .map((name) => `needs ${name}: ${sources[name].command}`)
    .join('; ');
  if (reason !== '' && process.env.TEST_REQUIRE_PROGRAMS) throw new Error(`This test ${reason}`);
  return reason !== '' && reason;
}

/**
 * Like `skipWithout`, for a test that creates machines or containers. Root in a container often cannot, and
 * installing a program would not help, so TEST_REQUIRE_PROGRAMS does not make this a failure.
 */
function skipWithoutNamespaces(): string | false {
  if (process.getuid?.() !== 0) return 'needs root: sudo --preserve-env=PATH npm run test:platforms';
  const namespaces = ['--cgroup', '--mount', '--net', '--pid', '--fork'];
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-probe-'));
  const probes = {
    'the right to create namespaces': 'true',
    'network bridges': 'ip link add probe type bridge',
    'writable cgroups': 'mkdir cgroups; mount -t cgroup2 cgroup2 cgroups; [ -w cgroups/cgroup.procs ]',
    'loop devices': 'losetup --find',
    'a temporary folder that can hold an overlay file system':
      'mkdir lower upper work root; mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay root',
  };
  const [missing] =
    Object.entries(probes).find(
      ([, script]) =>
        spawnSync('unshare', [...namespaces, 'sh', '-ec', script], { cwd: folder }).status !== 0,
    ) ?? [];
  rmSync(folder, { recursive: true });
  return missing !== undefined && `needs ${missing}, which root lacks here`;
}

/** Like `requirePrograms`, for a file that also needs namespaces. */
export async function requireNamespaces(...programs: readonly Program[]): Promise<void> {
  await requirePrograms('bash', 'ip', 'losetup', 'unshare');
  await skipFile(skipWithoutNamespaces());
  await requirePrograms(...programs);
}

/**
 * Like `skipWithout`, for a whole file. Await it after the imports: if a program is missing, the file ends
 * there.
 */
export async function requirePrograms(...programs: readonly Program[]): Promise<void> {
  await skipFile(skipWithout(...programs));
}

/** If `skip` is a reason, reports the file as skipped and never resolves. */
export async function skipFile(skip: string | false): Promise<void> {
  if (!skip) return;
  if (getTestContext() !== undefined)
    throw new Error(`Only a file with the marker "// Own process:" can be skipped as a whole. It ${skip}`);
  await test(process.argv[1], { skip });
  // The process ends once the skip is reported. Node would count the pending `await` as a failure.
  await new Promise(() => process.once('exit', () => process.exit(0)));
}

const searchPath = (): readonly string[] => (process.env.PATH ?? '').split(delimiter);
/** Returns the file that the PATH has for a program. */
export const findOnPath = (name: string, accepts: Source['accepts'] = () => true): string | undefined =>
  searchPath()
    .map((folder) => join(folder, name))
    .find((file) => existsSync(file) && accepts(file));
/** Like `findOnPath`, but skips versions that are too old. */
export const findProgram = (name: Program): string | undefined =>
  findOnPath(name, (sources[name] as Source).accepts);
const isOnPath = (name: string, accepts?: Source['accepts']): boolean =>
  findOnPath(name, accepts) !== undefined;

const INSTALL_WAIT_MS = 900_000;

/** Waits until no other test file is installing the program. The lock also ends if this process dies. */
function lockInstall(name: string): Disposable {
  mkdirSync(cache, { recursive: true });
  const lock = new DatabaseSync(join(cache, `${name}.lock`), { timeout: INSTALL_WAIT_MS });
  lock.exec('BEGIN EXCLUSIVE');
  return lock;
}

function provide(
  name: string,
  { conda, binary = name, debian, go, maven, file, requirements, accepts }: Source,
): boolean {
  using _lock = lockInstall(name);
  if (requirements !== undefined) return installFromPip(name, requirements);
  if (maven !== undefined && file !== undefined && !existsSync(file)) copyFromMaven(maven, file);
  if (file !== undefined) return existsSync(file);
  if (!isOnPath(name, accepts) && conda !== undefined && isOnPath('micromamba'))
    installFromConda(name, conda, binary);
  if (debian !== undefined && !isOnPath(name) && isOnPath('apt-get')) unpackFromDebian(name, debian);
  if (go !== undefined && !isOnPath(name) && provide('go', sources.go)) installFromGo(name, go);
  return isOnPath(name, accepts);
}

/** Publishes the program by a rename, so that an interrupted install is never used. */
function installFromConda(name: string, conda: string, binary: string): void {
  mkdirSync(installed, { recursive: true });
  const folder = mkdtempSync(join(cache, `${name}-`));
  const prefix = join(folder, 'prefix');
  const args = [
    'create',
    '--yes',
    '--quiet',
    '--prefix',
    prefix,
    '--override-channels',
    '-c',
    'conda-forge',
    conda,
  ];
  if (spawnSync('micromamba', args, { stdio: ['ignore', 'ignore', 'inherit'] }).status !== 0) {
    rmSync(folder, { recursive: true });
    return;
  }
  // Terraform's providers have their version in their name.
  const [versioned] = globSync(`**/${name}_v*`, { cwd: prefix });
  symlinkSync(join(prefix, versioned ?? join('bin', binary)), join(folder, name));
  renameSync(join(folder, name), join(installed, name));
}

/** Publishes only the named program. `putFirstOnPath` adds the others of its package. */
function unpackFromDebian(name: string, debian: string): void {
  mkdirSync(installed, { recursive: true });
  const folder = mkdtempSync(join(cache, `${name}-`));
  const apt = 'apt-get -qq -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Sandbox::User=root';
  const script = `mkdir -p lists/partial bin; ${apt} update; ${apt} download ${debian}; dpkg-deb -x *.deb .
    mv usr/*bin/* bin; rm -r lists usr *.deb; ln -s "$PWD/bin/${name}" .`;
  if (spawnSync('sh', ['-ec', script], { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] }).status === 0)
    renameSync(join(folder, name), join(installed, name));
  else rmSync(folder, { recursive: true });
}

/**
 * Puts a program's folder first on the PATH, for the programs that come with it and must have the same
 * version.
 */
export function putFirstOnPath(name: Program): void {
  process.env.PATH = [dirname(realpathSync(findProgram(name) ?? name)), ...searchPath()].join(delimiter);
}

/** Returns the path of a program in the virtual environment of a Python package. */
export const inVenv = (name: Program, program: string): string => join(cache, name, 'bin', program);

function installFromPip(name: string, requirements: string): boolean {
  const args = ['tools/test/python-venv.ts', join(cache, name), requirements];
  const cwd = join(import.meta.dirname, '..', '..');
  return spawnSync(process.execPath, args, { cwd, stdio: ['ignore', 'ignore', 'inherit'] }).status === 0;
}

function copyFromMaven(artifact: string, file: string): void {
  mkdirSync(cache, { recursive: true });
  const folder = mkdtempSync(join(cache, 'maven-'));
  const args = [
    '--quiet',
    '--batch-mode',
    'dependency:copy',
    `-Dartifact=${artifact}`,
    '-DoutputDirectory=.',
  ];
  if (spawnSync('mvn', args, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] }).status === 0)
    renameSync(join(folder, basename(file)), file);
  rmSync(folder, { recursive: true });
}

function installFromGo(name: string, source: string): void {
  mkdirSync(installed, { recursive: true });
  const folder = mkdtempSync(join(cache, `${name}-`));
  const env = { ...process.env, GOBIN: folder };
  const { status } = spawnSync(findProgram('go') ?? 'go', ['install', source], {
    env,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  if (status === 0) renameSync(join(folder, name), join(installed, name));
  rmSync(folder, { recursive: true });
}
