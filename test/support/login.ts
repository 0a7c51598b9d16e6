/** A colleague's machine, on which she runs `lockholm login` and has a browser. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import type { Login } from '../../src/cli/commands/login/state.ts';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { lockholm, type Outcome } from './command-line.ts';
import { lockholmMain, programEnvironment } from './environment.ts';
import { openTestAuthority } from './test-authority.ts';

/** Creates a private CA in `folder`, and returns its file and a certificate for this machine. */
export async function createProviderTls(folder: string) {
  mkdirSync(folder, { recursive: true });
  return { ...(await openTestAuthority(folder)).issue([]), caFile: authorityPath(folder) };
}

/** Returns the arguments of the line that `init` prints for colleagues. */
export function loginLineIn(summary: string): readonly string[] {
  const line = summary.split('\n').find((each) => each.trim().startsWith('lockholm login https:'));
  assert.ok(line, summary);
  return line.trim().split(' ').slice(1);
}

/** Fills in the provider's pages. `code` is the one that `--device` shows. */
type SignIn = (page: Page, code: string) => Promise<void>;

/** `home` becomes her home folder. `bin` is a folder with further programs. */
export function createColleague(home: string, browser: Browser, bin = '') {
  mkdirSync(join(home, 'bin'), { recursive: true });
  // The test's browser opens the address that the command prints.
  writeFileSync(join(home, 'bin', 'xdg-open'), '#!/bin/sh\n', { mode: 0o755 });
  const PATH = [join(home, 'bin'), bin, programEnvironment.PATH].filter(Boolean).join(delimiter);
  const env = { ...programEnvironment, PATH, HOME: home, AWS_EC2_METADATA_DISABLED: 'true' };
  const stateFile = () => globSync(join(home, '.local/state/lockholm/logins/*.json'))[0] ?? '';
  const readLogin = (): Login => JSON.parse(readFileSync(stateFile(), 'utf8'));

  async function visit(url: string, code: string, signIn: SignIn): Promise<void> {
    await using context = await browser.newContext({ ignoreHTTPSErrors: true });
    context.setDefaultTimeout(120_000);
    // The pages may ask other hosts for fonts.
    await context.route(
      ({ hostname }) => !['localhost', '127.0.0.1'].includes(hostname),
      (route) => route.abort(),
    );
    const page = await context.newPage();
    await page.goto(url);
    await signIn(page, code);
  }

  async function login(args: readonly string[], signIn: SignIn): Promise<Outcome> {
    const child = spawn(process.execPath, [lockholmMain, ...args], {
      env,
      cwd: home,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const said = { stdout: '', stderr: '' };
    let visited: Promise<unknown> | undefined;
    child.stdout.on('data', (chunk) => {
      said.stdout += chunk;
    });
    child.stderr.on('data', (chunk) => {
      said.stderr += chunk;
      const [, page, device, code = ''] =
        /^(https:\S+)\n|^Open (\S+) and enter the code (\S+)\n/m.exec(said.stderr) ?? [];
      const url = page ?? device;
      if (url) visited ??= visit(url, code, signIn).catch((error: unknown) => child.kill() && error);
    });
    const [code] = await once(child, 'close');
    assert.ifError(await visited);
    return { code, ...said };
  }

  return {
    home,
    env,
    login,
    stateFile,
    readLogin,
    /** Runs a command. The words are separated by spaces. */
    run: (line: string) => lockholm(line.split(' '), { env, cwd: home }),
    /** Makes her saved sessions end in ten minutes, as if fifty had passed. */
    ageSessions(): void {
      const saved = readLogin();
      const aged = Object.entries(saved.sessions).map(([role, session]) => [
        role,
        { ...session, expires: Date.now() + 600_000 },
      ]);
      writeFileSync(
        stateFile(),
        JSON.stringify({ ...saved, sessions: Object.fromEntries(aged), unavailable: undefined }),
      );
    },
  };
}
