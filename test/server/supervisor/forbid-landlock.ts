/**
 * Preloaded into the supervisor, it forbids Landlock to all its children, as a container's or a unit's filter
 * of system calls does: seccomp(2). LANDLOCK_CALLS is `fail` or `kill`.
 */
import assert from 'node:assert/strict';
import { loadFfi } from '../../../src/base/ffi.ts';

const [LOAD, JUMP_IF_EQUAL, RETURN] = [0x20, 0x15, 0x06];
const [FAIL_WITH_ENOSYS, KILL_PROCESS, ALLOW] = [0x50026, 0x80000000, 0x7fff0000];
const [PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER] = [22, 38, 2n];
const CREATE_RULESET = 444;
const ELSE_SKIP_ONE = 1 << 24;

const instructions = [
  [LOAD, 0],
  [JUMP_IF_EQUAL | ELSE_SKIP_ONE, CREATE_RULESET],
  [RETURN, process.env.LANDLOCK_CALLS === 'kill' ? KILL_PROCESS : FAIL_WITH_ENOSYS],
  [RETURN, ALLOW],
];
const { dlopen, getRawPointer } = loadFfi();
const filter = new Uint32Array(new ArrayBuffer(8 * instructions.length));
filter.set(instructions.flat());
const program = new BigUint64Array(new ArrayBuffer(16));
program.set([BigInt(instructions.length), getRawPointer(filter)]);
const { functions } = dlopen(null, {
  prctl: { arguments: ['i32', 'i64', 'i64', 'i64', 'i64'], return: 'i32' },
});
assert.equal(functions.prctl(PR_SET_NO_NEW_PRIVS, 1n, 0n, 0n, 0n), 0);
assert.equal(functions.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, getRawPointer(program), 0n, 0n), 0);
