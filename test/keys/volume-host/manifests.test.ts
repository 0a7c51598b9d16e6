import assert from 'node:assert/strict';
import { test } from 'node:test';
import { manifestHandlers } from '../../../src/keys/volume-host/manifests.ts';
import { createVolatileFolder } from '../../support/power-cut.ts';

test('each acknowledged part of a manifest survives a power cut', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  const id = 'capture-1';
  let written = '';
  for (const part of ['first', 'second']) {
    await manifestHandlers(folder).writeManifest({ id, at: written.length, data: Buffer.from(part) });
    written += part;
    const { data } = await manifestHandlers(cutPower()).readManifest({ id, at: 0 });
    assert.equal(data.toString(), written);
  }
});
