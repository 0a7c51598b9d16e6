/**
 * The status of the seal as the operator sees it, and the requests that the API process sends to the
 * supervisor, which alone unseals. The seal is the file that protects the root key, and each of its slots is
 * one unseal method.
 */
import { dirname } from 'node:path';
import {
  count,
  flag,
  listOf,
  oneOf,
  structure,
  text,
  type ValueOf,
} from '@lockholm/base/aws/operator-shapes';

const kind = oneOf('file', 'command', 'pkcs11', 'quorum');
const formerSlot = structure({ Id: text, Kind: kind, Generation: count, OffDisk: flag });
const slot = structure(
  {
    Id: text,
    Kind: kind,
    /**
     * Whether the operator declared that a copy of the machine's disks is not enough to unseal with this
     * slot.
     */
    OffDisk: flag,
    /** Whether the slot's program prints the same key for all generations. */
    Fixed: flag,
    /** False for a quorum slot until its share holders have unsealed with it once. */
    Proved: flag,
    Threshold: count,
    /** The share holders of a quorum slot. `Share` is encrypted to `Recipient`, an age public key. */
    Holders: listOf(structure({ Name: text, Recipient: text, Share: text, Received: flag })),
    /** Why its program failed at the last attempt. */
    Problem: text,
  },
  ['Threshold', 'Holders', 'Problem'],
);

export const sealShape = structure(
  {
    Path: text,
    /** Why the next start could not open the data with the seal's file. */
    FileProblem: text,
    Sealed: flag,
    /** Starts at 1, and rises with each rotation of the root key. */
    Generation: count,
    Rotating: flag,
    Rotated: text,
    Slots: listOf(slot),
    RemovedSlots: listOf(formerSlot),
    /** The seals of earlier generations that are still beside this one, or in the data folder. */
    Retired: listOf(structure({ Path: text, Slots: listOf(formerSlot) })),
    /**
     * Set while the seal has a change that is not known to be saved off the machine: the generation of the
     * last saved copy. A machine without a recovery folder never sets it.
     */
    LastSavedGeneration: count,
    /** Set while the seal is saved in another place, but not in the recovery folder, which a restore reads. */
    IsSavedElsewhere: flag,
    /**
     * Other files in the data folder whose names begin with `seal`, such as one that was copied instead of
     * moved.
     */
    Copies: listOf(structure({ Path: text, Slots: listOf(formerSlot) })),
    /** On a node of a high-availability cluster, the changed seal that the operator has yet to install. */
    Next: structure({ Path: text, Generation: count, Slots: listOf(formerSlot) }),
    OpenedBy: structure({ Slot: text, Holders: listOf(text) }),
    /**
     * Set on a server whose seal is on a key host. All paths then have the form `HOST:/path`. With `Problem`,
     * the key host is unavailable, and the rest is the last known state. `KeyId` identifies the pre-shared
     * key, and is not secret. `IsLocal` means that the key host was reached at an address of the server's
     * machine.
     */
    KeyHost: structure({ Address: text, KeyId: text, IsLocal: flag, Problem: text }, ['Problem']),
    /**
     * On a key host, the first generation whose root key was created on a key host. It is absent for a seal
     * that was moved from a server and not rotated since.
     */
    KeyHostSince: count,
  },
  [
    'FileProblem',
    'Rotated',
    'LastSavedGeneration',
    'IsSavedElsewhere',
    'Copies',
    'Next',
    'OpenedBy',
    'KeyHost',
    'KeyHostSince',
  ],
);
export type SealState = ValueOf<typeof sealShape>;
export type SlotState = SealState['Slots'][number];

const shareHolder = structure({
  Name: { type: 'string', pattern: '[a-z][a-z0-9._@-]{0,63}' },
  Recipient: { type: 'string', pattern: 'age1[a-z0-9]{1,2000}' },
});
export const newSlotShape = structure(
  { Kind: kind, OffDisk: flag, Threshold: count, Holders: { ...listOf(shareHolder), max: 24 } },
  ['OffDisk', 'Threshold', 'Holders'],
);
export type NewSlot = ValueOf<typeof newSlotShape>;

export type SealChange =
  | { readonly change: 'add'; readonly slot: NewSlot }
  | { readonly change: 'remove'; readonly id: string }
  | { readonly change: 'rotate' };

/**
 * A request to the supervisor.
 * - `check`: runs the program of each slot, and records any failure.
 * - `prepare`: builds the changed seal and verifies that it unseals, but writes nothing. It needs a permit, a
 *   file in which the operator's command has stated the change (permit.ts).
 * - `apply`: consumes the permit, and writes the prepared seal. After a rotation, the supervisor restarts the
 *   API process and the engines. A cluster node only writes `Next`, and keeps running with its current seal.
 *   If several callers share the seal, `expected` is the change that this caller has prepared.
 * - `finish-rotation`: drops the former root key, and keeps the secrets that it derived for these HSM
 *   families (a family is a cluster and the clusters restored from its backups).
 */
export type SealRequest =
  | { readonly call: 'describe' }
  | { readonly call: 'check' }
  | { readonly call: 'backup-key' }
  | { readonly call: 'share'; readonly share: string }
  | ({ readonly call: 'prepare' } & SealChange)
  | { readonly call: 'apply'; readonly expected?: SealChange }
  | { readonly call: 'finish-rotation'; readonly families: readonly string[] };

/** The most HSM families that a rotation keeps. Each adds about 100 bytes to the seal. */
export const MAX_FAMILIES = 10_000;

/** The key that encrypts backups, in base64, and the generation of the seal that it is derived from. */
export interface BackupKey {
  readonly generation: number;
  readonly key: string;
}

/** The seal's status after a request. Only the reply to `backup-key` has `BackupKey`. */
export type SealReply = SealState & { readonly BackupKey?: BackupKey };

/**
 * Resolves with the state after the call. Rejects with ServiceError `SealException`, with advice for the
 * operator.
 */
export type CallSeal = (request: SealRequest) => Promise<SealReply>;

/** Describes a slot, as in "2 of ana, ben, cho". */
export function slotDescription({ Kind, Threshold, Holders = [] }: NewSlot): string {
  if (Kind === 'file') return 'anyone who can read the seal';
  if (Kind === 'quorum') return `${Threshold} of ${Holders.map(({ Name }) => Name).join(', ')}`;
  return Kind === 'command'
    ? 'anyone who can run the program of the setting seal-command'
    : 'anyone with the device and the PIN of the setting seal-pkcs11';
}

/** Describes the share holders that a quorum still needs, as in "1 more of ben, cho". */
export function missingShares({ Threshold = 0, Holders = [] }: SlotState): string {
  const missing = Holders.filter(({ Received }) => !Received).map(({ Name }) => Name);
  return `${Threshold - (Holders.length - missing.length)} more of ${missing.join(', ')}`;
}

/**
 * The status text while sealed. Health checks show it to any client, so it names no slot and no share holder.
 */
export const SEALED_SUMMARY =
  'The server is sealed, and waits for its share holders or for the program of a slot.';

export const SHARES_TO_KEY_HOST =
  'The seal is on a key host, and this machine must not see a share. Run `lockholm seal unseal` there.';

/** Describes what a sealed server or key host is waiting for. */
export function waitingFor({ Slots, KeyHost }: SealState): string {
  const ways = Slots.map((slot) =>
    slot.Kind === 'quorum'
      ? `${missingShares(slot)} to run \`lockholm seal unseal\`${KeyHost ? ' there' : ''}`
      : `the slot ${slot.Id} (${slot.Problem ?? 'its program has not finished'})`,
  );
  return `The ${KeyHost ? `key host ${KeyHost.Address}` : 'server'} is sealed. It waits for ${ways.join(', or for ')}.`;
}

/**
 * Whether the current seal, an earlier version of it since the last rotation, or another seal file has its
 * key in plaintext.
 */
const hasPlaintextKey = (state: SealState): boolean =>
  openingSlots(state).some(({ Kind }) => Kind === 'file');

/**
 * Whether the seal in `folder`, an earlier one there, or a removed slot leaves a root key in plaintext in
 * that folder.
 */
export const hasPlaintextKeyIn = (folder: string, state: SealState): boolean =>
  dirname(state.Path) === folder
    ? hasPlaintextKey(state)
    : otherSeals(state).some(
        ({ Path, Slots }) => dirname(Path) === folder && Slots.some(({ Kind }) => Kind === 'file'),
      );

/** Returns the files other than the seal itself that hold a root key. */
export const otherSeals = ({ Retired, Copies = [], Next }: SealState): SealState['Retired'] => [
  ...Retired,
  ...Copies,
  ...(Next ? [Next] : []),
];

/**
 * Returns every slot that yields a root key here: the current slots, those removed since the last rotation,
 * and those of other seal files.
 */
export const openingSlots = (state: SealState) => [
  ...state.Slots,
  ...state.RemovedSlots.filter((each) => each.Generation === state.Generation),
  ...otherSeals(state).flatMap((each) => each.Slots),
];

/** The part of a recovery point that the seal must decrypt for a restored server to start. */
export interface SealedRecoveryPoint {
  readonly generation: number;
  /** Milliseconds since the Unix epoch. */
  readonly time: number;
  /**
   * The server's internal keys, encrypted under the root key (docs/internals/formats/keys.md#domain-state).
   */
  readonly domainState: Uint8Array;
  /** Whether the rows are encrypted, so that the restore itself needs the seal. */
  readonly isEncrypted?: boolean;
}

/** Returns the path at which a rotation keeps the seal of an earlier generation. */
export const retiredPath = (path: string, generation: number): string => `${path}.generation-${generation}`;
