/**
 * The parts of `lockholm init --as` that are specific to key hosts, HSM hosts and volume hosts. The common
 * part is in set-up.ts, and is driven by the declarations in platform/machines/kinds.ts.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { listOf } from '@lockholm/base/text/comma-list';
import { writeBackupTarget } from '@lockholm/keys/hsm-host/backup-target';
import { hsmsPath } from '@lockholm/keys/hsm-host/files';
import { readSealState } from '@lockholm/server/key-host/commands';
import { ADD_MACHINE, commandWithCode, issueCode, reachedHost } from '../../enrollment/issue-code.ts';
import { LIMIT_OF_KEY_HOST } from '../../installation/this-machine.ts';
import { whileServing } from '../child-commands.ts';
import { SEAL_COPY } from '../recovery-folder.ts';
import { adoptSealFiles, ensureFile, PRIVATE, refuseLostSeal, type Step, writeSettings } from '../steps.ts';
import { declareMachine } from '../summary.ts';
import type { HostPlan, SetUp } from './plan.ts';

const settingsStep = (plan: HostPlan): Step => ['settings', plan.layout.settings, () => writeSettings(plan)];

/** Starts the host once, which creates its id, its pre-shared key, and its seal if it has one. */
const startOnce = (plan: HostPlan): Promise<void> => whileServing(plan, async () => undefined);

/**
 * Returns the setup of a host that servers enroll with a one-time code. `words` is the `lockholm` command
 * that the operator runs with the code on the server.
 */
function withCodes(plan: HostPlan, words = ADD_MACHINE): SetUp {
  const { name, settings, answers } = plan;
  const host = settings.servers.address ?? reachedHost(settings.listen);
  return {
    beforeService: [settingsStep(plan), ['data', settings.data, () => startOnce(plan)]],
    changes: [],
    async afterStart(isRunning) {
      // A code contains the port. If the operating system chooses the port, it is unknown until the host
      // runs.
      if (settings.listen.port === 0 && !isRunning) return ['lockholm machine code'];
      return Array.fromAsync(
        listOf(answers.server),
        async (server) =>
          `${commandWithCode(await issueCode(settings, name, host), words)}  # on the server ${server}`,
      );
    },
    notes: [
      'A code works once, within an hour. For another: lockholm machine code\n' +
        `Then declare on the server who hosts this machine:\n  ${declareMachine(host)}`,
    ],
  };
}

/** Returns the setup of a volume host, which has no steps of its own. */
export const prepareVolumeHost = async (plan: HostPlan): Promise<SetUp> => withCodes(plan);

/**
 * Returns the setup of an HSM host. A new host sends its backups to the server. A host that has already run
 * HSMs keeps its current backup destination unless `--backup-to-server` is given, so that no key enters a
 * backup without consent.
 */
export async function prepareHsmHost(plan: HostPlan, backupToServer: boolean): Promise<SetUp> {
  const { data } = plan.settings;
  const sendBackups = async (): Promise<void> => {
    using _owner = actAsOwner(data);
    await writeBackupTarget(data, { kind: 'server' });
  };
  const step: Step = ['backups', 'to the server, under the unlock code of each cluster', sendBackups];
  const common = withCodes(plan);
  return {
    ...common,
    beforeService: [
      ...common.beforeService,
      ...(backupToServer || !existsSync(hsmsPath(data)) ? [step] : []),
    ],
    changes: backupToServer ? [step] : [],
  };
}

/** Where a key host gets its seal. If neither path is set, the host creates a new seal. */
interface SealSource {
  /** The recovery folder of a lost key host. */
  readonly restore: string | undefined;
  /** The seal of a server that moves to this key host. */
  readonly existingSeal: string | undefined;
}

/**
 * Returns the setup of a key host. Its seal is restored, copied from `--existing-seal`, or new. A new seal
 * records that it has never been on a server.
 */
export async function prepareKeyHost(
  plan: HostPlan,
  { restore, existingSeal }: SealSource,
  isSetUp: boolean,
): Promise<SetUp> {
  const { settings, recovery } = plan;
  const { seal, sealCommand, sealPkcs11 } = settings;
  const source = restore === undefined ? existingSeal : join(recovery, SEAL_COPY);
  if (source !== undefined && !isSetUp) await readSealState({ ...settings, seal: resolve(source) });
  const installSeal = async (): Promise<void> => {
    if (source === undefined) refuseLostSeal(plan);
    else if (!existsSync(seal)) await ensureFile(seal, await readFile(source), PRIVATE);
    await adoptSealFiles(plan);
    await startOnce(plan);
  };
  const words = existingSeal === undefined ? 'init --machine -' : 'seal move --machine - --yes';
  const common = withCodes(plan, restore === undefined ? words : ADD_MACHINE);
  return {
    ...common,
    beforeService: [settingsStep(plan), ['seal', seal, installSeal]],
    notes: [
      ...common.notes,
      `Put the disk of ${recovery} in a safe, and never connect it to the server. ` +
        (existingSeal === undefined
          ? 'It has the seal’s only copy.\n'
          : 'Move the seal’s other copies there, such as that in the server’s recovery folder.\n') +
        (sealCommand !== null || sealPkcs11 !== null
          ? 'That copy needs the same PKCS#11 token or program. '
          : '') +
        'To make the seal need people: docs/deployment/key-host.md#change-the-seal\n' +
        (source === undefined
          ? 'This new seal is for a new server. For one that has data: docs/deployment/key-host.md#move-an-existing-server\n'
          : '') +
        LIMIT_OF_KEY_HOST,
    ],
  };
}
