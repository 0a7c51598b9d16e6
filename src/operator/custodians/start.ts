/**
 * Applies the custodians' rules when the API process starts. Custodians are the people who must approve
 * sensitive operator actions. This file keeps an operator from bypassing them through settings, init files or
 * an edited database.
 */

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import type { JsonObject } from '@lockholm/base/text/json';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import { rulesTable } from '@lockholm/platform/service/custodians/rules';
import { type EventParts, encodeServerEvent } from '@lockholm/platform/service/server-event';
import type { Domain } from '@lockholm/seal-rotation/domain-keys/domain';
import { loadSettings } from '@lockholm/settings/settings';
import type { StartContext } from '@lockholm/settings/start-context';
import { settingRows } from '@lockholm/settings/table';
import { loadRules } from './gate.ts';
import { recordHeldSettings } from './held-settings.ts';
import type { CustodianParts } from './parts.ts';

/** The settings that need approval. */
const settingsNeedingApproval = settingRows.filter(({ needsApproval }) => needsApproval);
/**
 * The setting that names the file of root certificates for enclave attestation. The custodians approve the
 * file's content, not its path.
 */
const ROOTS = 'attestation-roots';

/**
 * Returns the defaults of the settings that need approval. If a release adds such a setting, the stored rules
 * lack it, and its default counts as approved. Otherwise the operator could choose its value freely.
 */
function defaultSettings(): JsonObject {
  const defaults = loadSettings({ flags: {}, env: {}, cwd: '/' });
  return Object.fromEntries(
    settingsNeedingApproval.map(({ key, name }) => [key, defaults[name]]),
  ) as JsonObject;
}

export interface OpenCustodians extends CustodianParts {
  /** Returns the names of the configured settings that are not applied, because they are not approved. */
  heldBack(): readonly string[];
  /** Writes an audit event that names the settings which are not applied. */
  recordHeldBack(): Promise<void>;
  /**
   * Sets a listener that runs when an approval on this node has put settings in force. The approval waits for
   * the listener.
   */
  onAdopted(listener: () => Promise<void>): void;
  /** The attestation roots in force, in PEM. Undefined stands for the default roots, and null for none. */
  readonly attestationRoots: string | null | undefined;
}

/**
 * Replaces the settings that need approval with their approved values. Unapproved settings do not stop the
 * server from starting, because only a running server can take an approval. Rejects with DomainError if the
 * rules were removed or rolled back. `roots` are the given attestation roots in PEM.
 */
export async function openCustodians(
  { live, log }: StartContext,
  rows: ApiProcessRows,
  domain: Domain,
  events: EventParts,
  roots: string | undefined,
): Promise<OpenCustodians> {
  const rootsHash = roots === undefined ? null : `sha256:${hash('sha256', roots, 'hex')}`;
  const adoptions = new TaskQueue();
  let approved: JsonObject | undefined;
  let afterAdoption = () => Promise.resolve();

  const parts: CustodianParts = {
    rows,
    isDev: domain.inForce.isDev,
    sealedRules: () => domain.inForce.rulesSerial,
    givenSettings: () =>
      Object.fromEntries(
        settingsNeedingApproval.map(({ key, name }) => [key, key === ROOTS ? rootsHash : live.given[name]]),
      ) as JsonObject,
    async adoptRules() {
      const serial = await applyApproved();
      if (serial !== undefined) await retryConflicts(() => domain.sealRules(serial));
      await afterAdoption();
    },
  };

  /** Resolves with the serial number of the rules, if there are any. */
  const applyApproved = (): Promise<number | undefined> =>
    adoptions.run(async () => {
      const stored = await loadRules(parts);
      if (stored === undefined) return undefined;
      const { settings: signed, serial } = stored.value;
      const settings = { ...defaultSettings(), ...signed };
      approved = settings;
      const fixed = settingsNeedingApproval.filter(({ key }) => key !== ROOTS);
      live.override(Object.fromEntries(fixed.map(({ key, name }) => [name, settings[key]])));
      return serial;
    });
  rows.watch(rulesTable, applyApproved);

  /** Returns the names of the given settings that are not applied. */
  function heldBack(): readonly string[] {
    if (approved === undefined) return [];
    const given = parts.givenSettings();
    const changed = Object.entries(approved).filter(([key, value]) => !isDeepStrictEqual(value, given[key]));
    return [...changed.map(([key]) => key), ...(live.given.init === null ? [] : ['init'])];
  }

  async function recordHeldBack(): Promise<void> {
    if (approved === undefined) return;
    const settings = heldBack();
    await recordHeldSettings(
      rows,
      settings.some((key) => key !== 'init') ? parts.givenSettings() : undefined,
    );
    if (settings.length === 0) return;
    log.warn('settings are not applied, because the custodians have not approved them', { settings });
    await events.journal.append(
      encodeServerEvent(events, 'SettingsRefused', { settings, reason: 'not approved' }),
    );
  }

  await parts.adoptRules();
  // If the configured roots are not approved, fall back on the default roots if those are the approved ones.
  // Otherwise trust no root, because only a hash of the approved certificates is stored.
  const fallback = approved?.[ROOTS] === null ? undefined : null;
  return {
    ...parts,
    heldBack,
    recordHeldBack,
    onAdopted(listener) {
      afterAdoption = listener;
    },
    attestationRoots: heldBack().includes(ROOTS) ? fallback : roots,
  };
}
