/**
 * The sandbox of the processes that hold keys (engines and HSMs), built on Node's permission model
 * ("Permissions" in its documentation). Such a process may only read its own source code and open the
 * kernel's random device, and only while it loads.
 *
 * `--no-experimental-sqlite` is necessary because `node:sqlite` opens any path under `--permission`. Never
 * allow workers: a worker can drop the restrictions.
 */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { findPackageJSON } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { RANDOM_DEVICE } from '../crypto/random.ts';
import { programFile, programFolder } from '../program-file.ts';
import { type SignerPlan, type Stdio, spawnLauncher } from './confinement.ts';
import { hardened } from './hardening.ts';

/** In a build, each sandboxed program is one file that contains its libraries. */
const isBundled = !programFile('main').endsWith('.ts');

/** Starts a program in the sandbox without this process's environment. `flags` come from `sandboxFlags`. */
export function startSandboxed(
  flags: readonly string[],
  program: readonly string[],
  stdio: StdioOptions,
): ChildProcess {
  const cache = compileCache();
  return spawn(process.execPath, hardened([...flags, ...cache.flags, ...program]), {
    cwd: '/',
    env: cache.environment,
    stdio,
  });
}

/** The second flag hides Node's warning that `node:ffi` can defeat the permission model. */
const FFI_FLAGS = ['--allow-ffi', '--disable-warning=PERM0003'];
const READ_FLAG = '--allow-fs-read=';
/** The signals with which a parent or an operator ends a process. They show no fault of that process. */
const STOP_SIGNALS: readonly string[] = ['SIGKILL', 'SIGTERM', 'SIGINT', 'SIGHUP'];
/** EX_CONFIG in sysexits.h. A program exits with this code if it refuses its secret. */
const CONFIGURATION_EXIT = 78;
/** Set once a signer has crashed. */
let hasSignerFailed = false;
/** Set once a signer that was started with the launcher or with `ffi` has sent its first message. */
let hasSignerStarted = false;

/**
 * Like `startSandboxed`, for a program that calls OpenSSL through `node:ffi` to sign digests. `stdio` MUST
 * have an IPC channel, on which the program sends a message once it has dropped the permission `ffi`.
 *
 * A forged pointer would let hostile code leave Node's permission model. On Linux, the program therefore gets
 * that permission only inside a Landlock sandbox, which lets it read the same paths as `flags`. It can write
 * nothing, not even the compile cache, from which unconfined processes load code.
 *
 * A signer can crash before its first message, for example if a system call filter kills the launcher, or if
 * a call through `node:ffi` is faulty. Later signers then start without the launcher and without `ffi`.
 * They do so only if no signer has ever started. Otherwise a compromised API process could crash a launcher,
 * and then time the signatures of the JavaScript fallback.
 */
export function startSigner(
  flags: readonly string[],
  program: readonly string[],
  stdio: Stdio,
): ChildProcess {
  if (hasSignerFailed && !hasSignerStarted) return startSandboxed(flags, program, stdio);
  const child =
    process.platform === 'linux'
      ? launchSigner(flags, program, stdio)
      : startSandboxed([...FFI_FLAGS, ...flags], program, stdio);
  child.once('message', () => {
    hasSignerStarted = true;
  });
  return child.once('exit', (code, signal) => {
    if (signal === null ? code !== 0 && code !== CONFIGURATION_EXIT : !STOP_SIGNALS.includes(signal))
      hasSignerFailed = true;
  });
}

function launchSigner(flags: readonly string[], program: readonly string[], stdio: Stdio): ChildProcess {
  const cache = compileCache();
  const allFlags = [...flags, ...cache.flags];
  const plan: SignerPlan = {
    places: allFlags.flatMap((flag) =>
      flag.startsWith(READ_FLAG) ? { path: flag.slice(READ_FLAG.length), access: 'read' } : [],
    ),
    descriptors: stdio.flatMap((each, fd) => (fd > 2 && each !== 'ignore' ? fd : [])),
    channel: stdio.indexOf('ipc'),
    flagsIfConfined: FFI_FLAGS,
  };
  const args = [programFile('base/processes/launcher'), ...allFlags, ...program];
  return spawnLauncher(plan, args, { env: cache.environment, stdio, cwd: '/' });
}

/**
 * Grants access to Node's compile cache when running from source, to avoid stripping types at every start.
 * Anyone who can write the cache that `npm run` configures can already write the source. An installed program
 * is JavaScript, and never gets a cache.
 */
function compileCache(): { readonly flags: readonly string[]; readonly environment: NodeJS.ProcessEnv } {
  const { NODE_COMPILE_CACHE } = process.env;
  if (!NODE_COMPILE_CACHE || isBundled) return { flags: [], environment: {} };
  const path = resolve(NODE_COMPILE_CACHE);
  return {
    flags: [`--allow-fs-read=${path}`, `--allow-fs-write=${path}`],
    environment: { NODE_COMPILE_CACHE: path },
  };
}

/** Returns Node's flags for a program with source in these folders of `src/`, and with these packages. */
function sandboxFlags(folders: readonly string[], packages: readonly string[] = []): readonly string[] {
  const readable = [
    RANDOM_DEVICE,
    ...folders.map((folder) => join(programFolder, folder)),
    ...(isBundled
      ? [join(programFolder, '..', 'package.json')]
      : [...workspaceFiles(), ...packageFolders(packages)]),
  ];
  return ['--permission', '--no-experimental-sqlite', ...readable.map((path) => `--allow-fs-read=${path}`)];
}

/** The manifest of `keys`, and the link through which Node resolves that package's imports of `base`. */
const workspaceFiles = (): readonly string[] => [
  join(programFolder, 'keys', 'package.json'),
  join(programFolder, '..', 'node_modules', '@lockholm', 'base'),
];

/** The packages with algorithms that `node:crypto` lacks. */
const ENGINE_PACKAGES = ['@noble/curves', '@noble/post-quantum'];

/** Returns Node's flags that let an engine read only its own source and its cryptographic libraries. */
export const engineFlags = (): readonly string[] => [
  // Zero new buffers, because freed memory may have held keys. If a hostile request leaves part of a reply
  // unwritten, that part must not reveal them.
  '--zero-fill-buffers',
  ...sandboxFlags(['base', 'keys/algorithms', 'keys/engine', 'keys/seal/file'], ENGINE_PACKAGES),
];

/** Returns Node's flags that let an HSM read only its own source and its libraries for curves and ASN.1. */
export const hsmFlags = (): readonly string[] =>
  sandboxFlags(
    ['base', 'keys/algorithms', 'keys/pkcs11/constants.ts', 'keys/engine', 'keys/hsm'],
    ['@noble/curves', '@peculiar/asn1-csr', '@peculiar/asn1-schema', '@peculiar/asn1-x509'],
  );

/** The folders of the packages and of everything that they depend on. */
function packageFolders(names: readonly string[]): readonly string[] {
  const found = new Set<string>();
  const add = (name: string, from: string): void => {
    const manifest = findPackageJSON(name, pathToFileURL(from));
    if (manifest === undefined) throw new Error(`the package ${name} is not installed`);
    const folder = dirname(manifest);
    if (found.has(folder)) return;
    found.add(folder);
    const { dependencies, peerDependencies } = JSON.parse(readFileSync(manifest, 'utf8'));
    for (const dependency of Object.keys({ ...dependencies, ...peerDependencies })) add(dependency, manifest);
  };
  for (const name of names) add(name, import.meta.filename);
  return [...found];
}
