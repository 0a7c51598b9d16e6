import type { Command } from 'commander';
import { registerRevokeSessions } from './revoke-sessions.ts';
import { registerRotate } from './rotate.ts';

/** Registers `lockholm admin domain` and its subcommands. */
export function registerDomain(program: Command): void {
  const domain = program
    .command('domain')
    .summary('Rotate the domain key, or revoke all sessions')
    .description(
      'Rotate the domain key, or revoke all sessions. The domain key encrypts all stored key material.',
    );
  registerRotate(domain);
  registerRevokeSessions(domain);
}
