import type { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { Failure } from '../terminal/failure.ts';
import { quoteForShell } from '../terminal/output.ts';

/**
 * Thrown if a step needs approval by a quorum of the cluster's administrators, and does not have it yet. The
 * user can run the command again after the approval.
 */
export class ApprovalNeeded extends Failure {}

/**
 * Converts an HSM's request for approval to a Failure, and completes the command at the end of its message.
 * The command names the HSM at `address`, because only that HSM has the request, and the approvers' saved
 * profiles may lack its address.
 */
export const approvalNeeded = (error: HsmError, address: string): ApprovalNeeded =>
  new ApprovalNeeded(
    `The ${error.message} --hsm ${quoteForShell(address)} --user NAME\n` +
      'Once it is approved, run your command again as the same user. The request expires after a day.',
    undefined,
    error,
  );
