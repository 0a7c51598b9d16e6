/** The scrub's pass over the stored blocks of all captures. stored-blocks.ts repairs what it finds. */

import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import type { VolumeCalls } from '@lockholm/keys/volume-host/client';
import type { VolumeError } from '@lockholm/keys/volume-host/errors';
import {
  type Capture,
  hashStored,
  ignoreLostOnHost,
  isDifferential,
  type Manifest,
  UNMAPPED,
} from './capture.ts';
import type { BlockRef, StoredBlocks } from './stored-blocks.ts';
import { samplesOf, type VolumeCheck } from './volume-check.ts';
import { findChanges } from './write-manifest.ts';

export interface CheckedBlock extends BlockRef {
  readonly isIntact: boolean;
  /** The position after this block, from which a walk can resume. */
  readonly cursor?: string;
  /** Set if the block MUST be examined before the walk continues. */
  readonly isUrgent?: boolean;
}

interface WalkedCaptures {
  readonly check: VolumeCheck;
  readonly blocks: StoredBlocks;
  list(): Promise<readonly Capture[]>;
}

/** A full capture that was checked, with the indexes of the blocks that did not pass. */
interface Checked {
  readonly capture: Capture;
  readonly manifest: Manifest;
  readonly unverified: Set<number>;
}

/** Sorts the captures of a pool together and by time, so that neighbours share most of their blocks. */
const keyOf = ({ pool, time, id }: Capture): string => `${pool} ${String(time).padStart(16, '0')} ${id}`;

/**
 * Checks the blocks after `cursor`. A block is not read again if the previous capture shares it, so a year of
 * snapshots costs little more than their changes.
 */
export async function* walkBlocks(
  captures: WalkedCaptures,
  host: VolumeCalls,
  cursor = '',
): AsyncGenerator<CheckedBlock> {
  const [from = '', done = '-1'] = cursor.split('/');
  let previous: Checked | undefined;

  /** Returns false if the capture was dropped meanwhile. */
  async function* walk(capture: Capture, key: string | undefined): AsyncGenerator<CheckedBlock, boolean> {
    const manifest = await captures.blocks.findManifest(capture);
    if (manifest === undefined) return false;
    const isVerified = await findVerified(host, capture, previous);
    const first = key === from ? Number(done) + 1 : 0;
    const unverified = new Set<number>();
    for (const [index, sha256] of manifest) {
      await yieldIfDue();
      if (sha256 === UNMAPPED || index < first || isVerified(index, sha256)) continue;
      const found = await hashStored(host, capture.id, index).catch(codeUnlessOutage);
      if (found === 'not-found') return false;
      if (found !== sha256) unverified.add(index);
      yield {
        disk: capture.disk,
        index,
        isIntact: found === sha256,
        ...(key && { cursor: `${key}/${index}` }),
      };
    }
    if (!isDifferential(capture)) previous = { capture, manifest, unverified };
    return true;
  }

  const listed = (await captures.list()).filter((each) => keyOf(each) >= from);
  if (listed.length > 0) await captures.check.checked();
  // A damaged sample makes a disk look lost, until it is repaired.
  for (const sample of (await captures.check.listLosses()).flatMap(samplesOf))
    yield { ...sample, isIntact: false, isUrgent: true };
  for (const capture of listed.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))) {
    if ((await captures.check.hasLossIn(capture.pool)) || (yield* walk(capture, keyOf(capture)))) continue;
    const successor = (await captures.list()).findLast(({ disk }) => disk === capture.disk);
    if (successor !== undefined && successor.time > capture.time) yield* walk(successor, undefined);
  }
}

/** A handler for `catch`. An unreadable block then counts as a suspect, whose examination reports the error. */
const codeUnlessOutage = (error: VolumeError): string => ignoreLostOnHost(error) ?? error.code;

/** Returns a test for the blocks that were verified as a part of `previous`. */
async function findVerified(host: VolumeCalls, capture: Capture, previous: Checked | undefined) {
  const isRelated = previous?.capture.pool === capture.pool && !isDifferential(capture);
  const isChanged = isRelated
    ? await findChanges(host, previous.capture, capture).catch(ignoreLostOnHost)
    : undefined;
  return (index: number, sha256: string): boolean =>
    isChanged?.(index) === false &&
    previous?.manifest.get(index) === sha256 &&
    !previous.unverified.has(index);
}
