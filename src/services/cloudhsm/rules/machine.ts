/** HSMs stay on the machine where they were created: the server's own, or the one in the setting `hsm-host`. */
import { HsmError } from '../../../hsm/protocol/errors.ts';
import type { HostClient } from '../../../hsm-host/client.ts';
import { invalidRequest } from '../errors.ts';

/** A cluster or backup. `elsewhere`: the id of a machine other than the server's. */
interface OnMachine {
  readonly elsewhere?: string;
}

/** Why the HSMs or the backup cannot be reached now; undefined if they can. */
export function machineProblem({ elsewhere }: OnMachine, { machine, machineId, problem }: HostClient) {
  if (machine === undefined)
    return elsewhere === undefined
      ? undefined
      : 'It is on another machine: start the server with --hsm-host set to its address.';
  if (elsewhere === undefined)
    return `It is on the server's own machine, whose HSMs do not run while --hsm-host is ${machine}.`;
  if (machineId === undefined) return problem ?? `The HSM machine ${machine} cannot be reached yet.`;
  return elsewhere === machineId
    ? undefined
    : `It is not on ${machine}, the current --hsm-host, or it is in a different folder there.`;
}

/** Throws CloudHsmInvalidRequestException unless the server is using the machine that holds the resource. */
export function requireMachine(resource: OnMachine, host: HostClient): void {
  const problem = machineProblem(resource, host);
  if (problem !== undefined) throw invalidRequest(problem);
}

/**
 * Like `requireMachine`, but throws HsmError `unavailable`, so that a job is retried. Without this check, a removal
 * sent to the wrong host would appear to succeed.
 */
export function requireReachable(resource: OnMachine, host: HostClient): void {
  const problem = machineProblem(resource, host);
  if (problem !== undefined) throw new HsmError('unavailable', problem);
}

/** Returns the machine for new HSMs. Throws CloudHsmInvalidRequestException if it is remote and not connected. */
export function currentMachine(host: HostClient): OnMachine {
  const { machine, machineId, problem } = host;
  if (machine === undefined) return {};
  if (machineId === undefined)
    throw invalidRequest(problem ?? `The HSM machine ${machine} cannot be reached yet: try again.`);
  return { elsewhere: machineId };
}
