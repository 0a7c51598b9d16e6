/** Where a cluster's unlock code and administrator's password are saved, as its owner states with a tag. */

export const SECRETS_TAG = 'lockholm:secrets-on';

/** The server's machine, the HSMs' machine, or neither. */
export const secretsLocations = ['server', 'hsms', 'elsewhere'] as const;
export type SecretsLocation = (typeof secretsLocations)[number];

/**
 * A further value, for a cluster with a quorum. Like `elsewhere`, and the unlock code has been replaced with
 * one that only a keeper has: docs/audit/custody-report.md, "HSM quorum authentication".
 */
export const WITH_KEEPER = 'keeper';

/** Returns the command that sets the tag. Without a Region, it uses that of the user's profile. */
export const secretsTagCommand = (
  clusterId: string,
  location: SecretsLocation | typeof WITH_KEEPER,
  region?: string,
): string =>
  `aws cloudhsmv2 tag-resource${region === undefined ? '' : ` --region ${region}`} --resource-id ${clusterId} ` +
  `--tag-list Key=${SECRETS_TAG},Value=${location}`;
