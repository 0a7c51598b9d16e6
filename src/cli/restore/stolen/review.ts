/**
 * Shows what a restore would take from the recovery folder, which holds copies of the seal and the
 * configuration. If that folder was connected during the intrusion, the attacker could change every file in
 * it, and only the operator can tell whether that happened.
 */
import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { unpadded } from '@lockholm/base/text/printable';
import { type SlotState, slotDescription } from '@lockholm/keys/seal/state';
import { peekSettings } from '@lockholm/settings/sources';
import { hideProxyCredentials } from '../../setup/proxy.ts';
import { namesIn } from '../../setup/service.ts';
import { refusal } from '../../terminal/refusal.ts';
import type { RestoreDraft } from '../plan.ts';
import { listSeals } from './seals.ts';

/** The settings that run a program, load a library, or create users and access keys. */
const RUNS = new Set(['seal-command', 'seal-pkcs11', 'devices', 'init']);

/**
 * Returns the lines of the review. Every setting is listed, so that a new kind of setting cannot be left out.
 * Throws Failure if the folder has a link or a special file, through which root would read another file.
 */
export function describeRecoveryFolder(draft: RestoreDraft): readonly string[] {
  const { recovery, config, changes, settings, missingFiles } = draft;
  for (const name of namesIn(recovery)) {
    const entry = lstatSync(join(recovery, name));
    if (!entry.isFile() && !entry.isDirectory())
      throw refusal(
        `${join(recovery, name)} is a link or a special file, which the attacker may have put there.`,
      );
  }
  const written: Record<string, unknown> = { ...peekSettings(config), ...changes };
  const linesOf = (isRun: boolean) =>
    Object.entries(written)
      .filter(([key]) => RUNS.has(key) === isRun)
      .flatMap(([key, value]) => [value].flat().map((item) => `${key}: ${describeValue(key, item)}`));
  const seals = settings.keyHost === null ? listSeals(recovery) : [];
  return [
    `If ${recovery} was connected during the intrusion, the attacker could have changed it. Check these:`,
    ...section('Programs, libraries and init files that the restore runs', linesOf(true)),
    ...section(`Settings that it trusts, from ${config} and your flags`, linesOf(false)),
    ...section(
      'Certificates, keys and passwords that it installs',
      missingFiles.map(({ copy, path }) => `${path}, from ${copy}`),
    ),
    ...section(
      'Seals, and who can open them',
      seals.flatMap(({ name, state }) =>
        state.Slots.map((slot) => `${name} (generation ${state.Generation}): ${describeSlot(slot)}`),
      ),
    ),
    'The file credentials is replaced, and none of its settings is used.',
  ];
}

const section = (title: string, items: readonly string[]): readonly string[] =>
  items.length === 0 ? [`${title}: none`] : [`${title}:`, ...items.map((item) => `  ${unpadded(item)}`)];

/**
 * Formats a setting's value. It hides the passwords in the URLs of proxies and of the database, but shows
 * their hosts.
 */
function describeValue(key: string, value: unknown): string {
  if (typeof value !== 'string') return JSON.stringify(value);
  const url = key === 'store' ? URL.parse(value) : null;
  if (!url?.password) return hideProxyCredentials({ [key]: value })[key] ?? value;
  url.password = 'PASSWORD';
  return url.href;
}

/**
 * Describes a slot (an unseal method) of a seal, with the public key of each person who holds a Shamir share.
 * Names are not enough, because a rotation encrypts the new shares to the same public keys.
 */
const describeSlot = (slot: SlotState): string =>
  [
    slotDescription(slot),
    ...(slot.Holders ?? []).map(({ Name, Recipient }) => `${Name} is ${Recipient}`),
  ].join('; ');
