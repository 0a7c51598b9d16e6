import type { Command } from 'commander';
import { registerAsk } from './custody/ask.ts';
import { registerAws } from './custody/aws.ts';
import { registerCompare } from './custody/compare.ts';
import { registerDeclare } from './custody/declare.ts';
import { registerReceipt } from './custody/receipt-add.ts';
import { registerReport } from './custody/report.ts';
import { registerVerify } from './custody/verify.ts';

/** Registers `lockholm custody` and its subcommands. */
export function registerCustody(program: Command): void {
  const custody = program
    .command('custody')
    .summary('Report who can read your data, and how')
    .description(
      'Report who can read your data without your cooperation, how they could do it, and what would stop them. See docs/audit/custody-report.md.',
    );
  registerCompare(custody);
  registerAsk(custody);
  registerReport(custody);
  registerAws(custody);
  registerVerify(custody);
  registerDeclare(custody);
  registerReceipt(custody);
}
