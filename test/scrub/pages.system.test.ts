/** A few rounds of `npm run soak -- pages`, with faults that are certain to hit keys and objects. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { seeded } from '../support/random.ts';
import { folderOnly } from '../support/server.ts';
import { ROW_INDEX } from '../support/sqlite-pages.ts';
import { requireIncompleteListingsOnRequest, requireNoClaimOfAbsence } from './corrupt-answers.ts';
import { recover } from './estate.ts';
import type { Layout, PageFault } from './page-faults.ts';
import { PageRounds } from './page-rounds.ts';

await fileNeedsOneServer('damages the database file of one server');

/** A cell's sizes and record header take at most this many bytes before its first column. */
const CELL_HEADER_BYTES = 16;

/**
 * Returns the leaf page and the offset of a row whose table name and id begin with `text`. It follows the
 * cell pointers, because the unused part of a page can have stale copies of cells.
 */
function findCell({ pages }: Layout, owner: string, text: string) {
  for (const { bytes } of pages.filter((page) => page.owner === owner && page.type === 'leaf'))
    for (let cell = 0; cell < bytes.readUInt16BE(3); cell++) {
      const start = bytes.readUInt16BE(8 + 2 * cell);
      const at = bytes.indexOf(text, start);
      if (at >= 0 && at - start <= CELL_HEADER_BYTES) return { bytes, at };
    }
  return assert.fail(`${owner} does not contain ${text}`);
}

const hideObjects: PageFault = (layout) => {
  const { bytes } = findCell(layout, ROW_INDEX, 'objectfiles/5');
  bytes.writeUInt16BE(bytes.readUInt16BE(3) - 2, 3);
  return 'a lower cell count';
};

const hideMaterial: PageFault = (layout) => {
  const { bytes, at: start } = findCell(layout, ROW_INDEX, 'material0');
  // This is near the end of the key's id, so the entries stay in order.
  const at = start + 60;
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  return 'one bit in the indexed id of key material';
};

const zeroObjects: PageFault = (layout) => {
  findCell(layout, 'row', 'objectfiles/50-').bytes.fill(0);
  return 'a zeroed page of objects';
};

describe('a corrupt database', folderOnly, () => {
  const random = seeded('pages');
  let rounds: PageRounds;
  before(async () => {
    rounds = await PageRounds.prepare();
  });
  after(() => rounds[Symbol.asyncDispose]());

  test('objects that the index hides are restored, and the custody report warns meanwhile', async () => {
    const result = await rounds.play(hideObjects, random, async () => {
      const { operator, path } = rounds.site;
      await assert.rejects(operator('PruneBackup', { AllowIncomplete: true }), /nothing is pruned/);
      const { stdout, stderr } = await lockholm([
        'custody',
        'ask',
        'operator',
        'alias/first',
        '--json',
        '--data',
        path('data'),
      ]);
      assert.match(stdout, /backup keeps deleted keys/, stderr);
    });
    assert.equal(result, 'restored');
  });

  test('S3 does not claim that hidden objects are absent, unless the operator allows incomplete listings', async () => {
    const result = await rounds.play(hideObjects, random, async () => {
      await requireNoClaimOfAbsence(rounds.site);
      await requireIncompleteListingsOnRequest(rounds.site);
    });
    assert.equal(result, 'restored');
  });

  test('key material that the index hides is found in the backup, and can never be marked as lost', async () => {
    const result = await rounds.play(hideMaterial, random, async () => {
      const data = rounds.site.path('data');
      const { Digest, Rows } = await callOperator(data, 'CheckRows', {});
      assert.ok(
        Rows.some(({ Table, InBackup }) => Table === 'material' && InBackup),
        JSON.stringify(Rows),
      );
      await assert.rejects(callOperator(data, 'AcceptRows', { Digest }), {
        code: 'DatabaseCorruptException',
      });
      const { stdout, stderr } = await recover(data);
      assert.match(stdout, /lockholm backup restore.*puts back/s, stderr);
    });
    assert.equal(result, 'restored');
  });

  test('a zeroed page stops neither new keys nor their backup', async () => {
    const result = await rounds.play(zeroObjects, random, () => rounds.site.kms('CreateKey'));
    assert.equal(result, 'restored');
  });
});
