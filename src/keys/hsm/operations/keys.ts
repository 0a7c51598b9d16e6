/**
 * The HSM's handlers that list, share and delete keys. This file also has the messages that generate, wrap
 * and unwrap AES-256 keys without PKCS #11 templates, which custom key stores use.
 *
 * The *vault* holds the HSM's stored objects, and the cluster's HSMs are its *members*. A *receipt* is a
 * signed record of an export or a deletion. A *device* is a hardware HSM that holds the cluster's keys.
 */
import { createSecretKey } from 'node:crypto';
import { recipientKey } from '@lockholm/base/crypto/public-key';
import { CKA } from '../../pkcs11/constants.ts';
import { AES_KEY_SIZE, newAesKey } from '../aes-key.ts';
import type { Material } from '../files/objects.ts';
import { isShareable, isStored, newHandle, receiptPrefix } from '../keys/keys.ts';
import { isSet, nested } from '../objects/attributes.ts';
import { keyOf, type NewKey } from '../objects/key-record.ts';
import { type HsmObject, objectOf } from '../objects/object.ts';
import { changeable, requireImposed } from '../objects/rules.ts';
import { HsmError } from '../protocol/errors.ts';
import { wrapMechanismsByName } from '../protocol/mechanisms.ts';
import { keyProtections, keyUsages, LABEL, wrapMechanisms } from '../protocol/values.ts';
import type { Session } from '../users/sessions.ts';
import { type Hsm, type Operations, valueAt } from './operation.ts';
import { addObjects, newObject, statedKey, unwrap, wrap } from './transfers.ts';

type Names =
  | 'generateKey'
  | 'findKeys'
  | 'describeKey'
  | 'describeProtection'
  | 'deleteKey'
  | 'shareKey'
  | 'unshareKey'
  | 'importPublicKey'
  | 'wrapKey'
  | 'unwrapKey'
  | 'listExports';
/** The properties of a new key, apart from its material. */
type Described = Omit<NewKey, 'material'>;

const MAX_PAGE = 500;
const secretUsages = keyUsages.filter((usage) => usage !== 'public');
const mechanismAt = (index: number) => wrapMechanismsByName[valueAt(wrapMechanisms, index, 'mechanism')];

export function keyOperations(parts: Hsm): Operations<Names> {
  const { hsm, users, keys, device } = parts;
  const { vault, audit } = hsm;

  const generateInDevice = async (made: Described, session: Session) => {
    if (made.extractable || made.usage === 'wrap')
      throw new HsmError('refused', 'a key in a device is never extractable, and does not wrap other keys');
    requireLabel(made);
    keys.requireQuota(1);
    hsm.requireAllMembers();
    const handle = newHandle();
    const material = await device.generate(session, handle);
    try {
      const object = objectOf(handle, keyOf(session.user, { ...made, material }));
      await addObjects(parts, session, 'GENERATE_KEY', [object]);
      return { key: keys.info(object) };
    } catch (error) {
      // If this fails too, the device keeps a key that has encrypted nothing.
      if (vault.get('key', handle) === undefined)
        await device.destroy(session, material).catch(() => undefined);
      throw error;
    }
  };
  const ownedAndStored = (handle: string, session: Session): HsmObject => {
    const object = keys.owned(handle, session);
    if (!isStored(object)) throw new HsmError('prohibited', 'a session object cannot be shared');
    return object;
  };

  return {
    async generateKey({ label, usage, extractable }, session) {
      const made = {
        label,
        usage: valueAt(secretUsages, usage, 'usage'),
        origin: 'generated',
        extractable,
      } as const;
      if (device.name !== undefined) return generateInDevice(made, session);
      const object = plainKey(session, made, newAesKey(AES_KEY_SIZE));
      await addObjects(parts, session, 'GENERATE_KEY', [object]);
      return { key: keys.info(object) };
    },

    findKeys({ label, after, limit }, session) {
      const found = keys
        .allVisible(session)
        .filter(
          (each) =>
            each.handle > after && each.material.type !== 'none' && (label === '' || each.label === label),
        );
      return { keys: found.slice(0, Math.min(limit, MAX_PAGE)).map((each) => keys.info(each)) };
    },

    describeKey: ({ handle }, session) => ({ key: keys.info(keys.visible(handle, session)) }),

    describeProtection({ handle }, session) {
      const key = keys.visible(handle, session);
      return { protection: keyProtections.indexOf(keys.protectionOf(key)) };
    },

    async deleteKey({ handle }, session) {
      const { user } = session;
      const key = keys.owned(handle, session);
      if (!isSet(key.attributes, 'DESTROYABLE'))
        throw new HsmError('prohibited', 'the object is not destroyable');
      if (session.objects.delete(handle)) return { receipt: new Uint8Array() };
      const entry = audit.write('DELETE_KEY', { user, key: handle, details: { lineage: key.lineage } });
      // Destroy the key in the hardware HSM first, so that no receipt is signed for a key that still exists
      // there.
      if (key.material.type === 'device') await device.destroy(session, key.material);
      const away = await hsm.commit(() => {
        for (const sharee of keys.sharees(handle)) vault.remove('share', `${handle}/${sharee}`);
        vault.remove('key', handle);
        // Remove changed attributes last, so that an interruption does not leave a key with weaker
        // attributes.
        for (const id of changeable.map((name) => `${handle}/${CKA[name]}`))
          if (vault.get('attribute', id) !== undefined) vault.remove('attribute', id);
      });
      // If the disk is full, the record of the key on this HSM is not overwritten yet either.
      const missed = vault.unerased > 0 ? [hsm.parts.ids.hsmId, ...away] : away;
      const copies = keys.withLineage(key.lineage);
      const facts = { ...statedKey(key), user, audit: entry, ...(copies.length > 0 && { copies }) };
      const erased = hsm.reached(missed);
      return { receipt: hsm.receipt({ type: 'deletion', ...facts, erased, notReached: missed }) };
    },

    async shareKey({ handle, user: sharee }, session) {
      if (!isShareable(ownedAndStored(handle, session)))
        throw new HsmError('key-usage', 'a key for a key store cannot be shared');
      users.get(sharee);
      audit.write('SHARE_KEY', { user: session.user, key: handle, details: { name: sharee } });
      await hsm.commit(() => vault.put('share', `${handle}/${sharee}`, {}));
      return {};
    },

    async unshareKey({ handle, user: sharee }, session) {
      ownedAndStored(handle, session);
      if (!keys.sharees(handle).includes(sharee))
        throw new HsmError('not-found', `the key is not shared with ${sharee}`);
      audit.write('UNSHARE_KEY', { user: session.user, key: handle, details: { name: sharee } });
      await hsm.commit(() => vault.remove('share', `${handle}/${sharee}`));
      return {};
    },

    async importPublicKey({ label, publicKey }, session) {
      const material = recipientKey(publicKey);
      if (material === undefined)
        throw new HsmError(
          'refused',
          'a wrapping key must be an RSA public key of 2,048, 3,072 or 4,096 bits (SPKI, DER)',
        );
      const object = plainKey(
        session,
        { label, usage: 'public', origin: 'imported', extractable: true },
        material,
      );
      await addObjects(parts, session, 'IMPORT_PUBLIC_KEY', [object]);
      return { key: keys.info(object) };
    },

    wrapKey: ({ handle, wrappingHandle, mechanism }, session) =>
      wrap(parts, session, handle, wrappingHandle, mechanismAt(mechanism)),

    async unwrapKey({ wrapped, wrappingHandle, mechanism, label, usage, extractable }, session) {
      const wrapping = keys.visible(wrappingHandle, session);
      if (keys.wasEverTrusted(wrapping))
        throw new HsmError(
          'key-usage',
          'the wrapping key imposes attributes, which this message cannot carry',
        );
      const material = unwrap(wrapping, mechanismAt(mechanism), wrapped, (bytes) =>
        bytes.length === AES_KEY_SIZE ? createSecretKey(bytes) : undefined,
      );
      const made = {
        label,
        usage: valueAt(secretUsages, usage, 'usage'),
        origin: 'unwrapped',
        extractable,
      } as const;
      const object = plainKey(session, made, material);
      requireImposed(object, nested(wrapping.attributes, 'UNWRAP_TEMPLATE'));
      await addObjects(parts, session, 'UNWRAP_KEY', [object]);
      return { key: keys.info(object) };
    },

    listExports({ handle }, session) {
      // Receipts may stay after the key is deleted. The key's owner is then unknown, and receipts contain no
      // secret, so any user may read them.
      const exists = session.objects.has(handle) || vault.get('key', handle) !== undefined;
      return { receipts: keys.exports(receiptPrefix(exists ? keys.owned(handle, session) : { handle })) };
    },
  };
}

/** Returns a stored key with the default attributes of its usage. */
function plainKey({ user }: Session, made: Described, material: Material): HsmObject {
  requireLabel(made);
  return newObject(keyOf(user, { ...made, material }));
}

function requireLabel({ label }: Described): void {
  if (!LABEL.test(label))
    throw new HsmError('refused', 'a label must have 1 to 126 printable ASCII characters');
}
