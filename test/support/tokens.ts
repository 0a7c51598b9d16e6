/** PKCS#11 tokens of SoftHSM and NSS in temporary folders. Call `requirePrograms(...tokenPrograms)` first. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TokenSettings } from '../../src/keys/pkcs11/token.ts';

export const tokenPrograms = ['softhsm2-util', 'certutil', 'pkcs11-tool', 'unshare'] as const;
/** `softhsm-cbc` has no AES-GCM, like most affordable devices. */
export const tokenKinds = ['softhsm', 'softhsm-cbc', 'nss'] as const;
export type TokenKind = (typeof tokenKinds)[number];

export interface TestToken extends Disposable {
  readonly settings: TokenSettings;
  readonly pin: string;
  /** A file that contains the PIN, without a line end. */
  readonly pinFile: string;
  /** Moves the token's files away. A process that has them open may not notice. */
  unplug(): void;
  plugIn(): void;
  /** Logs in with OpenSC's `pkcs11-tool`, runs it with these arguments, and returns what it prints. */
  tool(...args: readonly string[]): string;
}

const PIN = 'pin-of-the-test-token';
const LABEL = 'lockholm-test';

export function findModule(name: string): string {
  const folders = ['/usr/lib', '/usr/lib64', '/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu'];
  const found = folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
  if (found === undefined) throw new Error(`${name} is in none of ${folders.join(', ')}`);
  return found;
}

const run = (program: string, args: readonly string[], environment: object = {}): string =>
  execFileSync(program, args, { env: { ...process.env, ...environment }, encoding: 'utf8', stdio: 'pipe' });

function initializeSoftHsm(files: string, pinFile: string, more = ''): TokenSettings {
  const environment = { SOFTHSM2_CONF: `${pinFile}.conf` };
  writeFileSync(environment.SOFTHSM2_CONF, `directories.tokendir = ${files}\nlog.level = ERROR\n${more}`);
  run(
    'softhsm2-util',
    ['--init-token', '--free', '--label', LABEL, '--pin', PIN, '--so-pin', PIN],
    environment,
  );
  return { module: findModule('softhsm/libsofthsm2.so'), token: LABEL, environment };
}

const initializers = {
  softhsm: initializeSoftHsm,
  'softhsm-cbc': (files: string, pinFile: string) =>
    initializeSoftHsm(files, pinFile, 'slots.mechanisms = CKM_AES_KEY_GEN,CKM_AES_CBC\n'),
  nss(files: string, pinFile: string): TokenSettings {
    run('certutil', ['-N', '-d', `sql:${files}`, '-f', pinFile]);
    const parameters = `configdir='sql:${files}' dbTokenDescription='${LABEL}'`;
    return { module: findModule('libsoftokn3.so'), token: LABEL, parameters };
  },
};

/**
 * `pkcs11-tool` cannot pass parameters to NSS, so it reaches NSS through the proxy of p11-kit. That ignores
 * the configuration of root, so root runs it under another user id.
 */
function runTool({ module, environment, parameters }: TokenSettings, folder: string, args: string[]): string {
  if (parameters === undefined) return run('pkcs11-tool', ['--module', module, ...args], environment);
  const modules = join(folder, 'pkcs11', 'modules');
  mkdirSync(modules, { recursive: true });
  writeFileSync(join(modules, 'nss.module'), `module: ${module}\nx-init-reserved: ${parameters}\n`);
  const tool = ['pkcs11-tool', '--module', findModule('libp11-kit.so.0'), ...args];
  const [program = '', ...rest] = process.getuid?.() === 0 ? ['unshare', '--map-user=1000', ...tool] : tool;
  return run(program, rest, { XDG_CONFIG_HOME: folder });
}

/** Creates an empty token. Disposing of it removes its folder. */
export function createToken(kind: TokenKind): TestToken {
  const folder = mkdtempSync(join(tmpdir(), `lockholm-${kind}-`));
  const files = join(folder, 'token');
  const away = join(folder, 'away');
  const pinFile = join(folder, 'pin');
  mkdirSync(files);
  writeFileSync(pinFile, PIN, { mode: 0o600 });
  const settings = initializers[kind](files, pinFile);
  const login = ['--token-label', LABEL, '--login', '--pin', PIN];
  return {
    settings,
    pin: PIN,
    pinFile,
    unplug: () => renameSync(files, away),
    plugIn: () => renameSync(away, files),
    tool: (...args) => runTool(settings, folder, [...login, ...args]),
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  };
}
