/** The rows of ../monitoring/problems.ts for checkpoints and witnesses. */
export const treeProblems = {
  CheckpointFailing: {
    level: 'critical',
    minutes: 5,
    summary: 'No checkpoints of the log are signed, so later changes to it could not be detected.',
    advice:
      'Run `lockholm audit verify`. If the journal or the database was changed or put back, treat it as an intrusion. ' +
      'Restore a backup, or accept the journal as it is with `lockholm audit new-log`.',
  },
  WitnessDisagrees: {
    level: 'critical',
    minutes: 0,
    summary: 'A witness claims to have cosigned a log that this one does not extend.',
    advice:
      'Either the log was put back or rewritten, or the witness is wrong. Run `lockholm audit verify` with a checkpoint ' +
      'that you saved, and ask the other witnesses. If it was put back, revoked access works again: restore a backup, ' +
      'or accept the loss with `lockholm audit new-log`.',
  },
  WitnessFailing: {
    level: 'warning',
    minutes: 15,
    summary: 'A witness does not cosign the checkpoints. Approved actions may be refused.',
    advice:
      'Check its URL and key. After a restore, give it the new key from `lockholm audit checkpoint`. ' +
      'The server retries each minute.',
  },
} as const;
