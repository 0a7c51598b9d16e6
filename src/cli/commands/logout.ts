/** `lockholm logout`: deletes and revokes the single sign-on tokens that `lockholm login` saved. */

import { messageOf } from '@lockholm/base/errors';
import type { Command } from 'commander';
import { EXIT_FAILURE } from '../terminal/failure.ts';
import { print, printNotice } from '../terminal/output.ts';
import { originOf } from './login/origin.ts';
import { listLogins, type Provider, readLogin, saveLogin, signedOut, withLock } from './login/state.ts';

export function registerLogout(program: Command): void {
  program
    .command('logout')
    .description(
      'Revoke and delete the tokens saved by lockholm login. The profiles work again after your next login.',
    )
    .argument('[url]', 'the server to sign out of (default: all)')
    .action(async (url) => {
      const origins =
        url === undefined
          ? (await listLogins(warnOfUnreadable)).map(({ server }) => server.origin)
          : [originOf(url)];
      const ended = await Promise.all(origins.map(signOut));
      if (!ended.includes(true) && !process.exitCode) print('You are not signed in.');
    });
}

/** Reports a login file that cannot be read. The user is still signed out of the other servers. */
function warnOfUnreadable(error: unknown): undefined {
  printNotice(`${messageOf(error)}\nThe tokens in that file are neither deleted nor revoked.`);
  process.exitCode = EXIT_FAILURE;
}

/**
 * Signs out of one server, and returns whether the user was signed in. The tokens are deleted before they are
 * revoked, because the identity provider may never respond.
 */
async function signOut(origin: string): Promise<boolean> {
  const login = await withLock(origin, async () => {
    const found = await readLogin(origin);
    if (found?.tokens !== undefined) await saveLogin(signedOut(found));
    return found;
  });
  if (login?.tokens === undefined) return false;
  if (login.tokens.refreshToken !== undefined) await revokeOrWarn(login.provider, login.tokens.refreshToken);
  print(`You are signed out of ${origin}. Programs that are running keep their sessions for up to an hour.`);
  return true;
}

async function revokeOrWarn(provider: Provider, refreshToken: string): Promise<void> {
  const warning = `Your token is deleted here, but not revoked. If it may have been copied, end your sessions at ${provider.issuer}.`;
  try {
    const { revoke } = await import('./login/provider.ts');
    if (!(await revoke(provider, refreshToken))) printNotice(warning);
  } catch (error) {
    printNotice(`${messageOf(error)}\n${warning}`);
    process.exitCode = EXIT_FAILURE;
  }
}
