/**
 * Registers `lockholm machine`, which manages key hosts, HSM hosts and volume hosts. See
 * docs/deployment/hosts.md.
 */
import type { Command } from 'commander';
import { registerList } from './list.ts';
import { registerMarkLost } from './mark-lost.ts';
import { registerRemove } from './remove.ts';

export function registerMachines(program: Command): void {
  const machine = program
    .command('machine')
    .description(
      'Manage the separate machines that run keys, HSMs and volumes for a server. With --profile, manage the HSM hosts of your own account. See docs/deployment/hosts.md.',
    );
  registerList(machine);
  registerMarkLost(machine);
  registerRemove(machine);
}
