/**
 * The real supervisor, with the real plan of the sandbox, and a hostile API process. Its arguments are a
 * folder, `server` or `node`, and the attacks. It prints the API process's results as one line of JSON.
 */
import { join } from 'node:path';
import { nextSealPath, ServerSeal } from '../../../../src/keys/seal/server-seal.ts';
import { apiProcessPlan } from '../../../../src/server/supervisor/api-process-sandbox.ts';
import { claimHsmHome } from '../../../../src/server/supervisor/hsm-home.ts';
import { LocalKeys } from '../../../../src/server/supervisor/local-keys.ts';
import { startSupervisor } from '../../../../src/server/supervisor/supervisor.ts';
import { loadSettings } from '../../../../src/settings/settings.ts';

const [, , folder = '', kind, ...attacks] = process.argv;
const flags = { data: join(folder, 'data'), seal: join(folder, 'seal', 'seal') };
const settings = loadSettings({ flags, env: {}, cwd: folder });
using hsmHome = await claimHsmHome(settings);
const ownCode = { setting: 'test', path: join(import.meta.dirname, '../../..'), access: 'read' } as const;

const supervisor = startSupervisor({
  apiProcess: {
    main: join(import.meta.dirname, 'api-process.ts'),
    launcher: join(import.meta.dirname, 'launcher.ts'),
    sandbox: () => apiProcessPlan(settings, undefined, [ownCode]),
    argv: attacks,
    settings: { ...flags, home: hsmHome.path },
    env: { ...process.env, NODE_OPTIONS: '' },
  },
  data: settings.data,
  hsmHome: hsmHome.path,
  keys: new LocalKeys(
    new ServerSeal(settings.seal, () => settings, kind === 'node' ? nextSealPath(settings.seal) : undefined),
  ),
  devices: [{ name: 'safe', account: '000000000000', module: '/vendor.so', token: 'safe' }],
  onReady: () => supervisor.stop(),
  log: () => undefined,
});
process.exitCode = await supervisor.stopped;
// The sockets that the API process has intercepted are still open.
process.exit();
