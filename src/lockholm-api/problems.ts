/** Declares the alerts for keys at risk (keys/at-risk.ts). */

import type { Problems } from '@lockholm/platform/service/problems';
import type { KeyWarnings } from './keys/at-risk.ts';
import type { Parts } from './operation.ts';

export const lockholmProblems = {
  read: ({ allKeyWarnings }) => allKeyWarnings(),
  kinds: {
    KeyAtRisk: {
      // Any tenant can cause this problem, so it must not affect health checks.
      level: 'warning',
      minutes: 1,
      summary:
        'A key that data or callers still need is pending deletion, or its imported material has expired or expires within 30 days.',
      advice:
        'Tell the administrators of the key’s account. `lockholm key list --at-risk` shows them the command that cancels the loss. ' +
        'If the loss is intended, they run `lockholm key acknowledge`. See docs/kms/customer-managed-keys.md#respond-to-a-key-at-risk.',
      detect: (_, found) => (found === 'unfinished' ? undefined : found?.warnings),
    },
    KeyCheckUnfinished: {
      level: 'warning',
      minutes: 15,
      summary: 'The check for keys at risk has not finished, so such keys may go undetected.',
      advice:
        'With many keys, the check continues in the background. Run `lockholm status` again in a minute. ' +
        'If the problem remains, check whether the machine or its database is overloaded.',
      detect: (_, found) => (found === 'unfinished' ? 'there is no recent result' : undefined),
    },
  },
} satisfies Problems<Parts, KeyWarnings | 'unfinished'>;
