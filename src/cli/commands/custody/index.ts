import type { Command } from 'commander';
import { registerAsk } from './ask.ts';
import { registerAws } from './aws/index.ts';
import { registerCompare } from './compare.ts';
import { registerDeclare } from './declare.ts';
import { registerReceipt } from './receipt/add.ts';
import { registerReport } from './report.ts';
import { registerVerify } from './verify.ts';

/** Registers `lockholm custody` and its subcommands. */
export function registerCustody(program: Command): void {
  const custody = program
    .command('custody')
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
