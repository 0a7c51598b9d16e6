/** A server signs digests in JavaScript if it cannot use OpenSSL for them, and says so. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { landlockAbi } from '../../../src/base/processes/landlock.ts';
import { startProcess } from '../../support/server.ts';
import { assertDigestFallback } from './digest-fallback.ts';

const skip = landlockAbi() === 0 && 'this system has no Landlock';
const NODE_OPTIONS = `--import ${import.meta.resolve('./break-ffi.ts')}`;

for (const [FFI_FAULT, reason] of [
  ['binding', /could not bind OpenSSL's functions/],
  ['answers', /self-test of OpenSSL failed/],
  ['crash', /could not be started in a Landlock sandbox, or crashed there/],
] as const)
  test(`a server signs digests and reports the fault: ${FFI_FAULT}`, { skip }, async (t) => {
    const server = await startProcess({ env: { NODE_OPTIONS, FFI_FAULT } });
    t.after(() => server.stop());
    await assertDigestFallback(server, reason);
    assert.match(server.logged(), /digests-in-javascript/);
  });
