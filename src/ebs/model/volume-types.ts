/** The sizes and speeds that each volume type accepts (EC2 API reference, "CreateVolume"). */
import type { ModifyVolumeRequest, VolumeType } from '@lockholm/base/aws/shapes/ec2';
import { invalidCombination, invalidValue, missingParameter, unsupported } from '../errors.ts';
import type { Performance } from './rows.ts';

type Range = readonly [min: number, max: number];
type Request = Omit<ModifyVolumeRequest, 'VolumeId'>;

interface Limits {
  /** In GiB. */
  readonly size: Range;
  readonly iops?: Range;
  /** In MiB/s. */
  readonly throughput?: Range;
}

const types: Readonly<Record<VolumeType, Limits>> = {
  standard: { size: [1, 1024] },
  gp2: { size: [1, 16_384] },
  gp3: { size: [1, 65_536], iops: [3000, 80_000], throughput: [125, 2000] },
  gp3a: { size: [1, 65_536], iops: [1000, 80_000], throughput: [125, 2000] },
  io1: { size: [4, 16_384], iops: [100, 64_000] },
  io2: { size: [4, 65_536], iops: [100, 256_000] },
  io2a: { size: [4, 65_536], iops: [100, 256_000] },
  st1: { size: [125, 16_384] },
  sc1: { size: [125, 16_384] },
};

const limitsByType = new Map(Object.entries(types));

/**
 * Returns the requested type, IOPS and throughput. Missing values come from `before` or the defaults. Nothing
 * is validated.
 */
export function performanceOf(request: Request, size: number, before?: Performance): Performance {
  const type = request.VolumeType ?? before?.type ?? 'gp2';
  if (type === 'gp2') return { type, iops: Math.min(Math.max(100, 3 * size), 16_000) };
  if (type === 'gp3' || type === 'gp3a')
    return {
      type,
      iops: request.Iops ?? Math.max(type === before?.type ? 0 : 3000, before?.iops ?? 0),
      throughput: request.Throughput ?? before?.throughput ?? 125,
    };
  const iops = limitsByType.get(type)?.iops && (request.Iops ?? before?.iops);
  return iops === undefined ? { type } : { type, iops };
}

export function requireValidVolume(
  request: Request,
  size: number,
  { type, iops, throughput }: Performance,
): void {
  if (request.MultiAttachEnabled) throw unsupported('Multi-Attach');
  const limits = limitsByType.get(type);
  if (limits === undefined)
    throw invalidValue(`The volume type must be one of ${Object.keys(types).join(', ')}.`);
  for (const [name, value, range] of [
    ['Size', size, limits.size],
    ['Iops', iops, limits.iops],
    ['Throughput', throughput, limits.throughput],
  ] as const) {
    if (range === undefined) {
      if (request[name] !== undefined)
        throw invalidCombination(`The parameter ${name} is not supported for ${type} volumes.`);
    } else if (value === undefined) throw missingParameter(name);
    else if (value < range[0] || value > range[1])
      throw invalidValue(`${name} must be from ${range[0]} to ${range[1]} for ${type} volumes.`);
  }
}
