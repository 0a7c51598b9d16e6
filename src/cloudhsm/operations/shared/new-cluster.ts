/**
 * Validates the input of CreateCluster, and supplies its defaults (AWS CloudHSM API reference,
 * "CreateCluster").
 */

import type {
  BackupRetentionPolicy,
  ClusterMode,
  CreateClusterRequest,
} from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { AccountRegion } from '@lockholm/base/ids';
import { invalidRequest, notSupported } from '../../errors.ts';

/** The limits of an account in a Region ("Quotas", CloudHSM user guide). */
export const MAX_CLUSTERS = 4;
export const MAX_HSMS = 6;

const DEFAULT_RETENTION_DAYS = 90;
const RETENTION_DAYS = { min: 7, max: 379 } as const;

const modesByType: ReadonlyMap<string, readonly ClusterMode[]> = new Map([
  ['hsm1.medium', ['FIPS']],
  ['hsm2m.medium', ['FIPS', 'NON_FIPS']],
]);

/** Throws CloudHsmInvalidRequestException for an unknown HSM type. */
export function requireHsmType(type: string): void {
  if (!modesByType.has(type))
    throw invalidRequest(`The HSM type ${type} is not one of ${[...modesByType.keys()].join(', ')}.`);
}

/**
 * Returns the requested mode, else the backup's, else FIPS. Throws if it conflicts with the HSM type or the
 * backup.
 */
export function modeOf({ HsmType, Mode }: CreateClusterRequest, ofBackup?: ClusterMode): ClusterMode {
  const mode = Mode ?? ofBackup ?? 'FIPS';
  if (!modesByType.get(HsmType)?.includes(mode))
    throw invalidRequest(`HSMs of type ${HsmType} have no mode ${mode}.`);
  if (ofBackup !== undefined && mode !== ofBackup)
    throw invalidRequest(`The backup is of mode ${ofBackup} and can be restored into that mode only.`);
  return mode;
}

/** Throws CloudHsmInvalidRequestException for DUALSTACK, which is not supported. */
export function requireNetworkType(type: CreateClusterRequest['NetworkType']): void {
  if (type === 'DUALSTACK') throw notSupported('NetworkType DUALSTACK');
}

/**
 * Returns the retention, 90 days by default. Throws CloudHsmInvalidRequestException unless it is 7 to 379
 * days.
 */
export function retentionDays(policy: BackupRetentionPolicy | undefined): number {
  if (policy === undefined) return DEFAULT_RETENTION_DAYS;
  const days = Number(policy.Value);
  const { min, max } = RETENTION_DAYS;
  if (policy.Type !== 'DAYS' || policy.Value === undefined || days < min || days > max)
    throw invalidRequest(
      `A backup retention policy must have Type DAYS and a Value of ${min} to ${max}, both of which are required.`,
    );
  return days;
}

/**
 * Assigns the subnets to availability zones `a`, `b` and so on, one per zone as on AWS. Lockholm has no
 * subnets, so any distinct ids are accepted.
 */
export function zonesOf(
  { region }: AccountRegion,
  subnetIds: readonly string[],
): Readonly<Record<string, string>> {
  if (new Set(subnetIds).size !== subnetIds.length) throw invalidRequest('A subnet is given twice.');
  const zone = (index: number): string => region + String.fromCharCode('a'.charCodeAt(0) + index);
  return Object.fromEntries(subnetIds.map((subnet, index) => [zone(index), subnet]));
}
