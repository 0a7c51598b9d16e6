import { isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';

/**
 * Records that an operator confirmed the server's clock, after a jump of the clock had suspended the jobs
 * that delete keys and objects.
 */
export const acknowledgeClock = ({ clock, clockGuard, jobs }: OperatorParts) =>
  operatorOperation({
    name: 'AcknowledgeClock',
    input: structure({}),
    output: structure({ Clock: text }),
    readOnly: false,
    approval: {
      // The date is part of what is approved, so the request expires with it.
      describe: () => ({
        effects: [
          `Confirm that today is ${isoTime(clock.now()).slice(0, 10)} (UTC). Keys and objects whose deletion is due by then are destroyed.`,
        ],
        accounts: 'all',
        boundTo: [],
      }),
    },
    audit: [],
    async run(_, call) {
      const { clock: state, held } = jobs.status();
      if (state === 'trusted' && (await clockGuard.unconfirmedMs()) === 0) {
        throw new ServiceError(
          'ClockTrustedException',
          'The clock is not in doubt, and no job waits for it.',
        );
      }
      const now = clock.now();
      call.record.additionalEventData = { clock: isoTime(now), heldJobs: held };
      await clockGuard.acknowledgeClock(now, (change) => call.commit(change));
      return { Clock: isoTime(now) };
    },
  });
