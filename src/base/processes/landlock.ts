/**
 * Wrappers for the system calls of Landlock, with which a Linux process permanently restricts its own access
 * to files (landlock(7)).
 *
 * A ruleset names the rights that it handles, and denies them except below the files and folders of its
 * rules. A rule belongs to an inode, not to a path. A restricted process also cannot trace a process outside
 * its ruleset, or read that process's memory, descriptors or environment through /proc.
 */
import { closeSync } from 'node:fs';
import { loadFfi } from '../ffi.ts';
import type { Access } from './confinement.ts';

/** The system call numbers, which are the same on x86-64 and arm64. */
const CREATE_RULESET = 444n;
const ADD_RULE = 445n;
const RESTRICT_SELF = 446n;
const CREATE_RULESET_VERSION = 1n;
const RULE_PATH_BENEATH = 1n;
const PR_SET_NO_NEW_PRIVS = 38;
const F_SETFD = 2;

/** LANDLOCK_ACCESS_FS_* in linux/landlock.h. The bits in between create devices, pipes and symbolic links. */
const EXECUTE = 1n << 0n;
const WRITE_FILE = 1n << 1n;
const READ_FILE = 1n << 2n;
const READ_DIR = 1n << 3n;
const REMOVE_DIR = 1n << 4n;
const REMOVE_FILE = 1n << 5n;
const MAKE_DIR = 1n << 7n;
const MAKE_REG = 1n << 8n;
const MAKE_SOCK = 1n << 9n;
const REFER = 1n << 13n;
const TRUNCATE = 1n << 14n;
const IOCTL_DEV = 1n << 15n;
const RESOLVE_UNIX = 1n << 16n;
/** The access rights that the kernel allows in a rule for a single file. */
const FILE_RIGHTS = EXECUTE | WRITE_FILE | READ_FILE | TRUNCATE | IOCTL_DEV | RESOLVE_UNIX;
/** LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET and LANDLOCK_SCOPE_SIGNAL, which exist from ABI 6. */
const SCOPES = 3n;

const CHANGE_FOLDER = REMOVE_DIR | REMOVE_FILE | MAKE_DIR | MAKE_REG | MAKE_SOCK | REFER;

/**
 * The Landlock rights for each kind of access. None allows creating symbolic links, with which a confined
 * process could redirect an unconfined one.
 */
const rightsOf: Readonly<Record<Access, bigint>> = {
  list: READ_DIR,
  file: READ_FILE,
  read: READ_FILE | READ_DIR,
  run: READ_FILE | READ_DIR | EXECUTE,
  connect: READ_DIR | RESOLVE_UNIX,
  write: READ_FILE | READ_DIR | WRITE_FILE | TRUNCATE | CHANGE_FOLDER | RESOLVE_UNIX,
};

/** Returns all rights up to the newest one that this ABI has. */
function handledRights(abi: number): bigint {
  const newest = abi >= 9 ? RESOLVE_UNIX : abi >= 5 ? IOCTL_DEV : abi >= 3 ? TRUNCATE : REFER;
  return (newest << 1n) - 1n;
}

const loadLibc = () =>
  loadFfi().dlopen(null, {
    syscall: { arguments: ['i64', 'i64', 'i64', 'i64', 'i64'], return: 'i64' },
    prctl: { arguments: ['i32', 'i64', 'i64', 'i64', 'i64'], return: 'i32' },
    fcntl: { arguments: ['i32', 'i32', 'i64'], return: 'i32' },
  });
let loaded: ReturnType<typeof loadLibc> | undefined;
function libc() {
  loaded ??= loadLibc();
  return loaded.functions;
}

/**
 * Returns the kernel's version of Landlock, or 0 if it has none that can be used, or a container hides it.
 * ABI 1 counts as none, because it refuses every rename into another folder.
 */
export function landlockAbi(): number {
  if (process.platform !== 'linux' || loadFfi() === undefined) return 0;
  const abi = Number(libc().syscall(CREATE_RULESET, 0n, 0n, CREATE_RULESET_VERSION, 0n));
  return abi >= 2 ? abi : 0;
}

export interface Rule {
  /** An open file or folder. */
  readonly fd: number;
  readonly isFolder: boolean;
  readonly access: Access;
}

/** The kernel reads these structures through raw pointers, so they must never be collected or moved. */
const rulesetAttributes = new BigUint64Array(new ArrayBuffer(24));
const ruleAttributes = new BigUint64Array(new ArrayBuffer(16));

/**
 * Restricts the calling thread, and every program that it executes, to the rules. Throws if that fails. A
 * rule that the kernel refuses, such as one for a pipe, grants nothing.
 */
export function restrictThread(rules: readonly Rule[], abi: number): void {
  const { syscall, prctl } = libc();
  const { getRawPointer } = loadFfi();
  const handled = handledRights(abi);
  // An older kernel accepts a longer structure if the fields that it does not support are zero.
  rulesetAttributes.set([handled, 0n, abi >= 6 ? SCOPES : 0n]);
  const size = BigInt(rulesetAttributes.byteLength);
  const ruleset = syscall(CREATE_RULESET, getRawPointer(rulesetAttributes), size, 0n, 0n);
  if (ruleset < 0n) throw failed('landlock_create_ruleset');
  for (const { fd, isFolder, access } of rules) {
    ruleAttributes.set([rightsOf[access] & handled & (isFolder ? handled : FILE_RIGHTS), BigInt(fd)]);
    syscall(ADD_RULE, ruleset, RULE_PATH_BENEATH, getRawPointer(ruleAttributes), 0n);
  }
  if (prctl(PR_SET_NO_NEW_PRIVS, 1n, 0n, 0n, 0n) !== 0) throw failed('prctl');
  if (syscall(RESTRICT_SELF, ruleset, 0n, 0n, 0n) !== 0n) throw failed('landlock_restrict_self');
  closeSync(Number(ruleset));
}

const failed = (call: string): Error =>
  new Error(`The sandbox cannot be entered, because ${call} failed. To run without it, set sandbox to off.`);

/** Clears close-on-exec, which Node sets on the descriptors that it inherits. */
export function keepAcrossExec(fd: number): void {
  if (libc().fcntl(fd, F_SETFD, 0n) !== 0) throw failed('fcntl');
}
