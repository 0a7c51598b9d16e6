/** `lockholm admin reload`: makes a running server reload its configuration file. */

import { realpath } from 'node:fs/promises';
import { retry } from '@lockholm/base/scheduling/retry';
import type { ReloadedSettings } from '@lockholm/operator/operations/reload-settings';
import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { callOperator } from '../../client/operator-client.ts';
import { findSettingsFile, isSameFile } from '../../installation/settings-file.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerReload(program: Command): void {
  const command = program
    .command('reload')
    .summary('Reload the configuration of a running server')
    .description(
      'Reload the configuration of a running server. The output lists the changed settings that need a restart. With --request, ask the custodians to approve the changes that are waiting for approval.',
    );
  addServerOptions(withRequestOptions(command)).action(async ({ data, config, json, ...options }) => {
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'ApproveSettings', {}, options)) return;
    await reloadServer(data, findSettingsFile(config), json);
  });
}

/** Reloads the server on `data`, and prints the result. Rejects with a Failure unless it reads `file`. */
export async function reloadServer(data: string, file: string | undefined, isJson = false): Promise<void> {
  if (file !== undefined) {
    // Ignore a failure here, because the reload may be what fixes a server that cannot report its status.
    const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
    if (status !== undefined) await requireSameFile(file, status.SettingsFile);
  }
  const reloaded = await callOperator(data, 'ReloadSettings', {});
  if (reloaded.Changed.includes('on-demand-backups')) await awaitSandbox(data);
  if (isJson) printJson(reloaded);
  else print(textOf(reloaded));
  await requireSameFile(file, reloaded.SettingsFile);
}

const RESTART_WAIT_MS = 60_000;

/**
 * Waits until the API process has restarted with a sandbox that includes the new folder for on-demand
 * backups.
 */
async function awaitSandbox(data: string): Promise<void> {
  const deadline = performance.now() + RESTART_WAIT_MS;
  const requireCovered = async () => {
    const { Sandbox } = await callOperator(data, 'GetStatus', {});
    const refused = Sandbox?.Refused.find(({ Setting }) => Setting === 'on-demand-backups');
    if (refused)
      throw new Failure(`The sandbox refuses ${refused.Path}, which the setting on-demand-backups names.`);
  };
  await retry(requireCovered, { isTransient: () => performance.now() < deadline, pauseMs: 200 });
}

/**
 * Throws a Failure if the user's configuration file (`ours`) is not the file that the server reloads
 * (`servers`).
 */
async function requireSameFile(ours: string | undefined, servers: string): Promise<void> {
  if (ours === undefined || (await isSameFile(ours, servers))) return;
  throw new Failure(
    `${await realpath(ours)} was not applied: the server reads ${servers || 'no configuration file'}. To use it, restart the server with --config.`,
  );
}

function textOf({ Changed, NeedRestart }: ReloadedSettings): string {
  const lines: string[] = [];
  if (Changed.length > 0) lines.push(`In force now: ${Changed.join(', ')}.`);
  if (NeedRestart.length > 0) lines.push(`Changed, and in force after a restart: ${NeedRestart.join(', ')}.`);
  return lines.join('\n') || 'Nothing changed.';
}
