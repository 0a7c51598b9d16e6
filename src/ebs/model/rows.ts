/**
 * Defines the database tables of volumes, snapshots and attachments. The content of each volume or snapshot
 * is a disk image with the same id on the volume host.
 */

import { type AccountRegion, accountInArn, accountRegionPrefix } from '@lockholm/base/ids';
import type { StoredRequest } from '@lockholm/platform/auth/lasting-access';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import { keyTalliesOfData } from '@lockholm/platform/database/key-tallies';
import { defineIndex, defineRenewedTable, defineTable, indexSource } from '@lockholm/platform/database/table';

export const GIB = 2 ** 30;

export interface Tag {
  readonly Key: string;
  readonly Value: string;
}

/** A data key of 64 bytes, as KMS encrypted it. */
export interface ImageKey {
  readonly keyArn: string;
  readonly materialId: string;
  /** In base64. */
  readonly wrapped: string;
  /** The value of `aws:ebs:id` in the encryption context. */
  readonly contextId: string;
}

export interface Grant {
  readonly keyArn: string;
  readonly grantId: string;
}

/** In which pool (a group of images that share blocks) content is or was stored, and under which key. */
export interface Provenance {
  readonly pool: string;
  readonly account: AccountRegion['account'];
  readonly dataKey?: Pick<ImageKey, 'keyArn' | 'materialId'>;
}

/** The members that volumes and snapshots share. */
export interface ImageRecord extends AccountRegion {
  readonly id: string;
  /**
   * The id of the image's pool, which is the id of the first image with this data key. The images of a pool
   * share blocks, even across accounts.
   */
  readonly pool: string;
  /** In GiB. */
  readonly size: number;
  /** In milliseconds since the epoch. */
  readonly created: number;
  readonly tags: readonly Tag[];
  /** Absent if the image is not encrypted. */
  readonly dataKey?: ImageKey;
  /** The sources of its content, oldest first, for the custody report. */
  readonly earlier: readonly Provenance[];
  /** A `pending` image is incomplete, and one in `error` can only be deleted. */
  readonly state: 'pending' | 'ready' | 'error';
  readonly stateMessage?: string;
  /**
   * Present while blocks are copied from the image `source-<id>`, a clone of the source. `next` is a block
   * index.
   */
  readonly copy?: { readonly sourceKey?: ImageKey; readonly grants: readonly Grant[]; readonly next: number };
}

/** Returns the ARNs of the KMS keys that an image needs, including that of an unfinished copy's source. */
export const keysOfImage = ({ dataKey, copy }: Pick<ImageRecord, 'dataKey' | 'copy'>): readonly string[] =>
  [...new Set([dataKey?.keyArn, copy?.sourceKey?.keyArn])].filter((arn) => typeof arn === 'string');

/** A user, role or root user that has a connection key. */
export interface KeyHolder {
  /** Its ARN when it got the key. */
  readonly arn: string;
  /** Its unique id, or the account id of a root user. A key from 0.9.0 lacks it until it is first checked. */
  readonly id?: string;
}

/** The record of a pre-shared key with which a client connects to an attached volume. It has no secret. */
export interface ConnectionKey {
  readonly number: number;
  readonly holder: KeyHolder;
  /** If the holder is a role: the users and roles through which its session was obtained. */
  readonly via?: readonly KeyHolder[];
  /** The request that obtained the key. Absent for a key from 0.9.0. */
  readonly request?: StoredRequest;
  /** Set once the client has asked for another key in its place. */
  readonly isReplaced?: true;
  /** Set when the key is suspended because its credential has expired, was revoked or was deleted. */
  readonly cannotResume?: true;
}

export interface Attachment {
  /** A new id for each AttachVolume call. */
  readonly id: string;
  readonly instanceId: string;
  readonly device: string;
  readonly time: number;
  readonly state: 'attached' | 'detaching';
  /**
   * Random bytes in base64. The pre-shared keys with which clients connect are derived from them and from the
   * data key, or for an unencrypted volume from a secret of the key engine.
   */
  readonly salt: string;
  readonly grants: readonly Grant[];
  /** The id of the attachment's row in `slotTable`, which limits the number of attachments. */
  readonly slot: string;
  /** The connection keys, by ascending number: see key-holders.ts. */
  readonly keys?: readonly ConnectionKey[];
  /** The number of the next key. */
  readonly nextKey?: number;
  /** The ARN of the holder of each key that 0.9.0 issued. An empty text stands for a key that no one got. */
  readonly keyHolders: readonly string[];
  /** The keys that the volume host refuses for now. The list with the highest version counts. */
  readonly suspension?: {
    readonly numbers: readonly number[];
    readonly version: number;
    /** Whether the volume host has yet to confirm this list. */
    readonly isPending: boolean;
  };
  /** The revoked keys that `keys` or `keyHolders` still lists. The volume host never gets them again. */
  readonly revoked?: readonly number[];
  /** The revoked keys that the volume host may still accept. */
  readonly revoking?: readonly number[];
  /** The number of the seal rotation that replaced the salt after a theft of the server. */
  readonly sealGeneration?: number;
}

/** These values are stored and reported, but do not change how fast a volume is. */
export interface Performance {
  readonly type: string;
  readonly iops?: number;
  readonly throughput?: number;
}

export interface VolumeRecord extends ImageRecord {
  readonly zone: string;
  readonly performance: Performance;
  readonly snapshotId?: string;
  readonly attachment?: Attachment;
  /**
   * The last ModifyVolume, with the values from before it. `ended` is set once the image has grown to the new
   * size.
   */
  readonly modification?: Pick<VolumeRecord, 'size' | 'performance'> & {
    readonly started: number;
    readonly ended?: number;
  };
}

export interface SnapshotRecord extends ImageRecord {
  /** As on AWS, it is `vol-ffffffff` unless CreateSnapshot made the snapshot. */
  readonly volumeId: string;
  readonly description: string;
  /** The ids of the other accounts that may read the snapshot. */
  readonly sharedWith: readonly string[];
  /** Present if StartSnapshot made the snapshot. */
  readonly upload?: { readonly timeoutMs: number };
}

const common = {
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  // Access or the custody report depends on these rows, so the audit log tracks their state.
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  // Each row counts towards its account's storage limit.
  charges: toAccountOfId,
} as const;

/**
 * The options of the two tables whose rows have disk images. The volume host owns the files, so the rows list
 * no files. `files` is still defined, so that the reset of a `--dev` server calls the service's `free`.
 */
const image = {
  ...common,
  files: { of: () => [] },
  charges: {
    of: ({ value: { account, size } }: { readonly value: ImageRecord }) => ({
      account,
      provisionedBytes: size * GIB,
    }),
    // An account finds its own disks by their ids, so only the disks of other accounts are tallied.
    keyTallies: ({ id, value }: { readonly id: string; readonly value: ImageRecord }) =>
      keysOfImage(value).flatMap((arn) =>
        accountInArn(arn) === value.account ? [] : keyTalliesOfData(arn, id),
      ),
  },
} as const;

/** Ids are `<account>/<region>/<volume id>`. */
export const volumeTable = defineRenewedTable<VolumeRecord>({
  ...image,
  name: 'volume',
  // After a theft, the server replaces only the pre-shared keys. The owner must replace the data key, as for
  // a snapshot.
  secret: { kind: 'data-key', renewal: 'by-server' },
});
/** Ids are `<account>/<region>/<snapshot id>`. */
export const snapshotTable = defineTable<SnapshotRecord>({
  ...image,
  name: 'snapshot',
  secret: {
    kind: 'data-key',
    renewal: { byOwner: 'Images share blocks under it. Its account copies the snapshot to another KMS key.' },
  },
});

/** The snapshots that are shared with an account. Ids are `<that account>/<region>/<snapshot id>`. */
export const shareTable = defineIndex<{ readonly owner: AccountRegion['account'] }>({
  ...common,
  name: 'snapshot-share',
  charges: 'none',
  sources: [
    indexSource(snapshotTable, ({ value: { account: owner, region, id, sharedWith } }) =>
      sharedWith.map((account) => [`${account}/${region}/${id}`, { owner }]),
    ),
  ],
});

/** The devices that are in use. Ids are `<account>/<region>/<instance id>/<device>`. */
export const deviceTable = defineIndex<{ readonly volumeId: string }>({
  ...common,
  name: 'volume-device',
  charges: 'none',
  sources: [
    indexSource(volumeTable, ({ value }) =>
      value.attachment ? [[deviceRowId(value, value.attachment), { volumeId: value.id }]] : [],
    ),
  ],
});

export const deviceRowId = (
  scope: AccountRegion,
  { instanceId, device }: Pick<Attachment, 'instanceId' | 'device'>,
) => `${accountRegionPrefix(scope)}${instanceId}/${device}`;

/** The slots that enforce each account's limit on attachments. Ids are `<account>/<number>`. */
export const slotTable = defineIndex<{ readonly volumeId: string }>({
  ...common,
  name: 'attachment-slot',
  charges: 'none',
  sources: [
    indexSource(volumeTable, ({ value: { id, attachment } }) =>
      attachment ? [[attachment.slot, { volumeId: id }]] : [],
    ),
  ],
  sinceSchema: 16,
});

/** Recent calls of CreateVolume and StartSnapshot. Ids are `<account>/<region>/<hash of the ClientToken>`. */
export const requestTable = defineTable<{ readonly volumeId: string; readonly inputHash: string }>({
  ...common,
  name: 'volume-request',
});

/** The time until which a pool's blocks were backed up, or null if they still are. Row ids are pool ids. */
export const backedUpPoolTable = defineTable<{ readonly until: number | null }>({
  ...common,
  name: 'backed-up-pool',
  charges: 'none',
  backup: 'async',
  isDeciding: false,
  onReset: 'keep',
});

export interface EncryptionDefaults {
  readonly isEnabled: boolean;
  /** The default KMS key. If absent, it is `alias/aws/ebs`. */
  readonly keyArn?: string;
}

/** Ids are `<account>/<region>/`. Only `findDefaults` knows whether a row's `isEnabled` is in effect. */
export const defaultsTable = defineTable<EncryptionDefaults>({ ...common, name: 'volume-defaults' });
