/**
 * Describes actions that need the approval of a quorum of HSM administrators, for the approvers and for the
 * audit log. Descriptions are built from the HSM's own data, so that a requester cannot misrepresent an
 * action.
 */
import type { AuditFacts } from '../files/audit-log.ts';
import type { Vault } from '../files/vault.ts';
import { publicKeyOf } from '../objects/material.ts';
import type { HsmObject } from '../objects/object.ts';
import { identityFingerprint } from '../protocol/chain.ts';
import type { Action, KeyShown } from '../protocol/quorum.ts';
import { keyOrigins } from '../protocol/values.ts';

/** Describes a key. Its owner can relabel and copy it, so the description includes the original label. */
export function showKey(vault: Vault, key: HsmObject): KeyShown {
  const { handle, lineage, label, owner, neverExtractable, extension } = key;
  // The stored record of the key, or of its original if it is a copy. That record has the first label.
  const first = vault.get('key', extension?.original || handle) ?? (extension?.original ? undefined : key);
  return {
    handle,
    lineage,
    label,
    firstLabel: first?.label ?? '',
    owner,
    origin: keyOrigins[key.origin] ?? 'imported',
    neverExtractable,
    fingerprint: fingerprintOf(key),
  };
}

/**
 * Describes the wrapping key of an export. A public key is described only by its fingerprint, because a
 * client imports it again for each attempt, and can give it any label.
 */
export function showRecipient(vault: Vault, key: HsmObject): KeyShown {
  if (key.material.type !== 'public') return showKey(vault, key);
  const unnamed = { handle: '', lineage: '', label: '', firstLabel: '', owner: '' };
  return { ...unnamed, origin: 'imported', neverExtractable: false, fingerprint: fingerprintOf(key) };
}

function fingerprintOf({ material }: HsmObject): string {
  if (material.type !== 'public' && material.type !== 'private') return '';
  return identityFingerprint(publicKeyOf(material).export({ type: 'spki', format: 'der' }));
}

/** Returns the details of the audit log's entry about a new request. */
export function auditDetailsOf(action: Action): NonNullable<AuditFacts['details']> {
  if (action.type === 'export') {
    const { type, key, mechanism, recipient } = action;
    const to = recipient && { recipient: recipient.fingerprint || recipient.handle };
    return { type, handle: key.handle, lineage: key.lineage, mechanism, ...to };
  }
  if (action.type === 'trustKey')
    return { type: action.type, handle: action.key.handle, trusted: action.trusted };
  return { ...action };
}
