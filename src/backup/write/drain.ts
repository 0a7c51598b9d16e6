/**
 * Completes the continuous backup for a clean stop, or for a hand-over to a successor: takes frozen copies
 * (captures) of the volumes, copies all pending content, and writes a recovery point that lacks nothing.
 */

import { assertDefined } from '@lockholm/base/ids';
import { unlessAborted } from '@lockholm/base/scheduling/unless-aborted';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { BackupError } from '../errors.ts';
import { type RecoveryPoint, skippedContentText } from '../repository/recovery-point.ts';
import type { BackupWriter } from './backup.ts';
import type { BackupSession } from './session.ts';

export interface DrainParts {
  /** Returns the last session (the open repository) that was opened. */
  session(): BackupSession | undefined;
  /** Returns the current session. After a failure, it opens another. */
  open(): Promise<BackupSession>;
  /** Resolves when the requested repairs have ended. They can replace a snapshot that lacks content. */
  repaired(): Promise<unknown>;
  /** Runs `work` as work of the leader, so that its commits fail once this node no longer leads. */
  run<T>(work: () => Promise<T>): Promise<T>;
  /** Writes a recovery point. `last` is set for the last point of a hand-over. */
  writePoint(last?: { readonly isFinal: boolean }): Promise<void>;
}

const LOST = 'some content is lost or damaged, and lockholm backup verify names it';

/**
 * Creates a `BackupWriter`. If the repository hangs, its process is killed after a minute, and the work
 * fails.
 */
export function drainingWriter(parts: DrainParts): Omit<BackupWriter, 'removeAbandoned'> {
  const withSession = <T>(work: (session: BackupSession) => Promise<T>) =>
    parts.run(() => parts.open().then(work));
  const withSessionUntil = <T>(signal: AbortSignal, work: (session: BackupSession) => Promise<T>) =>
    unlessAborted(
      withSession(work),
      signal,
      () => new BackupError('unavailable', `the time ran out while ${progress()}`),
    );

  async function captureVolumes({ volumes }: BackupSession): Promise<void> {
    const failed = await volumes.drain(() => parts.writePoint());
    if (failed.length > 0)
      throw new BackupError(
        'unavailable',
        `${failed.join(', ')} could not be captured, as the server log explains`,
      );
  }

  /**
   * Writes a recovery point, and waits for its content. If the point lists content as pending, another is
   * written once that is copied.
   */
  async function writeWithContent(
    { writer }: BackupSession,
    last?: { readonly isFinal: boolean },
  ): Promise<RecoveryPoint> {
    async function write(): Promise<RecoveryPoint> {
      await parts.writePoint(last);
      // Another writer means that the session has failed meanwhile, so `writer.head` may be outdated.
      if ((await parts.open()).writer !== writer)
        throw new BackupError('unavailable', 'the repository has failed');
      return assertDefined(writer.head, 'point').summary;
    }
    const point = await write();
    return point.pending.length === 0 ? point : writer.copied().then(write);
  }

  /**
   * Writes recovery points until nothing is pending, because background work may add content during the copy.
   */
  async function writeLastPoint(session: BackupSession, isFinal: boolean): Promise<RecoveryPoint> {
    const point = await writeWithContent(session, { isFinal });
    return point.pending.length === 0 ? point : writeLastPoint(session, isFinal);
  }

  function progress(): string {
    const session = parts.session();
    const { volumes = 0, blocks = 0 } = session?.volumes.progress ?? {};
    const points = session?.writer.incomplete ?? 0;
    const work = [
      ...(volumes > 0
        ? [`capturing ${counted(volumes, 'volume')} (${(blocks * BLOCK_SIZE) / 2 ** 20} MiB copied)`]
        : []),
      ...(points > 0 ? [`copying the content of ${counted(points, 'point')}`] : []),
    ];
    return work.join(' and ') || 'capturing new volumes and writing a recovery point';
  }

  return {
    get progress() {
      return progress();
    },
    catchUp: (signal) =>
      withSessionUntil(signal, (session) => captureVolumes(session).then(() => session.writer.copied())),
    drain: (signal) =>
      withSessionUntil(signal, async (session) => {
        // If a volume cannot be captured, still back up the rows and objects before reporting the failure.
        await captureVolumes(session).catch((error: unknown) =>
          writeWithContent(session).then(() => Promise.reject(error)),
        );
        let point = await writeWithContent(session);
        // Try once more to copy what the server could not read, because a repair may have brought it back.
        if (session.lacksContent()) {
          await Promise.all([parts.repaired(), session.writer.copied()]);
          await session.writer.retries.findReady(true);
          point = await writeWithContent(session);
        }
        if (point.shortfall)
          return { point, lost: `the repository lacks ${skippedContentText(point.shortfall)}` };
        return { point, lost: session.lacksContent() ? LOST : undefined };
      }),
    writeLastPoint: (isFinal) => withSession((session) => writeLastPoint(session, isFinal)),
    writePoint: () => withSession(() => parts.writePoint()),
  };
}

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;
