/**
 * The operations of `lockholm backup hand-over`, which pauses the server and completes its backup, so that a
 * successor can take over without losing a change (../stop/hand-over.ts).
 *
 * The operations need no multi-party approval, because a hand-over has the same effect as switching the
 * server off. No scheduled job runs meanwhile. Afterwards the clock guard, which protects against jumps of
 * the clock, delays the jobs that have become due. Promoting the successor to production does need approval.
 */

import { count, isoTime, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { HAND_OVER_ROW, handOverTable } from '../nodes/records.ts';
import type { WatchedBackup } from '../problems.ts';

/**
 * The longest time limit. The clock guard tolerates a pause of one day, so a failed hand-over need not be
 * reported to it.
 */
const MAX_SECONDS = 86_400;

/** Begins a hand-over, unless one is in progress or complete. */
export const beginHandOver = ({ handOver, path, suspension, clock }: WatchedBackup) =>
  operatorOperation({
    name: 'BeginHandOver',
    input: structure({
      /** If the backup is not complete after this time, the server resumes serving. */
      Seconds: count,
    }),
    output: structure({}),
    readOnly: false,
    audit: ['Seconds'],
    async run({ Seconds }, call) {
      if (path === null || !suspension.serverAllows('production'))
        throw validationError('This server writes to no repository.');
      if (Seconds < 1 || Seconds > MAX_SECONDS)
        throw validationError(`The time limit must be from 1 to ${MAX_SECONDS} seconds.`);
      const stored = await handOver.read();
      const stage = stored?.value.stage ?? 'failed';
      if (stage === 'resuming') throw validationError('The last hand-over is still being cancelled.');
      const began = clock.now();
      const deadline = began + Seconds * 1000;
      const detail = 'waiting for all nodes to pause';
      const record = { stage: 'draining', began, deadline, paused: [], detail, losses: [] } as const;
      await call.commit(stage === 'failed' ? handOverTable.upsert(HAND_OVER_ROW, stored, record) : {});
      await handOver.load();
      return {};
    },
  });

export const describeHandOver = ({ handOver }: WatchedBackup) =>
  operatorOperation({
    name: 'DescribeHandOver',
    input: structure({}),
    output: structure(
      {
        /** `none` if there is no hand-over, or else one of the stages in ../stop/hand-over.ts. */
        Stage: text,
        Detail: text,
        Losses: listOf(text),
        LastPoint: text,
      },
      ['LastPoint'],
    ),
    readOnly: true,
    audit: [],
    run() {
      const { stage = 'none', detail = '', losses = [], time } = handOver.record ?? {};
      return {
        Stage: stage,
        Detail: detail,
        Losses: losses,
        ...(time !== undefined && { LastPoint: isoTime(time) }),
      };
    },
  });

/**
 * Cancels a hand-over. If a last recovery point may have been written, the server first writes another one,
 * so that no successor can be promoted from the outdated point.
 */
export const cancelHandOver = ({ handOver, path }: WatchedBackup) =>
  operatorOperation({
    name: 'CancelHandOver',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    async run(_, call) {
      const stored = await handOver.read();
      if (stored === undefined || !handOver.isPaused)
        throw validationError('This server is not handed over.');
      if (path === null)
        throw validationError('Start this server with its repository, which must learn of this.');
      const next = ['draining', 'failed'].includes(stored.value.stage)
        ? ({ stage: 'failed', detail: 'it was cancelled' } as const)
        : ({ stage: 'resuming', detail: 'writing a recovery point' } as const);
      await call.commit(handOverTable.update(stored, { ...stored.value, ...next }));
      await handOver.load();
      return {};
    },
  });
