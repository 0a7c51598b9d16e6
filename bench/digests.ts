/**
 * Measures the CPU time in which an engine signs and verifies each kind of digest, divided by its time for a
 * RAW message with the same key. It fails if a median exceeds 1.5, or if the engine signs in JavaScript.
 *
 * Usage: npm run bench -- digests [--rounds N] [--seconds N]
 *
 * The engine is a real process in its sandbox, started from the sources. Each round measures RAW and the
 * digest in turn, one request at a time.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { parseArgs } from 'node:util';
import { assertDefined } from '../src/base/ids.ts';
import { createKey, keyBinding, type TestKey } from '../test/support/bindings.ts';
import { startEngines } from '../test/support/engines.ts';
import { cpuSeconds } from './harness/cpu.ts';
import { quantile } from './harness/results.ts';

const { values: options } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, seconds: { type: 'string', default: '0.5' } },
});
const MAX_RATIO = 1.5;
const WARM_UP_SECONDS = 0.2;
/** The time of an ML-DSA signature depends on the message, so the requests use several. */
const MESSAGES = 32;

type Kind = readonly [keySpec: string, algorithm: string, type: string, size: number, rawAlgorithm?: string];
const kinds: readonly Kind[] = [
  ['ECC_NIST_P256', 'ECDSA_SHA_256', 'DIGEST', 32],
  ['ECC_NIST_P384', 'ECDSA_SHA_384', 'DIGEST', 48],
  ['ECC_NIST_P521', 'ECDSA_SHA_512', 'DIGEST', 64],
  ['ECC_SECG_P256K1', 'ECDSA_SHA_256', 'DIGEST', 32],
  ['ECC_NIST_EDWARDS25519', 'ED25519_PH_SHA_512', 'DIGEST', 64, 'ED25519_SHA_512'],
  ['ML_DSA_44', 'ML_DSA_SHAKE_256', 'EXTERNAL_MU', 64],
  ['ML_DSA_65', 'ML_DSA_SHAKE_256', 'EXTERNAL_MU', 64],
  ['ML_DSA_87', 'ML_DSA_SHAKE_256', 'EXTERNAL_MU', 64],
];

const engines = await startEngines();
const { engine } = engines;
const engineSeconds = () => assertDefined(cpuSeconds(engines.pid('slow') ?? 0), 'the CPU time, from /proc');

function prepare(key: TestKey, algorithm: string, type: string, size: number) {
  return Array.fromAsync({ length: MESSAGES }, async () => {
    const request = { ...key, algorithm, type, message: randomBytes(size) };
    const { signature } = await engine.call('sign', request);
    return { ...request, signature: Buffer.from(signature) };
  });
}
type Requests = Awaited<ReturnType<typeof prepare>>;

/** Returns the engine's CPU time for one request, in microseconds. */
async function measure(operation: 'sign' | 'verify', requests: Requests, seconds: number): Promise<number> {
  const before = engineSeconds();
  let count = 0;
  for (const end = performance.now() + seconds * 1000; performance.now() < end; count += requests.length)
    for (const request of requests) await engine.call(operation, request);
  return ((engineSeconds() - before) * 1e6) / count;
}

const median = (values: readonly number[]): number => quantile(values, 0.5);

try {
  assert.equal((await engine.call('describeDomain', {})).digestFallback, undefined);
  console.log('| key spec | operation | RAW, µs | digest, µs | ratio | range |\n|---|---|---|---|---|---|');
  for (const [keySpec, algorithm, type, size, rawAlgorithm = algorithm] of kinds) {
    const key = await createKey(engine, { ...keyBinding, keySpec, usage: 'SIGN_VERIFY' });
    const messages = await prepare(key, rawAlgorithm, 'RAW', size);
    const digests = await prepare(key, algorithm, type, size);
    for (const operation of ['sign', 'verify'] as const) {
      await measure(operation, [...messages, ...digests], WARM_UP_SECONDS);
      const rounds = await Array.fromAsync({ length: Number(options.rounds) }, async () => ({
        raw: await measure(operation, messages, Number(options.seconds)),
        digest: await measure(operation, digests, Number(options.seconds)),
      }));
      const ratios = rounds.map(({ raw, digest }) => digest / raw);
      const times = (['raw', 'digest'] as const).map((of) =>
        median(rounds.map((each) => each[of])).toFixed(0),
      );
      const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
      console.log(`| ${[keySpec, operation, ...times, median(ratios).toFixed(2), range].join(' | ')} |`);
      if (median(ratios) > MAX_RATIO) process.exitCode = 1;
    }
  }
} finally {
  await engines.stop();
}
