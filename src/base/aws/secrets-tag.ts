/**
 * The tag with which the owner of an HSM cluster declares where its unlock code and administrator's password
 * are stored. The custody report depends on this declaration.
 */

export const SECRETS_TAG = 'lockholm:secrets-on';

/** The possible locations: the server's machine, the HSMs' machine, or neither. */
export const secretsLocations = ['server', 'hsms', 'elsewhere'] as const;
export type SecretsLocation = (typeof secretsLocations)[number];

/**
 * A further value of the tag, for a cluster with a quorum. It means `elsewhere`, and also that the unlock
 * code was replaced by one that only a separate unlock-code holder has (docs/audit/custody-report.md, "HSM
 * quorum authentication").
 */
export const WITH_HOLDER = 'keeper';

/**
 * Returns the command that sets the tag. Without `region`, the command uses the Region of the user's profile.
 */
export const secretsTagCommand = (
  clusterId: string,
  location: SecretsLocation | typeof WITH_HOLDER,
  region?: string,
): string =>
  `aws cloudhsmv2 tag-resource${region === undefined ? '' : ` --region ${region}`} --resource-id ${clusterId} ` +
  `--tag-list Key=${SECRETS_TAG},Value=${location}`;
