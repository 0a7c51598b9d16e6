/**
 * Runs tests with the objects of their servers in a bucket: `npm run test:bucket`, for all tests of S3, or
 * `npm run test:bucket -- FILE...`. The store is a second Lockholm.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { startLockholmStore } from '../../test/support/buckets.ts';

const args = process.argv.slice(2);
const files = args.every((arg) => arg.startsWith('--')) ? ['test/s3/*.test.ts'] : [];
const store = await startLockholmStore();
const env = { ...process.env, TEST_OBJECT_STORE: `${store.endpoint} ${store.newPrefix().credentials}` };
const tests = spawn(
  process.execPath,
  [join(import.meta.dirname, '../bootstrap/test.mjs'), '--isolate', ...files, ...args],
  {
    env,
    stdio: 'inherit',
  },
);
const [code] = await once(tests, 'exit').finally(() => store.stop());
process.exitCode = code ?? 1;
