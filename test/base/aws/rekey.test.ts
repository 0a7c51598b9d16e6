import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runRekey } from '../../../src/base/aws/rekey.ts';

/** Runs a rekey against a server that re-encrypts this many versions in each pass, and expects no other. */
async function rekeyWith(...passes: number[]) {
  const requestPage = async () => {
    const Rekeyed = String(passes.shift() ?? assert.fail('there is a pass too many'));
    const page: Record<string, string> = { Rekeyed, Unchanged: '0', Changed: '0' };
    return { text: (name: string) => page[name], left: [] };
  };
  const { Rekeyed, IsSettled } = await runRekey(requestPage, () => undefined);
  return { Rekeyed, IsSettled };
}

test('a rekey ends with the first pass that finds nothing, or unsettled after four passes', async () => {
  assert.deepEqual(await rekeyWith(5, 1, 0), { Rekeyed: 6, IsSettled: true });
  assert.deepEqual(await rekeyWith(5, 1, 1, 1), { Rekeyed: 8, IsSettled: false });
});
