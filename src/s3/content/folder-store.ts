import { existsSync } from 'node:fs';
import type { BodyThreads } from './body-threads.ts';
import { inFile, inPack } from './file-bytes.ts';
import type { ObjectFiles } from './files.ts';
import type { Packs } from './packs.ts';
import { rewriteFile, rewriteRange } from './rewrite.ts';
import type { ContentStore } from './store.ts';

/**
 * Returns the ContentStore for the local data folder. Small objects are appended to shared files (packs), and
 * other objects get their own file, which is named after their unique content id (generation). Unused content
 * is not tracked in the database. Instead, after an unclean shutdown, the server's next startup scans the
 * folder for files that belong to no object.
 */
export const folderStore = (files: ObjectFiles, packs: Packs, threads: BodyThreads): ContentStore => ({
  packs,
  newName: () => files.newName(),
  createWriter(generation, length, options) {
    files.begin(generation);
    const writer = threads.writerFor(length, options, files.path(generation));
    return {
      write: (piece) => writer.write(piece),
      digests: () => writer.digests(),
      gmac: () => writer.gmac(),
      async abort() {
        await writer.abort();
        if (!existsSync(files.path(generation))) files.confirm(generation);
      },
      async finish(sealedManifest) {
        // `small` is the whole ciphertext if the object belongs in a pack. No file was created in that case.
        const small = await writer.finish(sealedManifest);
        if (small === undefined) await files.sync(generation);
        else files.confirm(generation);
        return small && packs.add(small);
      },
    };
  },
  locate: ({ generation, place }) =>
    place === undefined ? inFile(files.path(generation)) : inPack(packs.path(place), place, generation),
  rewrite: async ({ generation, place }) =>
    place === undefined ? rewriteFile(files.path(generation)) : rewriteRange(packs.path(place), place.at),
  list: undefined,
  isMissing: (generation) => !existsSync(files.path(generation)),
  adopt: () => ({}),
  confirm: (generation) => files.confirm(generation),
  leaveToSweep: () => files.leaveToSweep(),
  release: () => ({}),
  remove: (generations) => files.remove(generations),
  finishRemovals: () => files.finishRemovals(),
});
