/**
 * The tag with which the owner of an HSM cluster declares where its unlock code (the secret that unlocks its
 * HSMs) and administrator's password are stored. The custody report depends on this declaration.
 */

export const SECRETS_TAG = 'lockholm:secrets-on';

/** The possible locations: the server's machine, the HSMs' machine, or neither. */
export const secretsLocations = ['server', 'hsms', 'elsewhere'] as const;
export type SecretsLocation = (typeof secretsLocations)[number];

/**
 * The value for secrets in the server's recovery folder. Unlike `elsewhere`, it does not declare that the
 * copies on the machines are gone.
 */
export const IN_RECOVERY_FOLDER = 'recovery-folder';
export const secretsPlaces = [...secretsLocations, IN_RECOVERY_FOLDER] as const;
export type SecretsPlace = (typeof secretsPlaces)[number];

/**
 * Another value of the tag, for a cluster whose key exports need a quorum of administrators. It means
 * `elsewhere`, and also that the cluster has a new unlock code, which only a separate person holds
 * (docs/reference/declared-facts.md, "HSM quorum authentication").
 */
export const WITH_HOLDER = 'holder';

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
