/** The tests of events expect that the checker finds nothing, so this shows that it can find something. */
import assert from 'node:assert/strict';
import { cp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { Checker } from '../../../tools/cluster/checker.ts';
import { Client } from '../../../tools/cluster/client.ts';
import { freeAddress } from '../../support/free-address.ts';
import { createRootKey } from '../../support/nodes.ts';
import { startProcess } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

// Subjects: tools/cluster/

test('the checker finds what is lost when a data folder is put back', async () => {
  await using started = new AsyncDisposableStack();
  const { path } = started.adopt(await temporaryFolder(), (folder) => folder.remove());
  const data = join(path, 'data');
  const copy = join(path, 'copy');
  const listen = await freeAddress();
  let server = await startProcess({ data, listen });
  started.defer(async () => void (await server.stop()));
  const whileStopped = async (work: () => Promise<void>) => {
    await server.stop();
    await work();
    server = await startProcess({ data, listen });
  };
  const client = new Client(server.endpoint, await createRootKey(data), 3);
  const checker = await Checker.create(client, data);
  await whileStopped(() => cp(data, copy, { recursive: true }));
  const { calls } = await checker.load([client], async () => undefined);
  await whileStopped(() => rm(data, { recursive: true }).then(() => rename(copy, data)));
  const { lost, misrecorded } = await checker.verifyAll();
  assert.ok(lost.length > 0 && calls.size > 0);
  assert.deepEqual(
    misrecorded,
    [...calls].map((call) => `${call} is missing in the log`),
  );
});
