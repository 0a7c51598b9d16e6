import type { HsmError } from '../../../keys/hsm/protocol/errors.ts';
import { Failure } from '../../failure.ts';
import { quoteForShell } from '../../output.ts';

/** The cluster's quorum has not approved a step yet. Every command can be run again after this failure. */
export class ApprovalNeeded extends Failure {}

/**
 * Completes the command with which the HSM's message ends. The approvers' saved profiles may lack `address`,
 * which is that of the only HSM with the request.
 */
export const approvalNeeded = (error: HsmError, address: string): ApprovalNeeded =>
  new ApprovalNeeded(
    `The ${error.message} --hsm ${quoteForShell(address)} --user NAME\n` +
      'Once it is approved, run your command again as the same user. The request expires after a day.',
    undefined,
    error,
  );
