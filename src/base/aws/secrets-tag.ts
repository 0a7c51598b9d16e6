/** Where a cluster's unlock code and administrator's password are saved, as its owner states with a tag. */

export const SECRETS_TAG = 'lockholm:secrets-on';

/** The server's machine, the HSMs' machine, or neither. */
export const secretsLocations = ['server', 'hsms', 'elsewhere'] as const;
export type SecretsLocation = (typeof secretsLocations)[number];

/** Returns the command that sets the tag. Without a Region, it uses that of the user's profile. */
export const secretsTagCommand = (clusterId: string, location: SecretsLocation, region?: string): string =>
  `aws cloudhsmv2 tag-resource${region === undefined ? '' : ` --region ${region}`} --resource-id ${clusterId} ` +
  `--tag-list Key=${SECRETS_TAG},Value=${location}`;

/**
 * Its value is the time (ISO 8601) at which the unlock code was replaced for a keeper who is not an
 * administrator, and cannot read the HSMs' files or backups. Earlier backups open with the former code.
 */
export const CODE_APART_TAG = 'lockholm:code-apart-since';

/** Returns the command that sets that tag. Without a Region, it uses that of the user's profile. */
export const codeApartTagCommand = (clusterId: string, time: string, region?: string): string =>
  `aws cloudhsmv2 tag-resource${region === undefined ? '' : ` --region ${region}`} --resource-id ${clusterId} ` +
  `--tag-list Key=${CODE_APART_TAG},Value=${time}`;
