/** The problems of the seal. */

import type { CallSeal, SealState } from '../../keys/seal/state.ts';
import type { Problems } from '../platform/service/problems.ts';
import { listed } from '../platform/service/problems.ts';

export const sealProblems = {
  read: ({ seal }) => seal({ call: 'describe' }),
  kinds: {
    Sealed: {
      level: 'unready',
      minutes: 2,
      summary: 'The server is sealed, and waits for its custodians or for the program of a slot.',
      advice:
        '`lockholm seal show` says what it waits for. Custodians send their shares with `lockholm seal unseal`.',
      // A sealed server has no front, so the supervisor reports this (server/supervisor/sealed.ts).
      detect: () => undefined,
    },
    SealSlotFailing: {
      level: 'critical',
      // The slots are tried hourly, so the alert needs two failures in a row.
      minutes: 65,
      summary: 'The program or device of a slot does not open the seal, so the next start may stay sealed.',
      advice:
        '`lockholm seal show --check` tries it again, and says why it fails. Do not restart the server until it works, ' +
        'or until another slot is added and proved.',
      detect: (_, state) =>
        listed(state?.Slots.filter(({ Problem }) => Problem !== undefined).map(({ Id }) => Id)),
    },
  },
} satisfies Problems<{ readonly seal: CallSeal }, SealState>;
