import { tagCondition } from '@lockholm/platform/auth/tag-conditions';
import { operation } from '../dependencies.ts';
import { cannotCall } from '../errors.ts';
import { createSession, sessionLimits } from '../model/new-session.ts';

/** The default length of a session, in seconds. The session of a root user lasts an hour at most. */
const DEFAULT_DURATION = 43_200;
const MAX_OF_ROOT = 3600;

/**
 * STS API reference, "GetFederationToken". Without session policies, the federated user has only the access
 * that resource policies grant to it directly.
 */
export const getFederationToken = operation('GetFederationToken', {
  accepts: 'all',
  readOnly: true,
  audit: ['Name', 'DurationSeconds', 'PolicyArns'],
  on({ Name, Tags = [] }, { account }) {
    const resource = `arn:aws:sts::${account}:federated-user/${Name}`;
    const tags = { resource: undefined, added: Tags, removed: undefined };
    const target = { resource, account, conditions: (key: string) => tagCondition(key, tags) };
    const targets = [{ ...target, action: 'sts:GetFederationToken' }];
    // Policies can grant access by tag, so tags need a permission (IAM user guide, "Pass session tags in AWS
    // STS").
    if (Tags.length > 0) targets.push({ ...target, action: 'sts:TagSession' });
    return { resolved: () => null, targets };
  },
  async run(input, { caller, time }, _resolved, sts) {
    const { type, account, principalId, session } = caller;
    if (session !== undefined || (type !== 'Root' && type !== 'IAMUser'))
      throw cannotCall('Cannot call GetFederationToken with session credentials');
    const isRoot = type === 'Root';
    const duration = input.DurationSeconds ?? DEFAULT_DURATION;
    const limits = await sessionLimits(input, account, sts);
    const made = await createSession(
      sts,
      {
        type: 'FederatedUser',
        account,
        source: isRoot ? '' : principalId,
        name: input.Name,
        // An empty list allows nothing, whereas an absent one would not limit the session.
        policies: [],
        ...limits,
      },
      { time, caller },
      isRoot ? Math.min(duration, MAX_OF_ROOT) : duration,
      input.MinimumSessionTokenSize,
    );
    return {
      ...made,
      FederatedUser: {
        FederatedUserId: `${account}:${input.Name}`,
        Arn: `arn:aws:sts::${account}:federated-user/${input.Name}`,
      },
    };
  },
});
