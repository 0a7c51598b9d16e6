/**
 * Converts the answers of `lockholm init --as` into the settings of a key, HSM or volume host. Nothing in
 * this file changes the machine.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { assertDefined } from '@lockholm/base/ids';
import { listOf } from '@lockholm/base/text/comma-list';
import { commonSettings, type MachineKind, machineKinds } from '@lockholm/platform/machines/kinds';
import type { KindName } from '@lockholm/platform/machines/names';
import type { ListenAddress } from '@lockholm/settings/settings';
import { loadSettings } from '@lockholm/settings/settings';
import { Document } from 'yaml';
import { defaultSecretsFolder } from '../../hsm-client/recovery-key.ts';
import { DeclarationsFile } from '../../installation/declarations-file.ts';
import { defaultInstallPaths, type Layout } from '../../installation/layout.ts';
import { readSettingsCopy } from '../../installation/settings-copy.ts';
import { asUsageError } from '../../installation/settings-file.ts';
import { refusal } from '../../terminal/refusal.ts';
import { readAnswers } from '../answers.ts';
import type { MachinePlan } from '../plan.ts';
import { writtenSettings } from '../preflight.ts';
import { type Answers, passedSettings } from '../questions.ts';
import type { Step } from '../steps.ts';

export interface HostPlan extends MachinePlan {
  /** The kind of host, such as `key-host`, and its definition. */
  readonly name: KindName;
  readonly kind: MachineKind;
  readonly answers: Answers;
}

/**
 * The answers that describe a host's servers, for each method of enrollment: with a one-time code, or with a
 * tenant's AWS profile.
 */
const SERVER_ANSWERS: Readonly<Record<MachineKind['enrollment'], readonly string[]>> = {
  code: ['server', 'address'],
  profile: ['profile', 'zones', 'address', 'provider', 'provider-jurisdiction'],
};

/** Returns the keys of the answers that `init` takes for this kind. */
export const answerKeys = ({ settings, enrollment }: MachineKind): readonly string[] => [
  ...commonSettings,
  ...settings,
  ...SERVER_ANSWERS[enrollment],
];

/** Whether a host of this kind has used the data folder. */
export const isFolderOf = ({ link }: MachineKind, data: string): boolean => existsSync(join(data, link.mark));

/**
 * Returns the path of the pre-shared key with which a host and its servers authenticate each other. A key
 * host has a setting for that path, and other hosts keep the key in their data folder.
 */
export const keyFileOf = ({ kind, settings }: HostPlan): string =>
  kind.seal === 'with-copy' ? settings.keyHostKey : join(settings.data, `${kind.link.command}-key`);

/** Returns the answers that would produce a host's configuration file. Throws Failure. */
export function answersInFile(config: string, kind: MachineKind, isCopy: boolean): Answers {
  const source = isCopy ? { configText: readSettingsCopy(config) } : {};
  const { machines: _, ...others } = readAnswers({ answers: config }, source);
  const settings = writtenSettings({ settings: config }, source);
  const { allow, profile, zones, address } = settings.servers;
  return {
    ...others,
    ...(allow && { server: allow.join() }),
    ...(profile && { profile }),
    ...(zones && { zones: zones.join() }),
    ...(address && { address }),
    ...(kind.seal === 'with-copy' && { 'key-host-key': settings.keyHostKey }),
  };
}

/** Returns the plan for a host. Throws Failure if an answer is missing or invalid. */
export function planMachine(name: KindName, layout: Layout, given: Answers): HostPlan {
  const kind = machineKinds[name];
  if (kind.enrollment === 'code' && given.server === undefined)
    throw refusal('Give the IP address of the server with --server.');
  if (kind.enrollment === 'profile' && given.profile === undefined)
    throw refusal('Name the profile of your account with --profile.');
  const answers = { ...defaultAnswers(kind, layout, given), ...given };
  const { 'key-host-key': _, ...values }: Answers = answers;
  const rows = passedSettings.filter(({ key }) => key in values);
  const machines = [serverEntry(kind, answers)];
  const document = new Document({
    as: name,
    ...Object.fromEntries(rows.map(({ key }) => [key, values[key]])),
  });
  document.set('machines', document.createNode(machines));
  document.commentBefore = ` These are the settings of this ${kind.title}: ${kind.unit.guide}`;
  const flags = {
    ...Object.fromEntries(rows.map((row) => [row.name, values[row.key]])),
    as: name,
    machines: JSON.stringify(machines),
  };
  const settings = asUsageError(() => loadSettings({ flags, env: {}, cwd: layout.folder }));
  return {
    name,
    kind,
    answers,
    layout,
    settings,
    settingsText: new DeclarationsFile(layout.settings, document.toString({ lineWidth: 0 })).validText(),
    recovery: assertDefined(settings.recoveryFolder ?? undefined, 'recovery folder'),
    rules: undefined,
  };
}

/**
 * Returns the default answers for a host.
 *
 * A host that enrolls with a profile gets no default for `listen`. It listens on the local address from which
 * it reaches the server, and that address may change.
 *
 * Other hosts listen on IPv6 only if an allowed server has an IPv6 address. Otherwise a server that resolves
 * the host's name to both families could connect over IPv6, and the allowlist would refuse it.
 */
function defaultAnswers(kind: MachineKind, layout: Layout, { server }: Answers): Answers {
  const places = defaultInstallPaths(layout);
  return {
    data: places.data,
    ...(server !== undefined && { listen: `${server.includes(':') ? '[::]' : '0.0.0.0'}:${kind.port}` }),
    ...(kind.seal === 'with-copy' && { seal: places.seal }),
    'recovery-folder': kind.owner === 'tenant' ? defaultSecretsFolder() : places.recovery,
  };
}

function serverEntry(kind: MachineKind, answers: Answers) {
  const { server, profile, zones, address, seal = '' } = answers;
  return {
    kind: 'server',
    ...(server !== undefined && { allow: listOf(server) }),
    ...(kind.seal === 'with-copy' && { key: answers['key-host-key'] ?? join(dirname(seal), 'key-host-key') }),
    ...(profile !== undefined && { profile }),
    ...(zones !== undefined && { zones: listOf(zones) }),
    ...(address !== undefined && { address }),
  };
}

/** The work of one run of `init` on a host. Every step can be repeated. */
export interface SetUp {
  /** The address on which the host will listen, if its settings do not specify an address. */
  readonly listen?: ListenAddress;
  /**
   * The steps that write the configuration file and fill the data folder, before the systemd unit is written.
   */
  readonly beforeService: readonly Step[];
  /** The steps that apply the flags to a host that is already set up. */
  readonly changes: readonly Step[];
  /**
   * Completes the setup after the attempt to start the service. Returns the commands that the user runs next.
   */
  afterStart(isRunning: boolean): Promise<readonly string[]>;
  /** Advice that is printed last. */
  readonly notes: readonly string[];
}
