/** The handlers that create, find, read, change and copy the objects of PKCS #11. */

import { CKA, CKC_X_509, CKK, CKO } from '../../pkcs11/constants.ts';
import type { Material } from '../files/objects.ts';
import { isStored, type Keys, newHandle } from '../keys/keys.ts';
import {
  type Attributes,
  attributeError,
  attributesOf,
  isSame,
  isSet,
  matches,
  nested,
  numberOf,
  parseTemplate,
  required,
  requireSize,
  toTemplate,
} from '../objects/attributes.ts';
import { generateOnCurve, generateSecret, type RsaGenerator } from '../objects/generate.ts';
import { inSoftware } from '../objects/key-record.ts';
import {
  componentNames,
  importAsymmetric,
  importSecret,
  publicKeyOf,
  secretNames,
} from '../objects/material.ts';
import type { HsmObject } from '../objects/object.ts';
import { changesTo, mechanismFor, newRecord, withChanges } from '../objects/rules.ts';
import { type AttributeName, attributeName, encodeAttribute } from '../protocol/attributes.ts';
import { HsmError, unconfirmed } from '../protocol/errors.ts';
import { schemes } from '../protocol/mechanisms.ts';
import type { RequestOf } from '../protocol/messages.ts';
import { keyUsages } from '../protocol/values.ts';
import type { Hsm, Operations } from './operation.ts';
import { addObjects, newObject, reveal } from './transfers.ts';

type Names =
  | 'createObject'
  | 'generateSecret'
  | 'generateKeyPair'
  | 'findObjects'
  | 'getAttributes'
  | 'setAttributes'
  | 'copyObject'
  | 'trustKey'
  | 'dropObjects';

/** Returns the handlers. `rsa` is shared by all sessions. */
export function objectOperations(parts: Hsm, rsa: RsaGenerator): Operations<Names> {
  const { hsm, keys } = parts;

  /**
   * Stores changed attributes on all members (the cluster's HSMs). Each attribute is stored as a separate
   * record, so concurrent changes on two members cannot undo each other.
   */
  const storeChanges = async (user: string, objects: readonly (readonly [HsmObject, Attributes])[]) => {
    hsm.requireAllMembers();
    hsm.vault.store.requireSpace();
    for (const [{ handle }, changes] of objects) {
      const changed = [...changes].map(([name, value]) =>
        value.length === 1 ? `${name}=${value[0]}` : name,
      );
      hsm.audit.write('SET_ATTRIBUTES', { user, key: handle, details: { changed } });
    }
    const missed = await hsm.commit(() => {
      for (const [{ handle }, changes] of objects)
        for (const [name, value] of changes) hsm.vault.put('attribute', `${handle}/${CKA[name]}`, { value });
    });
    if (missed.length > 0) throw unconfirmed(missed);
  };

  return {
    async createObject({ template }, session) {
      const given = parseTemplate(template);
      const material = importMaterial(given);
      const object = newObject(newRecord({ owner: session.user, origin: 'imported', material, given }));
      await addObjects(parts, session, 'IMPORT_OBJECT', [object]);
      return { handle: object.handle };
    },

    async generateSecret({ mechanism, template }, session) {
      const { keyType } = schemes[mechanismFor({ type: mechanism }, 'GENERATE').scheme];
      const given = parseTemplate(template);
      if (!isSame(given.get('KEY_TYPE') ?? encodeAttribute(keyType), encodeAttribute(keyType)))
        throw attributeError('template-inconsistent', 'KEY_TYPE', 'does not match the mechanism');
      given.set('KEY_TYPE', encodeAttribute(keyType));
      const material = generateSecret(keyType, given);
      const object = newObject(newRecord({ owner: session.user, origin: 'generated', material, given }));
      await addObjects(parts, session, 'GENERATE_KEY', [object]);
      return { handle: object.handle };
    },

    async generateKeyPair({ mechanism, publicTemplate, privateTemplate }, session) {
      const { keyType } = schemes[mechanismFor({ type: mechanism }, 'GENERATE_KEY_PAIR').scheme];
      const ofPublic = parseTemplate(publicTemplate);
      const ofPrivate = parseTemplate(privateTemplate);
      const key =
        keyType === CKK.RSA
          ? await rsa.generate(ofPublic, () => hsm.parts.sessions.requireOpen(session))
          : generateOnCurve(keyType, ofPublic);
      // These attributes have more than one valid encoding, so do not compare them with the generated key's.
      for (const given of [ofPublic, ofPrivate])
        given.delete(keyType === CKK.RSA ? 'PUBLIC_EXPONENT' : 'EC_PARAMS');
      const made = { owner: session.user, origin: 'generated' } as const;
      const privateKey = newObject(newRecord({ ...made, material: key, given: ofPrivate }));
      const publicKey = newObject(newRecord({ ...made, material: publicKeyOf(key), given: ofPublic }));
      await addObjects(parts, session, 'GENERATE_KEY', [privateKey, publicKey]);
      return { publicHandle: publicKey.handle, privateHandle: privateKey.handle };
    },

    findObjects({ template }, session) {
      requireSize(template);
      const found = keys.allVisible(session).filter(({ attributes }) => matches(attributes, template));
      return { handles: found.map(({ handle }) => handle) };
    },

    async getAttributes({ handle, types }, session) {
      const object = keys.visible(handle, session);
      if (types.length === 0) return { attributes: toTemplate(object.attributes), sensitive: [] };
      const names = [...new Set(types)].flatMap((type) => attributeName(type) ?? []);
      const secrets = secretNames(object.material).filter((name) => names.includes(name));
      const revealed = secrets.length === 0 ? undefined : await reveal(parts, session, object);
      return {
        attributes: names.flatMap((name) => {
          const value = object.attributes.get(name) ?? revealed?.get(name);
          return value === undefined ? [] : { type: CKA[name], value };
        }),
        sensitive: revealed === undefined ? secrets.map((name) => CKA[name]) : [],
      };
    },

    async setAttributes({ handle, template }, session) {
      const object = keys.owned(handle, session);
      const changes = changesTo(object, parseTemplate(template));
      // Even without changes, the reply confirms that every member has these values.
      if (isStored(object)) await storeChanges(session.user, changes.size === 0 ? [] : [[object, changes]]);
      else session.objects.set(handle, withChanges(object, changes));
      return {};
    },

    async copyObject({ handle, template }, session) {
      const object = keys.owned(handle, session);
      // A wrapping key cannot be copied, because the copy would not become trusted together with its
      // original.
      if (!isSet(object.attributes, 'COPYABLE') || keyUsages[object.usage] === 'wrap')
        throw new HsmError('prohibited', 'the object cannot be copied');
      const changes = new Map(changesTo(object, parseTemplate(template), true));
      if (object.attributes.has('TRUSTED')) changes.set('TRUSTED', encodeAttribute(false));
      const copy = withChanges(object, changes, newHandle());
      if (isStored(copy) && keys.lacksReceipts(object))
        throw new HsmError('prohibited', 'a stored copy would lack the history of this session key');
      await addObjects(parts, session, 'COPY_OBJECT', [copy]);
      return { handle: copy.handle };
    },

    dropObjects({ handles }, session) {
      for (const handle of handles) session.objects.delete(handle);
      return {};
    },

    async trustKey({ handle, template, trusted }, { user }) {
      const object = findWrappingKey(keys, { handle, template });
      const unwrapping = trusted
        ? keys.withMaterial(inSoftware(object)).filter((each) => each.material.type !== 'public')
        : [];
      if (
        !unwrapping.every(
          (each) => isStored(each) && each.neverExtractable && keyUsages[each.usage] === 'wrap',
        )
      )
        throw new HsmError(
          'key-usage',
          'a trusted key, or its private half, must be generated, stored, never extractable, and for wrapping only',
        );
      // Refuse a public key that was generated here but has no private half left. That half may have been
      // exported before it was deleted.
      if (trusted && unwrapping.length === 0 && isSet(object.attributes, 'LOCAL'))
        throw new HsmError('key-usage', 'the private half of this key is no longer in the HSMs');
      const marked = [...unwrapping.filter((each) => each.handle !== object.handle), object];
      await storeChanges(
        user,
        marked.map((each) => [each, attributesOf({ TRUSTED: trusted })]),
      );
      // An administrator cannot read keys, but needs to see which attributes unwrapped keys will get.
      const unwrapTemplates = unwrapping.map((each) =>
        toTemplate(nested(each.attributes, 'UNWRAP_TEMPLATE')),
      );
      return { handle: object.handle, unwrapTemplates };
    },
  };
}

/**
 * Returns the one stored key that matches the handle and template of a `trustKey` request. Throws
 * `not-found`, `refused`.
 */
export function findWrappingKey(
  keys: Keys,
  { handle, template }: Omit<RequestOf<'trustKey'>, 'trusted'>,
): HsmObject {
  requireSize(template);
  const found = keys
    .allStored()
    .filter(
      (each) =>
        (handle === '' || each.handle === handle) &&
        each.attributes.has('WRAP') &&
        matches(each.attributes, template),
    );
  const [object] = found;
  if (object === undefined) throw new HsmError('not-found', 'no stored public or secret key matches');
  if (found.length > 1)
    throw new HsmError('refused', `${found.length} keys match: name one by its reference`);
  return object;
}

/**
 * Builds the material of an object that is imported in plaintext, and removes its components from `given`.
 */
function importMaterial(given: Map<AttributeName, Uint8Array>): Material {
  const objectClass = numberOf(given, 'CLASS');
  if (objectClass === CKO.DATA) return { type: 'none' };
  if (objectClass === CKO.CERTIFICATE) {
    if (numberOf(given, 'CERTIFICATE_TYPE') !== CKC_X_509)
      throw attributeError('attribute-value', 'CERTIFICATE_TYPE', 'must be CKC_X_509');
    required(given, 'VALUE');
    return { type: 'none' };
  }
  if (objectClass !== CKO.SECRET_KEY && objectClass !== CKO.PUBLIC_KEY && objectClass !== CKO.PRIVATE_KEY)
    throw attributeError('attribute-value', 'CLASS', 'is not supported');
  const keyType = numberOf(given, 'KEY_TYPE');
  const material =
    objectClass === CKO.SECRET_KEY
      ? importSecret(keyType, required(given, 'VALUE'))
      : importAsymmetric(objectClass === CKO.PUBLIC_KEY ? 'public' : 'private', keyType, given);
  for (const name of componentNames) given.delete(name);
  return material;
}
