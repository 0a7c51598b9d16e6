/**
 * Writes the manifest of a frozen volume image, which lists the hash of each block. The host hashes only the
 * blocks that no earlier manifest describes.
 */

import type { VolumeCalls } from '@lockholm/keys/volume-host/client';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { MAX_PAGE } from '@lockholm/keys/volume-host/messages';
import {
  type Capture,
  encodeEntry,
  ignoreLostOnHost,
  Manifest,
  type ManifestEntry,
  UNMAPPED,
} from './capture.ts';

export interface ManifestSources {
  /**
   * Captures (frozen images) whose hashes can be reused: an earlier capture under the same data key, followed
   * by the full capture that it is based on, if any.
   */
  readonly known: readonly Capture[];
  /** If this is set, the manifest has only the blocks that differ from this capture. */
  readonly base?: Capture;
}

type FrozenImage = Pick<Capture, 'id' | 'size'>;

/** Writes the manifest to the host. Returns it, with the `sample` for the capture's row. */
export async function writeManifest(
  host: VolumeCalls,
  image: FrozenImage,
  { known, base }: ManifestSources,
  signal: AbortSignal,
): Promise<{ readonly manifest: Manifest; readonly sample: ManifestEntry | undefined }> {
  const { id } = image;
  const knownHash = await loadKnownHashes(host, image, known).catch(ignoreLostOnHost);
  // The earlier sample stays if its block is unchanged, and no other block is new.
  let sample = known[0]?.sample;
  if (sample && knownHash?.(sample[0]) !== sample[1]) sample = undefined;
  async function hashOnHost(index: number): Promise<string> {
    const sha256 = Buffer.from((await host.call('hashStored', { id, index })).sha256).toString('hex');
    sample = [index, sha256];
    return sha256;
  }
  const hashOf = async (index: number): Promise<string> => knownHash?.(index) ?? hashOnHost(index);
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

/** Returns a function that finds the hash of a block which has not changed since the known capture. */
async function loadKnownHashes(host: VolumeCalls, { id, size }: FrozenImage, known: readonly Capture[]) {
  const [earlier, base] = known;
  const own = earlier && (await Manifest.readFromHost(host, earlier));
  if (earlier === undefined || own === undefined) return undefined;
  const inherited = base && (await Manifest.readFromHost(host, base));
  const isChanged = new Uint8Array(size / BLOCK_SIZE);
  for await (const blocks of listPages(host, id, earlier.id))
    for (const { index } of blocks) isChanged[index] = 1;
  return (index: number) => (isChanged[index] === 0 ? (own.get(index) ?? inherited?.get(index)) : undefined);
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
