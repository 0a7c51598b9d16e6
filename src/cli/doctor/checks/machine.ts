/**
 * The checks of `lockholm doctor` for a key host, HSM host or volume host. The entry in `machineKinds` lists
 * the checks that apply to each kind.
 */

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isInMemory } from '@lockholm/base/files/disks';
import { assertDefined } from '@lockholm/base/ids';
import { readBackupTarget } from '@lockholm/keys/hsm-host/backup-target';
import { waitingFor } from '@lockholm/keys/seal/state';
import { type MachineCheck, machineKinds } from '@lockholm/platform/machines/kinds';
import type { KindName } from '@lockholm/platform/machines/names';
import { findFolderUser } from '@lockholm/server/supervisor/claim-folder';
import { callKeyHost, describeMachine } from '../../client/key-host-client.ts';
import { describeSeal, sealAdvice } from '../../client/seal-state.ts';
import { SEAL_COPY } from '../../setup/recovery-folder.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { type Check, fault, note, passUnless, problem, skipped } from '../check.ts';
import type { DoctorContext } from '../examine.ts';
import { isWide } from './access.ts';
import { dataChecks } from './data.ts';
import { checkListeners } from './listen.ts';
import { operationChecks, startLine } from './operation.ts';
import { checkSwap } from './swap.ts';
import { checkAccount, initLine } from './tenant-host.ts';

const RESTORE = 'lockholm init --restore RECOVERY-FOLDER';
const NEEDS_KEY_HOST = skipped('The key host is not running.');

const kindOf = ({ kind }: DoctorContext) => machineKinds[assertDefined(kind, 'kind of machine')];

const running: Check = async (doctorContext) => {
  const { settings, outage } = doctorContext;
  const { title, owner } = kindOf(doctorContext);
  if (!outage?.isRunning) return fault(`The ${title} does not run.`, startLine(doctorContext, 'serve'));
  const { Connections } = await describeMachine(settings.data);
  // Only for the operator's hosts. On a tenant's host, the check `account` reports a missing connection.
  return passUnless(
    owner === 'operator' &&
      Connections.length === 0 &&
      note('No server is connected.', 'lockholm machine list  # on the server'),
  );
};

const folder: Check = (doctorContext) => {
  const { data } = doctorContext.settings;
  const { link, title } = kindOf(doctorContext);
  const path = quoteForShell(data);
  if (!existsSync(data)) return fault(`${data} does not exist. Mount its disk, or if that is lost:`, RESTORE);
  const isForeign = (findFolderUser(data) ?? link) !== link;
  return passUnless(
    isForeign &&
      fault(`${data} is not the data folder of this ${title}.`, doctorContext.set('data=/DISK/data')),
    (statSync(data).mode & 0o077) !== 0 && problem(`${data} is open to other users.`, `chmod 700 ${path}`),
    isInMemory(data) &&
      problem(
        `${data} is in memory, and a reboot erases it. Stop the service:`,
        `mv ${path} /DISK/data && ${doctorContext.set('data=/DISK/data')}`,
        'in-memory',
      ),
  );
};

/** Checks that the host accepts connections only from a narrow list of server addresses. */
const addresses: Check = ({ settings, file }) => {
  const allowed = settings.servers.allow;
  const edit = `editor ${quoteForShell(file ?? 'lockholm.yaml')}  # list the servers in allow, and restart the service`;
  if (allowed === null) return problem('A stolen pre-shared key works from every address.', edit);
  return passUnless(
    ...allowed
      .filter(isWide)
      .map((network) => problem(`A stolen pre-shared key works from all of ${network}.`, edit, network)),
  );
};

/**
 * Checks the key host's seal. Only a running key host can report whether the programs that unseal it work.
 */
const seal: Check = async ({ settings, outage, seals: [stored], sealProblem, command }) => {
  if (stored === undefined) return fault(sealProblem ?? '', RESTORE);
  const state = await describeSeal(settings.data).catch(() => stored);
  const level = state.Slots.some(({ Problem }) => Problem !== undefined) ? fault : note;
  const advice = sealAdvice(state, settings.data).map((text) => level(text, command('seal', 'show')));
  if (!outage?.isRunning) return [NEEDS_KEY_HOST, ...advice];
  if (!state.Sealed) return passUnless(...advice);
  const { Address } = await describeMachine(settings.data);
  const KeyHost = { Address, KeyId: '', IsLocal: true };
  return [fault(waitingFor({ ...state, KeyHost }), command('seal', 'unseal')), ...advice];
};

/**
 * Checks the recovery folder's copy of the seal, if its disk is connected. A disconnected copy cannot be
 * evaluated, because a restore drill on the server leaves no record on the key host.
 */
const sealCopy: Check = (doctorContext) => {
  const { settings, command } = doctorContext;
  const copy = settings.recoveryFolder === null ? undefined : join(settings.recoveryFolder, SEAL_COPY);
  return copy === undefined || existsSync(copy)
    ? dataChecks['seal-copy'](doctorContext)
    : skipped(
        `${copy} is not connected. After each change of the seal, connect it and run:`,
        command('doctor'),
      );
};

/** Checks that the key host can write its record of key use. */
const useRecord: Check = async ({ settings, outage, command }) => {
  if (!outage?.isRunning) return NEEDS_KEY_HOST;
  const { RecordProblem } = await callKeyHost(settings.data, 'DescribeKeyHost');
  return passUnless(RecordProblem !== undefined && fault(RecordProblem, command('doctor')));
};

const hsmBackup: Check = async (doctorContext) =>
  passUnless(
    (await readBackupTarget(doctorContext.settings.data)).kind === 'none' &&
      problem(
        'No backup has the keys of these HSMs, so they are lost with this machine.',
        initLine(
          doctorContext,
          kindOf(doctorContext).owner === 'tenant' ? '--recovery-key FILE' : '--backup-to-server',
        ),
      ),
  );

export const machineChecks: Readonly<Record<MachineCheck, Check>> = {
  running,
  service: operationChecks.service,
  clock: operationChecks.clock,
  disks: operationChecks.disks,
  folder,
  recovery: dataChecks.recovery,
  listen: checkListeners,
  swap: checkSwap,
  addresses,
  seal,
  'seal-copy': sealCopy,
  'use-record': useRecord,
  'hsm-backup': hsmBackup,
  account: checkAccount,
};

/** Returns the checks for a kind of host. */
export const checksOf = (kind: KindName): Readonly<Record<string, Check>> =>
  Object.fromEntries(machineKinds[kind].checks.map((name) => [name, machineChecks[name]]));
