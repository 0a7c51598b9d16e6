/** `lockholm machine`: the same commands for every kind of machine (docs/deployment/hosts.md). */
import type { Command } from 'commander';
import { registerGiveUp } from './machine/give-up.ts';
import { registerList } from './machine/list.ts';
import { registerRemove } from './machine/remove.ts';

export function registerMachines(program: Command): void {
  const machine = program
    .command('machine')
    .summary('add, list, give up and cut off machines')
    .description(
      'the machines for keys, HSMs and volumes; with --profile, those of your account: docs/deployment/hosts.md',
    );
  registerList(machine);
  registerGiveUp(machine);
  registerRemove(machine);
}
