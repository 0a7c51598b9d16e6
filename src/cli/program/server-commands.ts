/**
 * Refuses the commands that need a Linux server, with a clear message. main.ts loads this only on Windows.
 */
import type { Command, CommandUnknownOpts } from 'commander';
import { Failure } from '../terminal/failure.ts';

/**
 * The commands that run a server, open its files, or create Unix sockets. Each name includes its subcommands.
 * Other operator commands fail later, when they try to open the operator's socket.
 */
const SERVER_COMMANDS = [
  'serve',
  'init',
  'status',
  'doctor',
  'backup',
  'recover',
  'seal',
  'orders',
  'machine add',
  'machine code',
  'machine revoke-access',
  'hsm pkcs11',
  'volume connect',
  'admin ca',
  'admin set',
  'admin upgrade',
];

/** Makes the server commands of `program` throw a Failure before they do anything. */
export function refuseServerCommands(program: Command): void {
  program.hook('preAction', (_, command) => {
    const words = wordsOf(command);
    if (SERVER_COMMANDS.some((name) => `${words} `.startsWith(`${name} `)))
      throw new Failure(
        `The command ${words} needs Linux. On Windows, use the client commands: login, logout, console, key, policy, audit, custody and migrate.`,
      );
  });
}

const wordsOf = (command: CommandUnknownOpts): string =>
  command.parent ? `${wordsOf(command.parent)} ${command.name()}`.trim() : '';
