/** Reads a volume or snapshot as a raw disk image, for disclosure under a legal order. */
import { DAY_MS } from '@lockholm/base/clock';
import { randomUUID } from '@lockholm/base/crypto/random';
import { validationError } from '@lockholm/base/errors';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { BLOCK_SIZE, DISCLOSURE_PREFIX } from '@lockholm/keys/volume-host/layout';
import { MAX_PAGE } from '@lockholm/keys/volume-host/messages';
import { type Disclosure, ItemGone } from '@lockholm/platform/service/disclosure';
import type { Platform } from '@lockholm/platform/service/platform';
import { scheduleRemoval } from '../lifecycle/cleanup.ts';
import { contextOf } from '../model/data-keys.ts';
import { GIB, type ImageRecord } from '../model/rows.ts';

export const disclosure: Disclosure<ImageRecord, Platform> = {
  *items({ value: { id, size, state, dataKey: key } }) {
    if (state !== 'ready')
      throw validationError(`${id} is in the state ${state}, so it has no content to list.`);
    yield {
      name: '',
      version: id,
      size: size * GIB,
      protection: key ? { by: 'kms', keyArn: key.keyArn, materialId: key.materialId } : { by: 'service' },
    };
  },
  async *read({ value }, { size }, { dataKeys, call, skipsHoles }, { volumeHost, rows, clock }) {
    const { dataKey } = value;
    const key =
      dataKey &&
      (await dataKeys.unwrap(
        call,
        dataKey.keyArn,
        Buffer.from(dataKey.wrapped, 'base64'),
        contextOf(dataKey),
      ));
    // Read from a clone, which is a consistent view of a volume in use. After a crash, a job that tenants
    // cannot see removes the clone.
    const id = DISCLOSURE_PREFIX + randomUUID();
    try {
      await rows.commit(scheduleRemoval(value, { images: [id], grants: [] }, clock.now() + 7 * DAY_MS));
      await volumeHost
        .call('clone', { id, source: value.id, frozen: true, size: undefined })
        .catch((error) => {
          throw error instanceof VolumeError && error.code === 'not-found' ? new ItemGone() : error;
        });
      for await (const index of skipsHoles ? mappedBlocks(volumeHost, id) : allBlocks(size))
        yield (await volumeHost.call('readBlock', { id, index, key })).data;
    } finally {
      key?.fill(0);
      await volumeHost.call('remove', { id });
    }
  },
};

function* allBlocks(size: number): Generator<number> {
  for (let index = 0; index < size / BLOCK_SIZE; index++) yield index;
}

/** Yields the indexes of the blocks that have content, and skips the holes. */
async function* mappedBlocks(host: Platform['volumeHost'], id: string): AsyncGenerator<number> {
  for (let from = 0; ; ) {
    const { blocks, next } = await host.call('listBlocks', { id, from, limit: MAX_PAGE });
    yield* blocks.map(({ index }) => index);
    if (next === undefined) return;
    from = next;
  }
}
