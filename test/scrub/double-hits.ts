/** The kinds of damage that hit both copies of one item. It must then be named, and nothing else be lost. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findFrames } from '../../src/platform/audit/journal/local/frames.ts';
import { decodeRow } from '../../src/platform/database/row-content.ts';
import { findBatches } from '../backup/clear-text.ts';
import { cipherOf, type Site } from '../backup/site.ts';
import { succeeded } from '../support/any-service.ts';
import type { Random } from '../support/random.ts';
import { flipped, followRecover, rowsIn, writeRow } from './estate.ts';
import { filesIn, tableOf } from './hits.ts';

/** The objects and the alias that are made to be lost have this in their names. */
export const VICTIM = 'victim';

interface Loss {
  readonly description: string;
  /** Matches the name of the lost item, in the scrub's report and in the losses of a restore. */
  readonly item: RegExp;
  /** The files of the repository that were hit. */
  readonly files: readonly string[];
  /** Takes the step that the scrub prints, or puts one copy back from elsewhere. */
  resolve(): Promise<unknown>;
}

export interface DoubleHit {
  readonly kind: string;
  readonly weight: number;
  readonly remedy: 'none';
  apply(site: Site, random: Random): Promise<Loss>;
}

/**
 * Flips one bit of `bytes` wherever a folder has them, and returns the files. By default it skips the files
 * that a running server removes: unfinished ones, and the empty marker of the newest point.
 */
function flipCopies(
  folder: string,
  bytes: Uint8Array,
  random: Random,
  name = /^(?!partial|end\/)/,
): readonly string[] {
  const wrong = flipped(bytes, random.below(8 * bytes.length));
  const hit = filesIn(folder, name).filter((file) => {
    const content = readFileSync(join(folder, file));
    if (!content.includes(Buffer.from(bytes))) return false;
    for (let at = content.indexOf(bytes); at !== -1; at = content.indexOf(bytes)) wrong.copy(content, at);
    writeFileSync(join(folder, file), content, { flag: 'r+' });
    return true;
  });
  assert.notEqual(hit.length, 0, `${folder} has no copy`);
  return hit;
}

const victimRow = (site: Site, table: string) =>
  rowsIn(site.path('data')).find((row) => row.table === table && row.id.includes(VICTIM)) ??
  assert.fail(table);

async function putVictim(site: Site, size: number): Promise<void> {
  succeeded(await site.s3('PUT', `/files/${VICTIM}`, { body: Buffer.alloc(size) }));
  await site.saved();
}

const ofObject = (kind: string, size: number): DoubleHit => ({
  kind: `both: ${kind}`,
  weight: 1,
  remedy: 'none',
  async apply(site, random) {
    await putVictim(site, size);
    const row = victimRow(site, 'object');
    const files = tableOf(row)?.files ?? 'none';
    const [{ path, range } = assert.fail()] = files === 'none' ? [] : files.of(decodeRow<object>(row).value);
    const stored = readFileSync(site.path(`data/${path}`));
    const bytes = range === 'whole' ? stored : stored.subarray(range.at, range.at + range.size);
    const copies = flipCopies(site.path('repo'), bytes, random);
    flipCopies(site.path('data'), bytes, random, /^objects\//);
    const read = await site.s3('GET', `/files/${VICTIM}`).catch(() => undefined);
    assert.ok(read?.status !== 200 || read.bytes.equals(Buffer.alloc(size)));
    return {
      description: `flipped ${path} and ${copies}`,
      item: RegExp(VICTIM),
      files: copies,
      resolve: async () => succeeded(await site.s3('DELETE', `/files/${VICTIM}`)),
    };
  },
});

const ofRow: DoubleHit = {
  kind: 'both: row',
  weight: 2,
  remedy: 'none',
  async apply(site, random) {
    const table = random.pick(['object', 'alias']);
    if (table === 'alias') {
      const TargetKeyId = (await site.kms('CreateKey')).KeyMetadata.KeyId;
      await site.kms('CreateAlias', { AliasName: `alias/${VICTIM}`, TargetKeyId });
      await site.saved();
    } else await putVictim(site, 100);
    const row = victimRow(site, table);
    const batches = findBatches(site.path('repo'), cipherOf(site.path('seal')), row.content);
    assert.notEqual(batches.length, 0, 'the repository has no copy');
    const files = batches.flatMap((batch) => flipCopies(site.path('repo'), batch, random));
    writeRow(site.path('data'), { ...row, mac: flipped(row.mac, random.below(8 * row.mac.length)) });
    return {
      description: `flipped the row ${table} ${row.id} and ${files}`,
      item: RegExp(VICTIM),
      files,
      resolve: () => followRecover(site.path('data')),
    };
  },
};

/** Marking a part of the audit log as lost begins a new one, so the server's file is put back instead. */
function hitFile(site: Site, file: string, bytes: Buffer, random: Random) {
  const intact = readFileSync(site.path(`data/${file}`));
  flipCopies(site.path('data'), bytes, random, RegExp(`^${file}$`));
  return async () => writeFileSync(site.path(`data/${file}`), intact, { flag: 'r+' });
}

const ofTiles: DoubleHit = {
  kind: 'both: tiles',
  weight: 1,
  remedy: 'none',
  async apply(site, random) {
    const file = random.pick(filesIn(site.path('data'), /^tiles\//));
    const bytes = readFileSync(site.path(`data/${file}`));
    const files = flipCopies(site.path('repo'), bytes, random);
    const resolve = hitFile(site, file, bytes, random);
    return { description: `flipped ${file} and ${files}`, item: /hashes of|log-bundle/, files, resolve };
  },
};

/**
 * The recovery points that had the oldest block have been pruned, so only a log file of the backup has it.
 */
const ofLog: DoubleHit = {
  kind: 'both: log',
  weight: 1,
  remedy: 'none',
  async apply(site, random) {
    const [segment = ''] = filesIn(site.path('data'), /^journal\/\d+\.blocks$/);
    const [block = assert.fail()] = findFrames(readFileSync(site.path(`data/${segment}`)));
    const name = RegExp(`^files/../journal\\+${/\d+/.exec(segment)}-`);
    const files = filesIn(site.path('repo'), name).flatMap((file) =>
      flipCopies(site.path('repo'), readFileSync(site.path(`repo/${file}`)), random, name),
    );
    const resolve = hitFile(site, segment, block.data, random);
    return { description: `flipped ${segment} and ${files}`, item: /entries \d+ to/, files, resolve };
  },
};

export const doubleHits: readonly DoubleHit[] = [
  ofObject('object file', 150_000),
  ofObject('small object', 2000),
  ofRow,
  ofTiles,
  ofLog,
];
