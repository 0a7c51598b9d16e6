import type { HsmError } from '../../keys/hsm/protocol/errors.ts';
import { Failure } from '../terminal/failure.ts';
import { quoteForShell } from '../terminal/output.ts';

/** The cluster's quorum has not approved a step yet. Every command can be run again after this failure. */
export class ApprovalNeeded extends Failure {}

/**
 * Converts an HSM's request for approval to a Failure, and completes the command at the end of its message.
 * The command names `address`, because only that HSM has the request, and the approvers' profiles may lack
 * it.
 */
export const approvalNeeded = (error: HsmError, address: string): ApprovalNeeded =>
  new ApprovalNeeded(
    `The ${error.message} --hsm ${quoteForShell(address)} --user NAME\n` +
      'Once it is approved, run your command again as the same user. The request expires after a day.',
    undefined,
    error,
  );
