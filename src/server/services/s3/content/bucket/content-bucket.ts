/** Sealed objects in the bucket of another S3 store (docs/internals/formats/content-bucket.md). */
import { PassThrough } from 'node:stream';
import { BucketClient } from '../../../../platform/bucket/client.ts';
import { BucketError } from '../../../../platform/bucket/errors.ts';
import type { BucketSettings } from '../../../../platform/bucket/settings.ts';
import { PART_BYTES } from '../../../../platform/bucket/upload.ts';
import type { FileRef } from '../../../../platform/database/table.ts';
import type { ServiceSettings } from '../../../../platform/service/platform.ts';
import { altered, missing } from '../../envelope/object-errors.ts';
import { release } from '../../envelope/release.ts';
import type { SealedBytes, Sink, Source } from '../../envelope/sealed-bytes.ts';
import { Staging } from './staging.ts';

const MIB = 1024 * 1024;
const NOTHING = Buffer.alloc(0);
const GENERATION = /^[0-9a-f]{32}$/;

export type ObjectSettings = Pick<
  ServiceSettings,
  'objects' | 'objectsEndpoint' | 'objectsRegion' | 'objectsCa' | 'objectsCredentials'
>;

/** Returns the bucket that the settings name for content, if any. */
export const contentBucketOf = (settings: ObjectSettings): BucketSettings | undefined =>
  settings.objects === null || settings.objectsEndpoint === null
    ? undefined
    : {
        url: settings.objects,
        endpoint: settings.objectsEndpoint,
        region: settings.objectsRegion,
        ca: settings.objectsCa,
        credentials: settings.objectsCredentials,
      };

/**
 * Returns the generation that a reference names, or undefined if it does not refer to the content of an
 * object.
 */
export function generationOf({ path, range, generation }: FileRef): string | undefined {
  const name = range === 'whole' ? path.slice(path.lastIndexOf('/') + 1) : generation;
  return path.startsWith('objects/') && GENERATION.test(name ?? '') ? name : undefined;
}

function keyOf(generation: string): string {
  if (!GENERATION.test(generation)) throw new TypeError('content is named by its generation');
  return `content/${generation}`;
}

/** Reading fails with MissingObject or AlteredObject. Any other failure of the store is a BucketError. */
export class ContentBucket {
  readonly settings: BucketSettings;
  readonly client: BucketClient;
  readonly #staging: Staging;

  /** `folder` takes the incomplete parts that do not fit in memory. */
  constructor(settings: BucketSettings, folder: string) {
    this.settings = settings;
    this.client = new BucketClient(settings, { uploadMemory: 4 * PART_BYTES });
    this.#staging = new Staging(folder, 16 * MIB);
  }

  locate(generation: string): SealedBytes {
    const open = () => new RangedSource(this.client, generation);
    return {
      readSmall: (maxBytes) => open().fill(Buffer.allocUnsafe(maxBytes), 0),
      readInto(buffer) {
        const source = open();
        return source.fill(buffer, 0).finally(() => source.close());
      },
      open: async () => open(),
    };
  }

  /**
   * The object appears whole when the sink finishes, or not at all. `prepare` runs before the first request.
   */
  sinkFor(generation: string, prepare: () => Promise<unknown> = async () => undefined): Sink {
    const pipe = new PassThrough({ objectMode: true, highWaterMark: 1 }).on('error', () => undefined);
    async function* chunks(): AsyncGenerator<Uint8Array> {
      for await (const { parts, taken } of pipe) {
        yield* parts;
        taken();
      }
    }
    const staging = this.#staging;
    const put = () =>
      this.client.put(keyOf(generation), staging.inWholeParts(chunks()), {
        onSent: (sent) => staging.recycle(sent),
      });
    let upload: Promise<unknown> | undefined;
    const start = (): Promise<unknown> => {
      upload ??= prepare().then(put);
      return upload;
    };
    return {
      async write(...parts) {
        await Promise.race([start(), new Promise((taken) => pipe.write({ parts, taken }))]);
      },
      async finish() {
        pipe.end();
        await start();
      },
      async abort() {
        pipe.destroy(new Error('the upload was aborted'));
        await upload?.catch(() => undefined);
      },
    };
  }

  remove(generation: string): Promise<void> {
    return this.client.remove(keyOf(generation));
  }

  close(): void {
    this.client.close();
  }
}

/** Serves the reads that `willReadTo` announces from one ranged GET, and each other read from its own. */
class RangedSource implements Source {
  readonly #client: BucketClient;
  readonly #generation: string;
  #announced = 0;
  #stream: { readonly chunks: AsyncGenerator<Buffer>; readonly end: number; at: number } | undefined;
  /** Bytes of the stream that have arrived but were not asked for yet. */
  #rest: Buffer = NOTHING;

  constructor(client: BucketClient, generation: string) {
    this.#client = client;
    this.#generation = generation;
  }

  willReadTo(end: number): void {
    this.#announced = end;
  }

  async fill(buffer: Buffer, position: number): Promise<Buffer> {
    const wantedEnd = position + buffer.length;
    if (this.#stream?.at !== position || this.#stream.end < wantedEnd) await this.close();
    const end = Math.max(wantedEnd, this.#announced);
    this.#stream ??= {
      chunks: this.#client.read(keyOf(this.#generation), { start: position, end, mayEndEarly: true }),
      end,
      at: position,
    };
    const stream = this.#stream;
    let size = 0;
    try {
      while (size < buffer.length) {
        const chunk: Buffer | undefined =
          this.#rest.length > 0 ? this.#rest : (await stream.chunks.next()).value;
        if (chunk === undefined) break;
        const copied = chunk.copy(buffer, size);
        this.#rest = copied < chunk.length ? chunk.subarray(copied) : NOTHING;
        if (copied === chunk.length) release(chunk);
        size += copied;
      }
      stream.at += size;
      // Reading to the end frees the connection for the next request.
      if (stream.at === stream.end) await stream.chunks.next();
    } catch (error) {
      await this.close();
      throw this.#translate(error);
    }
    return buffer.subarray(0, size);
  }

  async close(): Promise<void> {
    const stream = this.#stream;
    this.#stream = undefined;
    this.#rest = NOTHING;
    await stream?.chunks.return(undefined);
  }

  #translate(error: unknown): unknown {
    if (!(error instanceof BucketError)) return error;
    const generation = Buffer.from(this.#generation, 'hex');
    if (error.code === 'missing') return missing(generation, error);
    return error.code === 'damaged' ? altered(generation, error.message.replace(/\.$/, '')) : error;
  }
}
