/** A few rounds of `npm run soak -- scrub`, one for each way in which damage is repaired. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { folderOnly } from '../support/server.ts';
import { allHits, packRounds, playRounds } from './rounds.ts';

await fileNeedsOneServer('damages the files of one server');

const KINDS = [
  'row',
  'object file',
  'log segment',
  'tiles',
  'backup: point',
  'backup: object file',
  'deleted deciding row',
  'both: small object',
];

test(
  'damage to one side costs nothing, damage to both is named, and neither revives anything',
  folderOnly,
  async () => {
    const hits = allHits.filter(({ kind }) => KINDS.includes(kind));
    const results: string[] = [];
    await playRounds(
      '1',
      packRounds(hits, () => false),
      (_, outcomes) => results.push(...outcomes.map(({ result }) => result)),
    );
    assert.deepEqual([results.length, ...results.slice(-2)], [KINDS.length, 'named', 'named']);
    assert.ok(results.includes('repaired'));
  },
);
