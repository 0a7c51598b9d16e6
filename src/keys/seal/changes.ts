/**
 * Builds a new or changed seal in memory: it adds or removes a slot, or rotates the root key. The seal is the
 * file that protects the root key, and each slot is one unseal method.
 *
 * A bad change could lock the operator out, so each function first verifies that the result can be unsealed.
 * No function here writes a file.
 *
 * A slot's key is stored in the file, is printed by a *program* (the operator's command, or a helper for a
 * PKCS #11 token), or is split into shares for a *quorum* of people. The seal's *generation* rises with each
 * rotation.
 */
import { timingSafeEqual } from 'node:crypto';
import { messageOf } from '@lockholm/base/errors';
import {
  closeSeal,
  newFileSlot,
  newSalt,
  type ProgramSlot,
  type SealDocument,
  type SealHeader,
  type SealKeys,
  type Slot,
  wrapRoot,
} from './file/document.ts';
import { SealError } from './file/error.ts';
import { requireOpened } from './file/file.ts';
import { newQuorumSlot } from './file/quorum.ts';
import { newSealKeys } from './file/root-keys.ts';
import { runSlotProgram, type SealSettings, SLOT_KEY_SIZE, type SlotInput } from './program.ts';
import type { NewSlot, SealChange } from './state.ts';

/** A seal together with its decrypted keys. */
export interface OpenSeal {
  readonly seal: SealDocument;
  readonly keys: SealKeys;
}

/** Builds the seal document for a header and keys, and returns it with those keys. */
export const closed = (header: SealHeader, keys: SealKeys): OpenSeal => ({
  seal: closeSeal(header, keys),
  keys,
});

/** Returns the seal with one change applied. Rejects with SealError. */
export function changeSeal(open: OpenSeal, asked: SealChange, settings: SealSettings): Promise<OpenSeal> {
  if (asked.change === 'add') return addSlot(open, asked.slot, settings);
  return asked.change === 'remove' ? removeSlot(open, asked.id, settings) : rotate(open, settings);
}

/** The kind of machine that has the seal. */
export type SealPlace = 'server' | 'key-host';

/** Returns a new seal with one slot. */
export async function firstSeal(
  kind: 'file' | ProgramSlot['kind'],
  settings: SealSettings,
  place: SealPlace = 'server',
): Promise<OpenSeal> {
  const keys = newSealKeys();
  const slot =
    kind === 'file'
      ? newFileSlot(keys.root)
      : await newProgramSlot({ kind, isOffDisk: false }, keys, settings);
  const header = { generation: 1, slots: [slot], removed: [] };
  return closed(place === 'key-host' ? { ...header, keyHostSince: 1 } : header, keys);
}

/** Unseals by running the program of a slot. Rejects with SealError. */
export async function openByProgram(
  seal: SealDocument,
  slot: ProgramSlot,
  settings: SealSettings,
  signal?: AbortSignal,
): Promise<SealKeys> {
  return requireOpened(seal, slot, await runSlotProgram(slot, settings, signal));
}

/**
 * Adds a slot. Only one program of each kind can be configured, so a new slot of that kind replaces the old
 * slot.
 */
async function addSlot({ seal, keys }: OpenSeal, asked: NewSlot, settings: SealSettings): Promise<OpenSeal> {
  const slot = await newSlot(asked, { seal, keys }, settings);
  const { slots, removed } = withoutSlot(seal, slot.id);
  return closed({ ...seal, slots: [...slots, slot], removed }, keys);
}

async function newSlot(asked: NewSlot, { seal, keys }: OpenSeal, settings: SealSettings): Promise<Slot> {
  const { Kind: kind, OffDisk: isOffDisk = false, Threshold: threshold = 0, Holders = [] } = asked;
  if (kind === 'file') return newFileSlot(keys.root);
  if (kind !== 'quorum') {
    const replaces = seal.slots.find((slot) => slot.kind === kind);
    return newProgramSlot({ kind, isOffDisk }, keys, settings, { replaces });
  }
  const earlier = [...seal.slots, ...seal.removed].filter((each) => each.kind === kind).length;
  const holders = Holders.map(({ Name, Recipient }) => ({ name: Name, recipient: Recipient }));
  return newQuorumSlot({ id: `quorum-${earlier + 1}`, threshold, isProved: false }, holders, keys.root);
}

/**
 * Creates a slot whose key a program prints. The program is run a second time, to verify that it prints the
 * same key. A command is also run with another salt, to detect whether its key is fixed.
 */
async function newProgramSlot(
  { kind, isOffDisk }: Pick<ProgramSlot, 'kind' | 'isOffDisk'>,
  { root }: SealKeys,
  settings: SealSettings,
  earlier: Pick<SlotInput, 'replaces'> = {},
): Promise<ProgramSlot> {
  const salt = newSalt();
  const printed: Buffer[] = [];
  const run = async (input: Partial<SlotInput>): Promise<Buffer> => {
    const output = await runSlotProgram({ kind, salt, ...input }, settings);
    printed.push(output);
    return output;
  };
  try {
    const first = await run(earlier);
    const key = kind === 'command' ? first : first.subarray(0, SLOT_KEY_SIZE);
    const { deviceWrapped }: Partial<SlotInput> =
      kind === 'command' ? {} : JSON.parse(first.toString('utf8', SLOT_KEY_SIZE));
    const device = deviceWrapped ? { deviceWrapped } : {};
    if (!isSameKey(key, await run(device)))
      throw new Error('its program printed two different keys for the same salt');
    const isFixed = kind === 'command' && isSameKey(key, await run({ salt: newSalt() }));
    return { id: kind, kind, isOffDisk, isFixed, ...device, ...wrapRoot(key, salt, root) };
  } catch (error) {
    throw new SealError('refused', `The slot ${kind} cannot be created: ${messageOf(error)}.`, error);
  } finally {
    for (const key of printed) key.fill(0);
  }
}

const isSameKey = (a: Buffer, b: Buffer): boolean => a.length === b.length && timingSafeEqual(a, b);

/** Removes a slot. Rejects with SealError unless one of the remaining slots is known to work. */
async function removeSlot({ seal, keys }: OpenSeal, id: string, settings: SealSettings): Promise<OpenSeal> {
  const rest = withoutSlot(seal, id);
  const problems: string[] = [];
  for (const slot of rest.slots) {
    const problem = await problemOf(seal, slot, settings);
    if (problem === undefined) return closed({ ...seal, ...rest }, keys);
    problems.push(`${slot.id}: ${problem}`);
  }
  const advice = problems.join('; ') || 'add another one first';
  throw new SealError(
    'refused',
    `The slot ${id} stays, because no other slot has been verified (${advice}).`,
  );
}

function withoutSlot(
  { slots, removed, generation }: SealHeader,
  id: string,
): Pick<SealHeader, 'slots' | 'removed'> {
  const gone = slots.filter((slot) => slot.id === id).map((slot) => formerSlot(slot, generation));
  return { slots: slots.filter((slot) => slot.id !== id), removed: [...removed, ...gone] };
}

/** Returns the record that the seal keeps of a removed slot. */
export const formerSlot = (slot: Slot, generation: number): SealHeader['removed'][number] => ({
  id: slot.id,
  kind: slot.kind,
  generation,
  isOffDisk: 'isOffDisk' in slot && slot.isOffDisk,
});

/** Returns why the slot cannot be relied on now, or undefined if it can. */
async function problemOf(
  seal: SealDocument,
  slot: Slot,
  settings: SealSettings,
): Promise<string | undefined> {
  if (slot.kind === 'file') return undefined;
  if (slot.kind === 'quorum')
    return slot.isProved
      ? undefined
      : `${slot.threshold} of its share holders must run \`lockholm seal unseal\` once`;
  return openByProgram(seal, slot, settings).then(() => undefined, messageOf);
}

/**
 * Replaces the root key, and gives every slot a new key. New shares are encrypted to the same recipients, so
 * no share holder has to be present.
 */
async function rotate({ seal, keys: before }: OpenSeal, settings: SealSettings): Promise<OpenSeal> {
  const keys = newSealKeys(before);
  const slots: Slot[] = [];
  for (const slot of seal.slots) {
    if (slot.kind === 'file') slots.push(newFileSlot(keys.root));
    else if (slot.kind === 'quorum') slots.push(await newQuorumSlot(slot, slot.shares, keys.root));
    else {
      // Check the old slot first. Otherwise a changed setting would silently move the slot to another
      // program.
      const problem = await problemOf(seal, slot, settings);
      if (problem !== undefined)
        throw new SealError(
          'refused',
          `The slot ${slot.id} does not open (${problem}). Repair or remove it first.`,
        );
      slots.push(await newProgramSlot(slot, keys, settings, { replaces: slot }));
    }
  }
  return closed({ ...seal, generation: seal.generation + 1, slots }, keys);
}
