import type { Command } from 'commander';
import { registerRevokeSessions } from './domain/revoke-sessions.ts';
import { registerRotate } from './domain/rotate.ts';
import { registerShow } from './domain/show.ts';

export function registerDomain(program: Command): void {
  const domain = program
    .command('domain')
    .description('show and rotate the domain key, which encrypts all stored keys; end all sessions');
  registerShow(domain);
  registerRotate(domain);
  registerRevokeSessions(domain);
}
