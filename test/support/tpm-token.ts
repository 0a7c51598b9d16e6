/** A token of tpm2-pkcs11 on a simulated TPM. Call `requirePrograms(...tpmPrograms)` first. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor, waitForSuccess } from './polling.ts';
import { findModule } from './tokens.ts';

export const tpmPrograms = ['swtpm', 'dbus-daemon', 'tpm2-abrmd', 'tpm2_ptool'] as const;

const PIN = 'pin-of-the-test-token';
const LABEL = 'lockholm-test';

/** A TPM has room for only three objects, so a resource manager swaps them, as the kernel's does. */
export async function startTpmToken() {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-tpm-'));
  stack.defer(() => rmSync(folder, { recursive: true }));
  const tpm = join(folder, 'tpm');
  const bus = join(folder, 'bus');
  const environment = {
    DBUS_SESSION_BUS_ADDRESS: `unix:path=${bus}`,
    TPM2_PKCS11_STORE: folder,
    TPM2_PKCS11_TCTI: 'tabrmd:bus_type=session',
  };
  const env = { ...process.env, ...environment, TPM2TOOLS_TCTI: environment.TPM2_PKCS11_TCTI };
  const run = (program: string, ...args: string[]) => execFileSync(program, args, { env, stdio: 'pipe' });
  const start = (program: string, ...args: string[]): void => {
    const child = spawn(program, args, { env, stdio: 'ignore' });
    const exited = once(child, 'exit');
    stack.defer(async () => {
      child.kill('SIGKILL');
      await exited;
    });
  };
  const sockets = [`--server=type=unixio,path=${tpm}`, `--ctrl=type=unixio,path=${tpm}.ctrl`];
  start('swtpm', 'socket', '--tpm2', `--tpmstate=dir=${folder}`, '--flags=startup-clear', ...sockets);
  start('dbus-daemon', '--session', '--nofork', `--address=${environment.DBUS_SESSION_BUS_ADDRESS}`);
  await waitFor('the sockets', async () => [tpm, `${tpm}.ctrl`, bus].every((path) => existsSync(path)));
  start('tpm2-abrmd', '--session', '--allow-root', `--tcti=swtpm:path=${tpm}`);
  await waitForSuccess('the TPM', () => Promise.try(run, 'tpm2_getrandom', '1'));
  run('tpm2_ptool', 'init', '--transient-parent=tpm2-tools-ecc-default');
  run('tpm2_ptool', 'addtoken', '--pid=1', `--label=${LABEL}`, `--sopin=${PIN}`, `--userpin=${PIN}`);
  const pinFile = join(folder, 'pin');
  writeFileSync(pinFile, PIN, { mode: 0o600 });
  const running = stack.move();
  return {
    settings: { module: findModule('libtpm2_pkcs11.so.1'), token: LABEL, environment },
    pin: PIN,
    pinFile,
    /** Creates a key with the maker's tools, since the module cannot. */
    addKey: (label: string) =>
      run(
        'tpm2_ptool',
        'addkey',
        '--algorithm=aes256',
        `--label=${LABEL}`,
        `--userpin=${PIN}`,
        `--key-label=${label}`,
      ),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
