/** The service of a new server: its user, its folders, its unit and its monitoring. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { stringify } from 'yaml';
import { programFolder } from '../../base/program-file.ts';
import { addressText } from '../../keys/hsm/client/address.ts';
import { isBucketUrl } from '../../server/platform/bucket/settings.ts';
import type { Settings } from '../../server/settings/settings.ts';
import { Failure } from '../failure.ts';
import { quoteForShell } from '../output.ts';
import { LAUNCHER } from './layout.ts';
import type { Site } from './plan.ts';

const packaging = join(programFolder, '..', 'packaging');
export const ADD_USER =
  'useradd --system --user-group --home-dir /var/lib/lockholm --shell /usr/sbin/nologin lockholm';

/**
 * Returns the user of a system service. Returns undefined before it is created, and for the service of a
 * user.
 */
export function findServiceUser({
  layout,
}: Site): { readonly uid: number; readonly gid: number } | undefined {
  if (!layout.isSystem) return undefined;
  const [, , uid, gid] =
    spawnSync('getent', ['passwd', 'lockholm'], { encoding: 'utf8' }).stdout?.split(':') ?? [];
  return gid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) };
}

/** Creates the user of a system service. Throws Failure. */
export function addServiceUser(site: Site): void {
  const { stderr } = spawnSync('/bin/sh', ['-c', ADD_USER], { encoding: 'utf8' });
  if (findServiceUser(site) === undefined)
    throw new Failure(`The user lockholm cannot be created: ${stderr.trim()}`);
}

/** Returns the path of the seal. With a key host, the pre-shared key takes its place on the machine. */
export const sealOrKey = ({ seal, keyHost, keyHostKey }: Settings): string =>
  keyHost === null ? seal : keyHostKey;

/** Returns the folders that belong to the service. */
export const writtenFolders = (settings: Settings): readonly string[] =>
  [
    settings.data,
    settings.hsmFiles,
    dirname(sealOrKey(settings)),
    settings.backup,
    settings.loneSnapshots,
  ].flatMap((path) => (path === null || isBucketUrl(path) ? [] : path));

/** `ProtectSystem=full` makes these read-only: systemd.exec(5). */
const isSystemFolder = (path: string): boolean => /^\/(?:usr|boot|efi|etc)(?:\/|$)/.test(path);

/** systemd.syntax(7), "Quoting", and systemd.unit(5), "Specifiers". */
const quote = (path: string): string =>
  /^[\w/.-]+$/.test(path) ? path : JSON.stringify(path).replaceAll('%', '%%');
const quoteArgument = (path: string): string => quote(path).split('$').join('$$');

/** A user's service manager cannot switch users, and on many systems cannot build a sandbox. */
const FOR_USERS =
  /^(?:\[|Description|Documentation|Type|Exec|Restart|Timeout|UMask|Limit|NoNewPrivileges|WantedBy)/;

/** Returns packaging/lockholm.service with the paths of this server or key host. */
export function unitText({ layout, settings, isKeyHost }: Site): string {
  const run = (words: string) => `${quote(LAUNCHER)} ${words} --config ${quoteArgument(layout.settings)}`;
  const guide = (name: string) =>
    quote(`file://${encodeURI(join(programFolder, '..', `docs/operate/${name}.md`))}`);
  const capability = settings.listen.port < 1024 ? 'CAP_NET_BIND_SERVICE' : '';
  const values: Readonly<Record<string, string>> = {
    Documentation: guide('production'),
    After: 'network-online.target remote-fs.target',
    // `systemctl start` returns when the next command can work. A sealed server must keep running, so a
    // timeout is ignored.
    ExecStart: `${run('serve')}\nExecStartPost=-${run('admin wait')}`,
    ExecReload: run('admin reload'),
    // A disk or a database may be late after a reboot. Without a pause, systemd gives up after five attempts.
    Restart: 'on-failure\nRestartSec=5',
    TimeoutStopSec: String(settings.drainTimeout + settings.backupStopTimeout + 20),
    ProtectSystem: [
      'full',
      ...writtenFolders(settings)
        .filter(isSystemFolder)
        .map((path) => `ReadWritePaths=${quote(`-${path}`)}`),
    ].join('\n'),
    CapabilityBoundingSet: capability && `${capability}\nAmbientCapabilities=${capability}`,
    PrivateDevices: (settings.sealCommand ?? settings.sealPkcs11 ?? settings.devices[0]) ? 'no' : 'yes',
    WantedBy: layout.isSystem ? 'multi-user.target' : 'default.target',
    ...(isKeyHost && {
      Description: 'Lockholm key host',
      Documentation: guide('key-host'),
      ExecStart: run('key host'),
      ExecReload: 'kill -HUP $MAINPID',
    }),
  };
  const lines = readFileSync(join(packaging, 'lockholm.service'), 'utf8').trimEnd().split('\n');
  return lines
    .filter((line) => layout.isSystem || FOR_USERS.test(line))
    .map((line) => {
      const [name = ''] = line.split('=');
      return name in values ? `${name}=${values[name]}\n` : `${line}\n`;
    })
    .join('');
}

/**
 * Returns the commands that let a system service write to those of its folders that are still closed to it.
 */
export function commandsForNewFolders({ layout, settings }: Site): readonly string[] {
  if (!layout.isSystem || !existsSync(layout.unit)) return [];
  const unit = readFileSync(layout.unit, 'utf8').replaceAll('\n', ' ');
  // The unit that version 0.3.0 wrote makes every folder read-only that it does not name.
  const isStrict = unit.includes('ProtectSystem=strict');
  return writtenFolders(settings).flatMap((folder) => {
    const entry = quote(`-${folder}`);
    const isReadOnly = (isStrict || isSystemFolder(folder)) && !unit.includes(`${entry} `);
    const belongsToRoot = statSync(folder, { throwIfNoEntry: false })?.uid === 0;
    const giveAway = `chown -R lockholm: ${quoteForShell(folder)}  # only if nothing else is in it`;
    const allow = `printf '[Service]\\nReadWritePaths=%s\\n' ${quoteForShell(entry)} >> ${layout.unit} && systemctl daemon-reload`;
    if (isReadOnly) return [giveAway, allow];
    return belongsToRoot ? [giveAway] : [];
  });
}

/** Returns a configuration of Prometheus that scrapes this machine's nodes, with Lockholm's alerts. */
export function prometheusText({ adminListen, nodes }: Settings): string {
  const targets =
    adminListen &&
    Array.from({ length: nodes }, (_, i) => addressText({ ...adminListen, port: adminListen.port + i }));
  return stringify({
    rule_files: [join(packaging, 'prometheus-alerts.yaml')],
    scrape_configs: [{ job_name: 'lockholm', static_configs: [{ targets }] }],
  });
}
