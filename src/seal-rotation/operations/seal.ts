/**
 * The operator's operations on the seal, which describe it, unseal it, rotate its root key, and add or remove
 * a *slot* (one way to unseal): docs/deployment/seal-and-auto-unseal.md.
 */

import { flag, structure } from '@lockholm/base/aws/operator-shapes';
import { isAgeRecipient } from '@lockholm/base/crypto/age';
import { validationError } from '@lockholm/base/errors';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import {
  type CallSeal,
  MAX_FAMILIES,
  type NewSlot,
  newSlotShape,
  type SealChange,
  type SealState,
  sealShape,
  slotDescription,
} from '@lockholm/keys/seal/state';
import { reportTheft } from '@lockholm/platform/auth/theft';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { copyEventTo } from '@lockholm/platform/service/custodians/copy-event';
import {
  type Description,
  type OperatorCall,
  operatorOperation,
} from '@lockholm/platform/service/operator/operation';
import { markStolen } from '../renewal.ts';
import { hsmFamilies } from '../rotation.ts';

/** What a change of the seal involves beyond this API process. */
export interface SealChanges {
  /** Sentences that are added to the description of each change. */
  readonly effects: readonly string[];
  /** Records the changed seal for the custody reports of all nodes. */
  announce(): Promise<void>;
}

export interface SealParts {
  readonly seal: CallSeal;
  readonly rows: Rows;
  readonly sealChanges: SealChanges;
  /** Whether the server was restored from a backup, and has not been promoted. */
  isRestoredCopy(): Promise<boolean>;
  /** Rejects if a database row is damaged, because a rotation would make its repair impossible. */
  checkRows(): Promise<void>;
  /** Returns what to do first if the local CA's key is lost, because a rotation deletes its stored copy. */
  findAuthorityProblem(): Promise<string | undefined>;
  /** Names the last copies in the backup that only the present seal can read, if there are any. */
  findLastCopies(): Promise<string | undefined>;
}

const MAX_SLOTS = 8;

export function sealOperations(parts: SealParts) {
  const { seal, rows, sealChanges, isRestoredCopy, checkRows } = parts;
  const changes = new TaskQueue();
  const describe = async (change: SealChange): Promise<Description> => {
    // Refuse the change on a restored server that is not promoted. It may share its seal with the real
    // server, and may have older rules for multi-party approval.
    if (await isRestoredCopy())
      throw validationError(
        'A restored copy does not change its seal. To promote it, run lockholm recover first.',
      );
    const state = await seal({ call: 'describe' });
    const effects = await effectsOf(change, state);
    const slot = change.change === 'add' ? change.slot.Kind : change.change === 'remove' && change.id;
    // An approval is bound to this count, so that it becomes void once this slot has been removed again.
    const removals = state.RemovedSlots.filter(({ Id, Kind }) => Id === slot || Kind === slot).length;
    return {
      effects: [...effects, ...sealChanges.effects],
      accounts: 'all',
      boundTo: [removals],
    };
  };
  /**
   * Applies a change. The change is recorded in the audit log, and its approval is marked as used, before the
   * seal is written.
   */
  const run = (change: SealChange, call: OperatorCall, rowsChange: RowsChange = {}): Promise<SealState> =>
    changes.run(async () => {
      await describe(change);
      await seal({ call: 'prepare', ...change });
      await call.commit(rowsChange);
      const state = await seal({ call: 'apply' });
      await sealChanges.announce();
      return state;
    });
  return [
    operatorOperation({
      name: 'DescribeSeal',
      input: structure({ Check: flag }, ['Check']),
      output: sealShape,
      readOnly: true,
      audit: [],
      run: ({ Check }) => seal({ call: Check ? 'check' : 'describe' }),
    }),
    operatorOperation({
      name: 'Unseal',
      input: structure({ Share: { type: 'string', max: 1024, sensitive: true } }),
      output: sealShape,
      readOnly: false,
      audit: [],
      run: ({ Share: share }) => changes.run(() => seal({ call: 'share', share })),
    }),
    operatorOperation({
      name: 'AddSealSlot',
      input: newSlotShape,
      output: sealShape,
      readOnly: false,
      approval: { describe: (slot) => describe({ change: 'add', slot }) },
      audit: ['Kind', 'OffDisk', 'Threshold', 'Holders'],
      run: (slot, call) => run({ change: 'add', slot }, call),
    }),
    operatorOperation({
      name: 'RemoveSealSlot',
      input: structure({ Id: { type: 'string', pattern: '[a-z0-9-]{1,32}' } }),
      output: sealShape,
      readOnly: false,
      approval: { describe: ({ Id: id }) => describe({ change: 'remove', id }) },
      audit: ['Id'],
      run: ({ Id: id }, call) => run({ change: 'remove', id }, call),
    }),
    operatorOperation({
      name: 'RotateSeal',
      input: structure({ Stolen: flag, LeaveLastCopies: flag }, ['Stolen', 'LeaveLastCopies']),
      output: sealShape,
      readOnly: false,
      approval: {
        async describe({ Stolen, LeaveLastCopies }) {
          const found = await describe({ change: 'rotate' });
          if (!LeaveLastCopies) await requireNoLastCopies(parts);
          const effects = [
            ...(Stolen ? THEFT_EFFECTS : []),
            ...(LeaveLastCopies ? [LEAVES_LAST_COPIES] : []),
          ];
          return { ...found, effects: [...found.effects, ...effects] };
        },
      },
      audit: ['Stolen', 'LeaveLastCopies'],
      async run({ Stolen, LeaveLastCopies }, call) {
        // Read the HSM clusters' rows now. The rotation cannot end without them, so a damaged row must stop
        // it before it begins.
        if ((await hsmFamilies(rows)).length > MAX_FAMILIES)
          throw validationError(`A seal cannot be rotated with more than ${MAX_FAMILIES} clusters of HSMs.`);
        // Skip the check for damaged rows after a theft. An attacker who can write to the database must not
        // be able to keep the stolen seal in use.
        if (!Stolen) await checkRows();
        const problem = await parts.findAuthorityProblem();
        if (problem !== undefined) throw validationError(`The seal was not rotated. ${problem}`);
        if (!LeaveLastCopies) await requireNoLastCopies(parts);
        return run({ change: 'rotate' }, call, Stolen ? await announceTheft(call, rows) : {});
      },
    }),
  ];
}

async function requireNoLastCopies({ findLastCopies }: SealParts): Promise<void> {
  const named = await findLastCopies();
  if (named !== undefined)
    throw validationError(
      `The seal was not rotated. The new seal could not read the backup's bucket, which may have the last copy of ${named}.\n` +
        'First unlock, reconnect or restore that, as lockholm status describes, or have its owner delete it.\n' +
        'To rotate now, add --leave-last-copies, and keep the earlier seal. lockholm status then shows how to carry the copies over, or give them up.',
    );
}

const LEAVES_LAST_COPIES = 'Rotate even if the backup has last copies that only the earlier seal can read.';

const THEFT_EFFECTS = [
  'Record that the seal and the data were stolen, and tell every account. That cannot be undone.',
  'End the connections to all volumes.',
];

/**
 * Returns the change that records a compromise, and copies the event to every account's log. The event of an
 * approved call is copied to all accounts anyway.
 */
const announceTheft = async (call: OperatorCall, rows: Rows): Promise<RowsChange> =>
  joinChanges(
    await reportTheft(rows, call.time),
    await markStolen(rows),
    call.approved ? {} : await copyEventTo('all', call, rows),
  );

/**
 * Describes the effects of a change, for its approvers. Throws ValidationException for a change that cannot
 * be made.
 */
async function effectsOf(asked: SealChange, { Slots, Generation }: SealState): Promise<readonly string[]> {
  if (asked.change === 'rotate')
    return [
      `Replace the root key of generation ${Generation} of the seal, and the domain, row and session keys.`,
      'Serve no requests until that is complete, and end all STS sessions and import tokens.',
      'Replace the connection keys of unencrypted volumes.',
    ];
  if (asked.change === 'remove') {
    const slot = Slots.find(({ Id }) => Id === asked.id);
    if (slot === undefined)
      throw validationError(
        `There is no slot ${asked.id}. The seal has: ${Slots.map(({ Id }) => Id).join(', ')}.`,
      );
    return [`Remove the slot ${slot.Id} from the seal, which lets ${slotDescription(slot)} open it.`];
  }
  const { slot } = asked;
  await checkNewSlot(slot);
  const isReplacing = Slots.some(({ Id }) => Id === slot.Kind);
  if (!isReplacing && Slots.length >= MAX_SLOTS)
    throw validationError(`A seal has at most ${MAX_SLOTS} slots.`);
  return [
    `Add a ${slot.Kind} slot to the seal, so that ${slotDescription(slot)} can open it, and with it every key of this server.`,
    ...(slot.Holders ?? []).map(({ Name, Recipient }) => `Encrypt the share of ${Name} to ${Recipient}.`),
    ...(slot.OffDisk ? ['Declare that a copy of this machine’s disks is not enough to open the slot.'] : []),
    ...(isReplacing ? [`Remove the present slot ${slot.Kind}.`] : []),
  ];
}

async function checkNewSlot({ Kind, OffDisk, Threshold, Holders = [] }: NewSlot): Promise<void> {
  if (OffDisk && (Kind === 'file' || Kind === 'quorum'))
    throw validationError('Only a command or pkcs11 slot can be declared off the disk.');
  if (Kind !== 'quorum') {
    if (Threshold !== undefined || Holders.length > 0)
      throw validationError('Only a quorum has share holders.');
    return;
  }
  if (Threshold === undefined || Threshold < 2 || Threshold > Holders.length)
    throw validationError('The threshold must be at least 2, and at most the number of share holders.');
  for (const [i, { Name, Recipient }] of Holders.entries()) {
    if (!(await isAgeRecipient(Recipient)))
      throw validationError(`The recipient of ${Name} is not a public key from age-keygen.`);
    if (Holders.slice(0, i).some((other) => other.Name === Name || other.Recipient === Recipient))
      throw validationError(`The name or the recipient of ${Name} is listed twice.`);
  }
}
