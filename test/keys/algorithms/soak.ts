/**
 * Checks that signing digests with OpenSSL leaks no memory. Usage: npm run soak -- digests [ROUNDS]
 *
 * Each round makes a signature, verifies a valid, a wrong and a malformed one, and asks for a signature that
 * OpenSSL fails to make. A key lasts ten rounds. Nine keys in ten are P-256 or Ed25519, which are fast.
 *
 * The check fails if the memory that is allocated with malloc(3) grows by more than LIMIT_MIB after the
 * warm-up. Resident memory is too coarse a measure, because V8 adds pages of its own. It needs glibc on x64.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { loadFfi } from '../../../src/base/ffi.ts';
import { bindOpenSsl } from '../../../src/keys/algorithms/openssl.ts';
import { digestKinds, ecdsaKinds, ed25519phKind, unsignable } from '../../support/digests.ts';

const rounds = Number(process.argv[2] ?? 100_000);
/** The number of rounds between two collections of garbage. Memory is measured only after a collection. */
const COLLECTION_ROUNDS = 200;
assert.ok(
  rounds > 0 && rounds % COLLECTION_ROUNDS === 0,
  `ROUNDS must be a multiple of ${COLLECTION_ROUNDS}.`,
);
const WARM_UP_ROUNDS = 10_000;
const REPORT_ROUNDS = 10_000;
/** With 100,000 rounds, a leak of one small allocation in each round exceeds this limit. */
const LIMIT_MIB = 1;

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');
const openSsl = bindOpenSsl();
const failing = unsignable();
const fastKinds = [ecdsaKinds[0], ed25519phKind];

assert.equal(process.arch, 'x64');
// On x64, a function returns a large structure through a pointer in its first argument.
const { mallinfo2 } = loadFfi().dlopen(null, { mallinfo2: { arguments: ['pointer'] } }).functions;

/** Returns the sum of `hblkhd` and `uordblks` in mallinfo2(3). */
function allocatedMib(): number {
  const info = new BigUint64Array(new ArrayBuffer(80));
  mallinfo2(info);
  return (Number(info[4]) + Number(info[7])) / 2 ** 20;
}

function runTenRounds(index: number): void {
  const kind = index % 10 === 0 ? digestKinds[(index / 10) % digestKinds.length] : fastKinds[index % 2];
  const { privateKey, publicKey } = kind?.generate() ?? assert.fail();
  for (let round = 0; round < 10; round += 1) {
    const digest = randomBytes(64);
    const signature = openSsl.sign(privateKey, digest);
    assert.ok(openSsl.verify(publicKey, digest, signature));
    assert.ok(!openSsl.verify(publicKey, digest.toReversed(), signature));
    assert.ok(!openSsl.verify(publicKey, digest, signature.subarray(1)));
    assert.throws(() => openSsl.sign(...failing), /OpenSSL cannot sign/);
  }
}

/** Runs the rounds, and returns the allocated memory afterwards, in MiB. */
async function run(count: number): Promise<number> {
  for (let index = 0; index < count / 10; index += 1) {
    runTenRounds(index);
    if (((index + 1) * 10) % COLLECTION_ROUNDS !== 0) continue;
    // Copies of keys are freed in the turn after a collection.
    collectGarbage();
    await nextTurn();
  }
  return allocatedMib();
}

const start = await run(WARM_UP_ROUNDS);
let growth = 0;
for (let done = 0; done < rounds; ) {
  const count = Math.min(REPORT_ROUNDS, rounds - done);
  growth = (await run(count)) - start;
  done += count;
  console.log(`${done} rounds: ${start.toFixed(1)} MiB grew by ${growth.toFixed(2)} MiB`);
}
assert.ok(growth <= LIMIT_MIB, `The memory grew by more than ${LIMIT_MIB} MiB.`);
