import { anyCaller } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { cannotCall, refuseMfa } from '../errors.ts';
import { createSession } from '../model/new-session.ts';

/** The default length of a session, in seconds. The session of a root user lasts an hour at most. */
const DEFAULT_DURATION = 43_200;
const MAX_OF_ROOT = 3600;

/**
 * STS API reference, "GetSessionToken": temporary credentials of the caller itself. No permission is needed.
 */
export const getSessionToken = operation('GetSessionToken', {
  accepts: 'all',
  readOnly: true,
  audit: ['DurationSeconds'],
  on: anyCaller,
  async run({ DurationSeconds, MinimumSessionTokenSize, ...mfa }, { caller, time }, _resolved, sts) {
    refuseMfa(mfa);
    const { type, account, principalId, session } = caller;
    if (session !== undefined || (type !== 'Root' && type !== 'IAMUser'))
      throw cannotCall('Cannot call GetSessionToken with session credentials');
    const isRoot = type === 'Root';
    const duration = DurationSeconds ?? DEFAULT_DURATION;
    const { PackedPolicySize: _, ...made } = await createSession(
      sts,
      { type, account, source: isRoot ? '' : principalId },
      { time, caller },
      isRoot ? Math.min(duration, MAX_OF_ROOT) : duration,
      MinimumSessionTokenSize,
    );
    return made;
  },
});
