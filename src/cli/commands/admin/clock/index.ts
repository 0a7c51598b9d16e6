import type { Command } from 'commander';
import { registerAcknowledge } from './acknowledge.ts';

/** Registers `lockholm admin clock` and its subcommand. */
export function registerClock(program: Command): void {
  const clock = program
    .command('clock')
    .summary('Confirm the server’s clock after a time jump')
    .description(
      'Confirm the server’s clock after a time jump. If the clock contradicts the audit log, the server pauses jobs that destroy data.',
    );
  registerAcknowledge(clock);
}
