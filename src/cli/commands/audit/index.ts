import type { Command } from 'commander';
import { registerCheckpoint } from './checkpoint.ts';
import { registerExport } from './export.ts';
import { registerOperator } from './operator.ts';
import { registerRepair } from './repair.ts';
import { registerShow } from './show.ts';
import { registerTail } from './tail.ts';
import { registerVerify } from './verify.ts';
import { registerWho } from './who.ts';

/** Registers `lockholm audit` and its subcommands. */
export function registerAudit(program: Command): void {
  const audit = program
    .command('audit')
    .description(
      'Read and verify the audit log, which records API calls in CloudTrail’s format. The operator reads the whole log from the data folder. A tenant adds --profile to read the log of one account.',
    );
  registerTail(audit);
  registerShow(audit);
  registerWho(audit);
  registerOperator(audit);
  registerVerify(audit);
  registerCheckpoint(audit);
  registerRepair(audit);
  registerExport(audit);
}
