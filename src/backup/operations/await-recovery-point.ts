import { setTimeout as delay } from 'node:timers/promises';
import { isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { BackupParts } from '../status.ts';
import { POINT_IS_WAITING } from '../write/backup.ts';
import { LONG_WAIT_MS } from '../write/deadlines.ts';

const POLL_MS = 200;

/** Waits for a recovery point that is newer than the call, so that a restore drill tests the present data. */
export const awaitRecoveryPoint = ({ continuous, path, suspension, handOver }: BackupParts) =>
  operatorOperation({
    name: 'AwaitRecoveryPoint',
    input: structure({}),
    output: structure(
      {
        /** Absent if the server is not meant to write recovery points now. */
        Repository: text,
        /** The time of the new recovery point. If there is none, `Problem` has the reason. */
        NewestPoint: text,
        Problem: text,
      },
      ['Repository', 'NewestPoint', 'Problem'],
    ),
    readOnly: false,
    audit: [],
    async run(_, call) {
      if (
        path === null ||
        continuous === undefined ||
        !suspension.serverAllows('production') ||
        handOver.isPaused
      )
        return { Problem: 'the server writes to no repository' };
      // The known recovery point never counts, because the leader's clock may be ahead of this node's.
      const after = Math.max(call.time, continuous.state.newest?.time ?? 0);
      // An idle server skips recovery points. The event of this commit is a change that it must back up.
      await call.commit({});
      continuous.wake();
      const deadline = performance.now() + LONG_WAIT_MS;
      while (performance.now() < deadline && (await continuous.probe())) {
        const { newest } = continuous.state;
        if (newest && newest.time > after) return { Repository: path, NewestPoint: isoTime(newest.time) };
        await delay(POLL_MS);
      }
      return { Repository: path, Problem: continuous.state.problem ?? POINT_IS_WAITING };
    },
  });
