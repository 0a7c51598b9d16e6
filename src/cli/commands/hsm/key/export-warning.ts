/** The warnings that are shown before a key is exported from the HSMs. */

import { HOURS_PER_YEAR, prices } from '@lockholm/custody-rules/prices';

const dollars = (usd: number): string => `$${Math.round(usd).toLocaleString('en-US')}`;

/** The text that explains the risk of any export. Administrators who approve an export see it too. */
export const EXPORT_RISK = `The risk: anyone who can unwrap the copy has the key. In KMS, that includes the server's operator, root on its
  machine, and any government that can compel them. Locking or erasing the HSMs does not stop them, and the HSMs do
  not log their use of the key.`;

/** The warning that is shown before a key leaves the HSMs. */
export const exportWarning =
  (): string => `WARNING: An exported key is no longer protected by the HSMs. This cannot be undone.
${EXPORT_RISK}
You save: the HSMs, if you then delete them. At AWS's list prices, two cost about ${dollars(2 * prices.hsm.usd * HOURS_PER_YEAR)} a year, and a KMS key
  ${dollars(12 * prices.key.usd)}. On your own machines, you save two processes, and unlocking them after a restart.
To use KMS with a key that stays in HSMs, see docs/kms/custom-key-stores.md.
`;
