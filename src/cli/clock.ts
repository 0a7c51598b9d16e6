import type { Command } from 'commander';
import { registerAcknowledge } from './clock/acknowledge.ts';

export function registerClock(program: Command): void {
  const clock = program.command('clock').description('confirm the clock, if the audit log contradicts it');
  registerAcknowledge(clock);
}
