import { createHash } from 'node:crypto';
import {
  AES_KEY_SIZE,
  inSoftware,
  isShareable,
  type Key,
  keyOf,
  type NewKey,
  newHandle,
} from '../keys/keys.ts';
import { newAesKey } from '../keys/message-cipher.ts';
import { parseWrappingKey, unwrapMaterial, wrapMaterial, wrappingUsage } from '../keys/wrapping.ts';
import type { Opcode } from '../protocol/audit.ts';
import { identityFingerprint } from '../protocol/chain.ts';
import { HsmError } from '../protocol/errors.ts';
import { keyOrigins, keyUsages, wrapMechanisms } from '../protocol/values.ts';
import { membersDown } from '../unlocked-hsm.ts';
import type { Session } from '../users/sessions.ts';
import { type Hsm, type Operations, valueAt } from './operation.ts';

type Names =
  | 'generateKey'
  | 'findKeys'
  | 'describeKey'
  | 'deleteKey'
  | 'shareKey'
  | 'unshareKey'
  | 'importPublicKey'
  | 'wrapKey'
  | 'unwrapKey'
  | 'listExports';

const MAX_PAGE = 500;
const secretUsages = keyUsages.filter((usage) => usage !== 'public');

/** Returns the handlers that create, find, share, wrap and delete keys. */
export function keyOperations({ hsm, users, keys, device }: Hsm): Operations<Names> {
  const { vault, audit } = hsm;

  /** Adds a key on all members, or on none. */
  const add = async (made: NewKey, opcode: Opcode, { user }: Session, handle = newHandle()) => {
    if (device.name !== undefined && made.material.type === 'secret')
      throw new HsmError('refused', `this cluster keeps no key outside its device ${device.name}`);
    keys.requireQuota(made.label);
    hsm.requireAllMembers();
    const key = keyOf(user, made);
    const details = { usage: made.usage, extractable: made.extractable, lineage: key.lineage };
    audit.write(opcode, { user, key: handle, details });
    const missed = await hsm.commit(() => vault.put('key', handle, key));
    if (missed.length > 0) {
      audit.write('DELETE_KEY', { user, key: handle, details: { notAcknowledged: missed } });
      await hsm.commit(() => vault.remove('key', handle));
      throw membersDown(missed);
    }
    return { key: keys.info(handle, key) };
  };
  const generateInDevice = async (made: Omit<NewKey, 'material'>, session: Session) => {
    if (made.extractable || made.usage === 'wrap')
      throw new HsmError('refused', 'a key in a device is never extractable, and does not wrap other keys');
    keys.requireQuota(made.label);
    hsm.requireAllMembers();
    const handle = newHandle();
    const material = await device.generate(handle);
    try {
      // The user may have been deleted while the device worked.
      users.get(session.user);
      return await add({ ...made, material }, 'GENERATE_KEY', session, handle);
    } catch (error) {
      // If this fails too, the device keeps a key that has encrypted nothing.
      if (vault.get('key', handle) === undefined) await device.destroy(material).catch(() => undefined);
      throw error;
    }
  };
  const stated = (handle: string, { lineage, origin, created }: Key) => ({
    handle,
    lineage,
    origin: valueAt(keyOrigins, origin, 'origin'),
    created,
  });

  return {
    generateKey({ label, usage, extractable }, session) {
      const made = {
        label,
        usage: valueAt(secretUsages, usage, 'usage'),
        origin: 'generated',
        extractable,
      } as const;
      if (device.name !== undefined) return generateInDevice(made, session);
      return add({ ...made, material: newAesKey(AES_KEY_SIZE) }, 'GENERATE_KEY', session);
    },

    findKeys({ label, after, limit }, { user }) {
      const found = keys.find(user, label, after, Math.min(limit, MAX_PAGE));
      return { keys: found.map(([handle, key]) => keys.info(handle, key)) };
    },

    describeKey: ({ handle }, { user }) => ({ key: keys.info(handle, keys.visible(handle, user)) }),

    async deleteKey({ handle }, { user }) {
      const key = keys.owned(handle, user);
      const entry = audit.write('DELETE_KEY', { user, key: handle, details: { lineage: key.lineage } });
      // The device goes first, so that no receipt is signed for a key that it still has.
      if (key.material.type === 'device') await device.destroy(key.material);
      const away = await hsm.commit(() => {
        for (const sharee of keys.sharees(handle)) vault.remove('share', `${handle}/${sharee}`);
        vault.remove('key', handle);
      });
      // If the disk is full, the record of the key on this HSM is not overwritten yet either.
      const missed = vault.unerased > 0 ? [hsm.parts.ids.hsmId, ...away] : away;
      const facts = { ...stated(handle, key), user, audit: entry };
      const erased = hsm.reached(missed);
      return { receipt: hsm.receipt({ type: 'deletion', ...facts, erased, notReached: missed }) };
    },

    async shareKey({ handle, user: sharee }, { user }) {
      if (!isShareable(keys.owned(handle, user)))
        throw new HsmError('key-usage', 'a key for a key store cannot be shared');
      users.get(sharee);
      audit.write('SHARE_KEY', { user, key: handle, details: { name: sharee } });
      await hsm.commit(() => vault.put('share', `${handle}/${sharee}`, {}));
      return {};
    },

    async unshareKey({ handle, user: sharee }, { user }) {
      keys.owned(handle, user);
      if (!keys.sharees(handle).includes(sharee))
        throw new HsmError('not-found', `the key is not shared with ${sharee}`);
      audit.write('UNSHARE_KEY', { user, key: handle, details: { name: sharee } });
      await hsm.commit(() => vault.remove('share', `${handle}/${sharee}`));
      return {};
    },

    importPublicKey({ label, publicKey }, session) {
      const material = parseWrappingKey(publicKey);
      const made = { label, usage: 'public', origin: 'imported', extractable: true, material } as const;
      return add(made, 'IMPORT_PUBLIC_KEY', session);
    },

    async wrapKey({ handle, wrappingHandle, mechanism }, { user }) {
      const name = valueAt(wrapMechanisms, mechanism, 'mechanism');
      const key = keys.owned(handle, user);
      if (key.material.type === 'public') throw new HsmError('key-usage', 'a public key needs no wrapping');
      if (!key.extractable) throw new HsmError('not-extractable', 'the key never leaves the HSMs');
      keys.requireExportQuota(handle);
      // Every member must store the receipt, because any one of them may outlive the others.
      hsm.requireAllMembers();
      const under = inSoftware(keys.forUse(wrappingHandle, user, wrappingUsage(name)));
      const wrapped = wrapMaterial(name, under, inSoftware(key));
      const hash = createHash('sha256').update(wrapped).digest('hex');
      const wrappingKey =
        under.type === 'public'
          ? identityFingerprint(under.export({ type: 'spki', format: 'der' }))
          : undefined;
      const details = { mechanism: name, wrapped: hash, wrappingHandle };
      const entry = audit.write('WRAP_KEY', { user, key: handle, details });
      const receipt = hsm.receipt({
        type: 'export',
        ...stated(handle, key),
        user,
        audit: entry,
        usage: valueAt(keyUsages, key.usage, 'usage'),
        mechanism: name,
        wrappingHandle,
        ...(wrappingKey === undefined ? {} : { wrappingKey }),
        wrapped: hash,
      });
      const missed = await hsm.commit(() => vault.put('export', `${handle}/${hash}`, { receipt }));
      if (missed.length > 0) throw membersDown(missed);
      return { wrapped, receipt };
    },

    unwrapKey({ wrapped, wrappingHandle, mechanism, label, usage, extractable }, session) {
      const name = valueAt(wrapMechanisms, mechanism, 'mechanism');
      const wrapping = keys.forUse(wrappingHandle, session.user, wrappingUsage(name));
      const material = unwrapMaterial(name, inSoftware(wrapping), wrapped);
      const chosen = valueAt(secretUsages, usage, 'usage');
      return add({ label, usage: chosen, origin: 'unwrapped', extractable, material }, 'UNWRAP_KEY', session);
    },

    listExports({ handle }, { user }) {
      // Receipts stay after the key is deleted. Its owner is unknown then, and they contain no secret, so any user
      // may read them.
      if (vault.get('key', handle) !== undefined) keys.owned(handle, user);
      return { receipts: keys.exports(handle) };
    },
  };
}
