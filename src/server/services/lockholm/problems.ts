/** Declares the alert for keys at risk (keys/at-risk.ts). */

import type { Problems } from '../../platform/service/problems.ts';
import type { Parts } from './operation.ts';

export const lockholmProblems: Problems<Parts, readonly string[]> = {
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
        'If the loss is intended, they run `lockholm key acknowledge`. See docs/kms/key-inventory.md.',
      detect: (_, warnings) => warnings?.join('; ') || undefined,
    },
  },
};
