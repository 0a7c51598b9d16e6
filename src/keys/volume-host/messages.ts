/**
 * Defines every request that an API process can send to the volume host, which stores EBS volumes and serves
 * them over NBD (docs/internals/formats/content.md#volumes). An image is the content of a volume or snapshot,
 * and a pool holds the blocks of all images under one data key.
 *
 * Any API process can safely repeat any request, and a request's effect on files is durable when the reply
 * arrives. The host keeps no state per connection. Sizes are in bytes, and multiples of BLOCK_SIZE.
 *
 * An image's *block map* says where each of its blocks is stored. A block without an entry is *unmapped*, and
 * reads as zeros. A *frozen* image is read-only. A *capture* is the frozen clone that a backup reads, and a
 * *manifest* lists a capture's blocks. A *holder* is a client that may open an attached image.
 */

import { diskReport } from '@lockholm/base/files/disk-gauge';
import {
  bytes,
  type Field,
  type FieldType,
  FrameError,
  flag,
  list,
  optional,
  struct,
  text,
  u32,
  u64,
} from '@lockholm/base/wire/codec';
import { define, empty } from '@lockholm/base/wire/link';
import { isId } from './layout.ts';

function checkId(value: string): string {
  if (!isId(value)) throw new FrameError('an id is malformed');
  return value;
}
const id: Field<string> = {
  write: (writer, value) => writer.text(checkId(value)),
  read: (reader) => checkId(reader.text()),
};
/** A data key of 64 bytes. It MUST be present if the image is encrypted, and absent otherwise. */
const key = optional(bytes);
/** The block index at which to continue; absent at the end. */
const next = optional(u32);
/**
 * The account that is charged for an image's block map and new blocks. `otherBytes` is present if the default
 * storage limit applies to the account, and is the size of its other data on the host's disk.
 *
 * A request without a writer is not limited, and nothing is charged. The exception is the map of a backup's
 * capture, which is charged to the same account as its source's map.
 */
const writer = struct({ account: id, otherBytes: optional(u64) });
export type Writer = FieldType<typeof writer>;

/** The most items in a reply of `listBlocks`, `listChanges` or `listManifests`. */
export const MAX_PAGE = 10_000;

export const toVolumeHost = {
  /**
   * Creates an empty, writable image. All images of a pool MUST have the same data key, or all be
   * unencrypted.
   */
  create: define(1, struct({ id, pool: id, size: u64, encrypted: flag }), empty),
  /**
   * Creates an image that shares the pool and present content of `source`, which may be in use. Cloning needs
   * no key. `size` defaults to that of the source, and cannot be less. If `id` exists, nothing changes.
   */
  clone: define(
    2,
    struct({ id, source: id, frozen: flag, size: optional(u64), writer: optional(writer) }),
    empty,
  ),
  /** Makes an image read-only permanently. */
  freeze: define(3, struct({ id }), empty),
  /**
   * Enlarges a writable image, unless it is that large already. NBD clients see the size when they next
   * connect.
   */
  grow: define(4, struct({ id, size: u64 }), empty),
  /**
   * Ends the attachments of an image, and deletes the image, its manifest, and the blocks that no other image
   * shares. Succeeds if the image does not exist.
   */
  remove: define(5, struct({ id }), empty),
  /**
   * Describes an image. `blocks` counts the blocks of the image, and `poolBlocks` the distinct ones of its
   * whole pool.
   */
  describe: define(
    6,
    struct({ id }),
    struct({ pool: id, size: u64, encrypted: flag, frozen: flag, blocks: u32, poolBlocks: u32 }),
  ),

  /**
   * Lists mapped blocks from index `from` on. Two blocks of frozen images that have the same pool, index and
   * `version` have the same stored bytes, even if one image was deleted before the other was made.
   */
  listBlocks: define(
    8,
    struct({ id, from: u32, limit: u32 }),
    struct({ blocks: list(struct({ index: u32, version: u64 })), next }),
  ),
  /**
   * Lists the blocks whose versions differ between two images of one pool. If `second` is writable, `first`
   * MUST be a capture of it. The request then fails with `state` if the map of `second` is older.
   */
  listChanges: define(
    9,
    struct({ first: id, second: id, from: u32, limit: u32 }),
    struct({ blocks: list(struct({ index: u32, inFirst: flag, inSecond: flag })), next }),
  ),
  /** Returns the plaintext of a block; zeros if it is not mapped. */
  readBlock: define(10, struct({ id, index: u32, key }), struct({ data: bytes })),
  /**
   * Replaces a whole block. The block is mapped afterwards, even if it has only zeros. Nothing is written if
   * the block got a write with a higher `sequence` since the host started.
   */
  writeBlock: define(
    11,
    struct({ id, index: u32, key, data: bytes, sequence: optional(u32), writer: optional(writer) }),
    empty,
  ),
  /** Returns a block as it is stored, for backups. */
  readStored: define(12, struct({ id, index: u32 }), struct({ data: bytes })),
  /**
   * Writes a result of `readStored` to the same index of an image with the same key. Empty `data` unmaps the
   * block.
   */
  writeStored: define(13, struct({ id, index: u32, data: bytes, writer: optional(writer) }), empty),
  /**
   * Copies the next few blocks of a frozen image that the target does not have yet. Their keys may differ.
   */
  copyBlocks: define(
    14,
    struct({ source: id, sourceKey: key, target: id, targetKey: key, from: u32, writer: optional(writer) }),
    struct({ next }),
  ),

  /**
   * Exports a writable image over NBD under its id, to clients with the TLS identity and the pre-shared key
   * (32 to 64 bytes) of one of `holders`. Returns the listener's address. Repeating the request adds holders,
   * and replaces their keys for new connections. A restart of the host ends all attachments.
   */
  attach: define(
    15,
    struct({
      id,
      attachment: id,
      key,
      holders: list(struct({ identity: id, psk: bytes })),
      writer: optional(writer),
    }),
    struct({ host: text, port: u32 }),
  ),
  /**
   * Closes the connections of one holder, and drops its key. A delayed `attach` cannot add this identity
   * again.
   */
  revoke: define(24, struct({ identity: id }), empty),
  /**
   * Closes the connections and drops the keys. A delayed `attach` of this attachment then fails with `state`.
   */
  detach: define(16, struct({ attachment: id }), empty),
  /**
   * Returns the host's status. `port` is 0 before the first attachment, `problems` are messages for the
   * operator, and the counters begin when the host starts.
   */
  status: define(
    17,
    empty,
    struct({
      host: text,
      port: u32,
      attachments: list(struct({ id, attachment: id, connections: u32 })),
      problems: list(text),
      bytesRead: u64,
      bytesWritten: u64,
      failedRequests: u64,
      refusedConnections: u64,
    }),
  ),
  /** Returns the id of a separate volume host, or an empty id for a host in a server's own data folder. */
  identify: define(18, empty, struct({ id: text })),

  /** Returns the SHA-256 of what `readStored` would return. */
  hashStored: define(19, struct({ id, index: u32 }), struct({ sha256: bytes })),
  /**
   * Writes part of the manifest of an image, and creates the manifest if needed. The image need not exist
   * yet.
   */
  writeManifest: define(20, struct({ id, at: u64, data: bytes }), empty),
  /** Returns 512 KiB of a manifest, or less at its end. */
  readManifest: define(21, struct({ id, at: u64 }), struct({ data: bytes })),
  /** Lists, in order, the manifests whose ids follow `after`. */
  listManifests: define(22, struct({ after: text }), struct({ ids: list(id) })),

  /**
   * Closes all connections and drops all keys, as a restart of the host would. The attachments can be
   * exported again. With `attachment`, only that attachment is affected.
   */
  disconnect: define(23, struct({ attachment: optional(id) }), empty),

  /**
   * Returns the bytes of the blocks and maps that each account has written, and the accounts that have
   * attachments.
   */
  listWriters: define(
    25,
    empty,
    struct({ written: list(struct({ account: id, bytes: u64 })), attached: list(id) }),
  ),
  /** Updates an account's `otherBytes`, replacing the value from earlier requests. */
  updateWriter: define(26, writer, empty),

  /** Returns the space under each folder that the host writes to. */
  measureDisks: define(27, empty, diskReport),

  /**
   * Replaces the list of an attachment's suspended holders, unless the host has one with a higher version.
   * Their connections are closed and refused, but their keys are kept. The list may precede the `attach`, and
   * lasts until the attachment ends or the host restarts.
   */
  suspend: define(28, struct({ attachment: id, version: u64, identities: list(id) }), empty),

  /**
   * Overwrites a damaged block of a frozen image with its good stored bytes, and so in every image that shares
   * the block. Fails with `state`, and writes nothing, if one of `sharers` no longer shares it.
   */
  repairStored: define(30, struct({ id, index: u32, data: bytes, sharers: list(id) }), empty),
} as const;

export type VolumeMessageName = keyof typeof toVolumeHost;
export type VolumeRequest<N extends VolumeMessageName> = FieldType<(typeof toVolumeHost)[N]['request']>;
export type VolumeReply<N extends VolumeMessageName> = FieldType<(typeof toVolumeHost)[N]['reply']>;
