/**
 * Runs a volume host: a separate machine that stores a server's EBS volumes. See docs/deployment/hosts.md.
 */
import type { ServedVolumes } from '@lockholm/server/supervisor/serve-volumes';
import type { Flags } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print } from '../../terminal/output.ts';
import { howToEnroll } from '../serve.ts';

/**
 * The server functions that this command needs, which main.ts supplies. Errors of `start` are shown to the
 * user.
 */
export interface VolumeHostParts {
  start(flags: Flags): Promise<ServedVolumes>;
}

/** Runs a volume host until it is stopped. */
export async function runVolumeHost({ start }: VolumeHostParts, flags: Flags): Promise<void> {
  const { version, address, data, stopped } = await start(flags);
  print(
    `Lockholm ${version} keeps volumes at ${address} (data: ${data}).\n\n` +
      `${howToEnroll(data)}\nAn enrolled server has access to the volumes, and to their keys in transit.`,
  );
  const problem = await stopped;
  if (problem !== undefined) throw new Failure(problem);
}
