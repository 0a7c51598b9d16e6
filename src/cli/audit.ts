import type { Command } from 'commander';
import { registerCheckpoint } from './audit/checkpoint.ts';
import { registerExport } from './audit/export.ts';
import { registerOperator } from './audit/operator.ts';
import { registerRepair } from './audit/repair.ts';
import { registerShow } from './audit/show.ts';
import { registerTail } from './audit/tail.ts';
import { registerVerify } from './audit/verify.ts';
import { registerWho } from './audit/who.ts';

export function registerAudit(program: Command): void {
  const audit = program
    .command('audit')
    .summary('read and verify the audit log')
    .description('read the audit log from the data folder, or your own account’s log with --profile');
  registerTail(audit);
  registerShow(audit);
  registerWho(audit);
  registerOperator(audit);
  registerVerify(audit);
  registerCheckpoint(audit);
  registerRepair(audit);
  registerExport(audit);
}
