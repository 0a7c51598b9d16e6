import type { CallSeal, SealState, SlotState } from '../../src/keys/seal/state.ts';

export const slotState = (Kind: SlotState['Kind'], more: Partial<SlotState> = {}): SlotState => ({
  Id: Kind,
  Kind,
  OffDisk: false,
  Fixed: false,
  Proved: true,
  ...more,
});

/** Stands in for the supervisor, with an open seal that has a file slot. */
export const describedSeal =
  (Path: string, more: Partial<SealState> = {}): CallSeal =>
  async () => ({
    Path,
    Sealed: false,
    Generation: 1,
    Rotating: false,
    Slots: [slotState('file')],
    RemovedSlots: [],
    Retired: [],
    ...more,
  });
