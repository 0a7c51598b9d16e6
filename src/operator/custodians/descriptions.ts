/**
 * Describes the rules of multi-party approval and the settings in plain sentences, for the custodians, the
 * people who approve changes to them.
 */

import { hash } from 'node:crypto';
import {
  type CoveredAction,
  coveredActions,
  quorumText,
  type Rules,
} from '@lockholm/audit-verifier/approvals/rules';
import type { IssuerFile } from '@lockholm/base/aws/issuers';
import { sshFingerprint } from '@lockholm/base/crypto/ssh-signature';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { JsonObject } from '@lockholm/base/text/json';

export const rulesText = ({
  people,
  actions,
  maxNoticeDelayDays,
  witnesses = [],
  cosignatures,
}: Rules): readonly string[] => [
  ...people.map(
    ({ name, roles, sshKey }) => `${name} is ${roles.join(' and ')}, with the key ${sshFingerprint(sshKey)}.`,
  ),
  ...Object.entries(coveredActions).map(([action, what]) => {
    const quorum = actions[action as CoveredAction];
    return quorum
      ? `With the approval of ${quorumText(quorum)}, a requester may ${what}.`
      : `It is forbidden to ${what}.`;
  }),
  maxNoticeDelayDays === 0
    ? 'Tenants get notice of a legal order at once.'
    : `Notice of a legal order may be delayed by up to ${maxNoticeDelayDays} days.`,
  ...witnesses.map(({ key, url }) => `The log has the witness ${key}, at ${url}.`),
  ...(cosignatures === undefined ? [] : [`An approved action waits for ${cosignatures} of the witnesses.`]),
];

export const settingsText = (settings: JsonObject): readonly string[] =>
  Object.keys(settings)
    .sort()
    .map((key) => {
      const value = settings[key];
      const shown = key === 'web-identity-keys' && Array.isArray(value) ? value.map(withFingerprint) : value;
      return `The setting ${key} is ${canonicalJson(shown)}.`;
    });

/**
 * Replaces a key file's content with its hash. An approver can compare the fingerprint with what `sha256sum`
 * prints for the identity provider's own key file.
 */
const withFingerprint = ({ content = '', ...rest }: IssuerFile) => ({
  ...rest,
  sha256: hash('sha256', content, 'hex'),
});

/** Returns the sentences that a change removes and adds. */
export const changesText = (before: readonly string[], after: readonly string[]): readonly string[] => [
  ...before.filter((line) => !after.includes(line)).map((line) => `No longer: ${line}`),
  ...after.filter((line) => !before.includes(line)).map((line) => `From now on: ${line}`),
];
