/**
 * Writes the manifest of a frozen volume image, which lists the hash of each block. A block that has not
 * changed keeps its hash from an earlier manifest, so damage to it never passes for content. A changed block
 * may be a copy of a damaged one (stored-blocks.ts), so its former version is verified first.
 */

import type { VolumeCalls } from '@lockholm/keys/volume-host/client';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { MAX_PAGE } from '@lockholm/keys/volume-host/messages';
import { BackupError } from '../errors.ts';
import {
  type Capture,
  encodeEntry,
  hashStored,
  ignoreLostOnHost,
  Manifest,
  type ManifestEntry,
  UNMAPPED,
} from './capture.ts';
import type { StoredBlocks } from './stored-blocks.ts';

/** Compares the blocks of an earlier capture that have changed since with its manifest. */
interface Verification {
  readonly blocks: StoredBlocks;
  /** While this returns true, the unchanged blocks are compared too. */
  readonly includesUnchanged?: () => boolean;
}

export interface ManifestSources {
  /**
   * Captures (frozen images) whose hashes can be reused: an earlier capture under the same data key, followed
   * by the full capture that it is based on, if any.
   */
  readonly known: readonly Capture[];
  /** If this is set, the manifest has only the blocks that differ from this capture. */
  readonly base?: Capture;
  /** If this is absent, no block is verified. */
  readonly verify?: Verification | undefined;
}

type HostImage = Pick<Capture, 'id' | 'size'>;

/** An earlier capture, compared with a later image. */
interface Earlier {
  readonly capture: Capture;
  hashOf(index: number): string | undefined;
  isChanged(index: number): boolean;
}

/**
 * Writes the manifest to the host. Returns it, with the `sample` for the capture's row. Rejects with
 * BackupError `damaged` if the image has a copy of damage in the earlier capture.
 */
export async function writeManifest(
  host: VolumeCalls,
  image: HostImage,
  { known, base, verify }: ManifestSources,
  signal: AbortSignal,
): Promise<{ readonly manifest: Manifest; readonly sample: ManifestEntry | undefined }> {
  const { id } = image;
  const earlier = await loadEarlier(host, image, known, verify);
  if (earlier && verify && (await findInherited(host, id, earlier, verify, signal)))
    throw new BackupError('damaged', `a write has copied a damaged block of ${earlier.capture.disk}`);
  const knownHash = (index: number) => (earlier?.isChanged(index) ? undefined : earlier?.hashOf(index));
  // The earlier sample stays if its block is unchanged, and no other block is new.
  let sample = known[0]?.sample;
  if (sample && knownHash(sample[0]) !== sample[1]) sample = undefined;
  async function hashOnHost(index: number): Promise<string> {
    sample = [index, await hashStored(host, id, index)];
    return sample[1];
  }
  const hashOf = async (index: number): Promise<string> => knownHash(index) ?? hashOnHost(index);
  const pages: Buffer[] = [];
  for await (const blocks of listPages(host, id, base?.id)) {
    const entries = await Array.fromAsync(blocks, async ({ index, inSecond: isMapped = true }) => {
      signal.throwIfAborted();
      return encodeEntry([index, isMapped ? await hashOf(index) : UNMAPPED]);
    });
    pages.push(Buffer.concat(entries));
  }
  const manifest = new Manifest(Buffer.concat(pages));
  await manifest.writeToHost(host, id);
  if (base?.sample && manifest.get(base.sample[0]) === undefined) sample ??= base.sample;
  return { manifest, sample };
}

/** Returns whether a volume has a copy of damage in its newest capture. `known` is as for a manifest. */
export async function hasInheritedDamage(
  host: VolumeCalls,
  volume: HostImage,
  known: readonly Capture[],
  verify: Verification,
): Promise<boolean> {
  const earlier = await loadEarlier(host, volume, known, verify);
  return earlier !== undefined && findInherited(host, volume.id, earlier, verify);
}

/**
 * Compares blocks of the earlier capture with their hashes, and reports the damaged ones to the scrub.
 * Returns whether the image `id` has a copy of any damage.
 */
async function findInherited(
  host: VolumeCalls,
  id: string,
  { capture, hashOf, isChanged }: Earlier,
  { blocks, includesUnchanged }: Verification,
  signal?: AbortSignal,
): Promise<boolean> {
  let isInherited = false;
  for await (const page of listPages(host, id, includesUnchanged?.() ? undefined : capture.id))
    for (const { index } of page.filter(({ inSecond }) => inSecond !== false)) {
      signal?.throwIfAborted();
      const sha256 = isChanged(index) || includesUnchanged?.() ? hashOf(index) : undefined;
      // A write cannot have copied a block that is unreadable.
      const found = sha256 && (await hashStored(host, capture.id, index).catch(ignoreLostOnHost));
      if (!sha256 || !found || found === sha256) continue;
      isInherited ||= isChanged(index) && (await blocks.hasInherited(id, capture, [index, sha256]));
      blocks.scrub.report({ disk: capture.disk, index });
    }
  return isInherited;
}

/** Returns undefined if there is no earlier capture, or if its image or its manifest is lost. */
async function loadEarlier(
  host: VolumeCalls,
  image: HostImage,
  [capture, base]: readonly Capture[],
  verify: Verification | undefined,
): Promise<Earlier | undefined> {
  const read = (each: Capture) => verify?.blocks.findManifest(each) ?? Manifest.readFromHost(host, each);
  const own = capture && (await read(capture));
  const isChanged = own && (await findChanges(host, capture, image).catch(ignoreLostOnHost));
  if (capture === undefined || own === undefined || isChanged === undefined) return undefined;
  const inherited = base && (await read(base));
  function hashOf(index: number): string | undefined {
    const sha256 = own?.get(index) ?? inherited?.get(index);
    return sha256 === UNMAPPED ? undefined : sha256;
  }
  return { capture, hashOf, isChanged };
}

/** Returns a test for the blocks of `image` that `earlier`, an image of the same pool, does not share. */
export async function findChanges(host: VolumeCalls, earlier: HostImage, image: HostImage) {
  const isChanged = new Uint8Array(image.size / BLOCK_SIZE);
  for await (const blocks of listPages(host, image.id, earlier.id))
    for (const { index } of blocks) isChanged[index] = 1;
  return (index: number): boolean => isChanged[index] !== 0;
}

/** Yields the mapped blocks of an image, or those in which it differs from the image `since`. */
async function* listPages(
  host: VolumeCalls,
  id: string,
  since: string | undefined,
): AsyncGenerator<readonly { readonly index: number; readonly inSecond?: boolean }[]> {
  for (let from: number | undefined = 0; from !== undefined; ) {
    const range: { from: number; limit: number } = { from, limit: MAX_PAGE };
    const { blocks, next } = await (since === undefined
      ? host.call('listBlocks', { id, ...range })
      : host.call('listChanges', { first: since, second: id, ...range }));
    yield blocks;
    from = next;
  }
}
