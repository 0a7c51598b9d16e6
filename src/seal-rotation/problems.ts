/** Detects the health problems of the seal, for `lockholm status` and the alerts. */

import type { Clock } from '@lockholm/base/clock';
import { type CallSeal, SEALED_SUMMARY, type SealState } from '@lockholm/keys/seal/state';
import { findPendingRenewal } from '@lockholm/platform/database/pending-renewal';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { Problems } from '@lockholm/platform/service/problems';
import { listed } from '@lockholm/platform/service/problems';

/**
 * How long the renewal of the server's own secrets after a rotation of the seal may take before it is a
 * problem.
 */
const RENEWAL_MS = 5 * 60_000;

export const sealProblems = {
  async read({ seal, rows, clock }) {
    const state = await seal({ call: 'describe' });
    // Other problems report a database that cannot be read.
    const renewal = await findPendingRenewal(rows).catch(() => undefined);
    const isLate = renewal !== undefined && clock.now() - renewal.time > RENEWAL_MS;
    return { ...state, lateRenewal: isLate ? renewal.obstacle : undefined };
  },
  kinds: {
    Sealed: {
      level: 'unready',
      minutes: 2,
      summary: SEALED_SUMMARY,
      advice:
        '`lockholm seal show` shows what the server is waiting for. Share holders send their shares with `lockholm seal unseal`.',
      // A sealed server has no API process, so the supervisor reports this
      // (server/supervisor/sealed.ts).
      detect: () => undefined,
    },
    SealFileUnusable: {
      level: 'critical',
      minutes: 5,
      summary:
        'The seal file is missing, cannot be loaded or has the wrong root key, so no data could be read after the next start.',
      advice:
        'Do not restart the server or its key host. Mount the disk of the seal, or put back the current copy from the recovery folder.',
      detect: (_, state) => state?.FileProblem,
    },
    SealNotSaved: {
      level: 'critical',
      minutes: 5,
      summary:
        'The seal has changed, and the new seal is not known to be saved. If its machine is lost, the backup may be unreadable.',
      advice:
        'On the machine that has the seal, connect the recovery folder, and run `lockholm seal save`. After a rotation, the backup is not pruned until then.',
      detect: (_, state) =>
        state?.LastSavedGeneration === undefined
          ? undefined
          : `${state.Path} has changed since a copy of generation ${state.LastSavedGeneration} was saved`,
    },
    SealSlotFailing: {
      level: 'warning',
      // The slots (the ways to unseal) are tested hourly, so the alert needs two failures in a row.
      minutes: 65,
      summary:
        'A seal slot that uses a command or a PKCS#11 token is failing, so the server may stay sealed after its next start.',
      advice:
        '`lockholm seal show --check` tests the slot again, and shows why it fails. Do not restart the server until it works, ' +
        'or until another slot is added and verified.',
      detect: (_, state) =>
        listed(state?.Slots.filter(({ Problem }) => Problem !== undefined).map(({ Id }) => Id)),
    },
    SecretsNotRenewed: {
      alert: 'JobFailing',
      level: 'warning',
      minutes: 5,
      summary:
        'The seal was rotated, but some new data is still encrypted under keys that an earlier copy of the server has.',
      advice:
        '`lockholm status` shows the cause. Fix it, and the server completes the rotation within a minute.',
      detect: (_, state) => state?.lateRenewal,
    },
  },
} satisfies Problems<
  { readonly seal: CallSeal; readonly rows: Rows; readonly clock: Clock },
  SealState & { readonly lateRenewal: string | undefined }
>;
