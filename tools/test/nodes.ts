/**
 * Runs tests against two nodes on PostgreSQL, with calls alternating between them: `npm run test:nodes`, for
 * the files below, or `npm run test:nodes -- FILE...`. The objects are in a bucket of another Lockholm.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { startLockholmStore } from '../../test/support/buckets.ts';
import { startPostgres } from '../../test/support/postgres.ts';
import { skipWithout } from '../../test/support/programs.ts';

/**
 * Tests in these files that cannot run on nodes are skipped, with their reason: test/support/one-server.ts.
 */
const API_TESTS = [
  'test/{platform/auth,system/clients}/*.test.ts',
  'test/{cloudhsm,ebs,iam,kms,lockholm-api,s3,service-registry,tagging,xks}/**/*.test.ts',
  'test/{platform/audit,audit-verifier}/tenant-*.system.test.ts',
  'test/custody-report/tenant.system.test.ts',
  'test/platform/database/races.system.test.ts',
];

const missing = skipWithout('postgres');
if (missing) throw new Error(`This ${missing}`);
const args = process.argv.slice(2);
const files = args.every((arg) => arg.startsWith('--')) ? API_TESTS : [];
await using started = new AsyncDisposableStack();
const postgres = started.adopt(await startPostgres({ max_connections: '1000' }), (open) => open.destroy());
const store = started.adopt(await startLockholmStore(), (open) => open.stop());
const env = {
  ...process.env,
  TEST_DATABASE: await postgres.createDatabase(),
  TEST_OBJECT_STORE: `${store.endpoint} ${store.newPrefix().credentials}`,
};
const tests = spawn(
  process.execPath,
  [join(import.meta.dirname, '../bootstrap/test.mjs'), '--isolate', ...files, ...args],
  {
    env,
    stdio: 'inherit',
  },
);
const [code] = await once(tests, 'exit');
process.exitCode = code ?? 1;
