/**
 * The bridge's PKCS #11 functions for objects and keys (PKCS #11 v3.1, sections 5.7 and 5.18). Each is
 * defined with its number in p11-kit's RPC protocol. The bridge, which forwards an application's calls to an
 * HSM cluster, enforces only the rules about sessions, and the HSM enforces all others.
 */
import { type Template, valueIn } from '@lockholm/keys/hsm/protocol/attributes';
import { CKA, CKM } from '@lockholm/keys/pkcs11/constants';
import { HANDLE_BYTES, type Session } from '../application.ts';
import { CallError } from '../errors.ts';
import { type Found, found, template, wanted } from '../rpc/attributes.ts';
import { mechanism } from '../rpc/mechanisms.ts';
import { arrayOf, capacity, count, handle, input, number, output, UNAVAILABLE } from '../rpc/values.ts';
import { inSession, withKey } from './define.ts';

function requireWritable({ canWrite }: Session, isStored: boolean): void {
  if (isStored && !canWrite) throw new CallError('CKR_SESSION_READ_ONLY');
}

/** Whether the object is stored permanently in the HSMs (CKA_TOKEN), instead of ending with its session. */
const isStoredObject = ({ application }: Session, object: string): boolean =>
  !application.sessionObjects.has(object);

/**
 * Checks that the session may create an object from the template. Returns a function that records the new
 * object. `isDefault` is the value of CKA_TOKEN if the template has none.
 */
function prepareCreation(
  session: Session,
  attributes: Template,
  isDefault = false,
): (object: string) => string {
  const given = attributes.filter(({ type }) => type === CKA.TOKEN);
  const isStored = given.length === 0 ? isDefault : given.some(({ value }) => value[0] !== 0);
  requireWritable(session, isStored);
  return (object) => {
    if (!isStored) session.application.sessionObjects.set(object, session);
    return object;
  };
}

function searchOf({ search }: Session): readonly string[] {
  if (search === undefined) throw new CallError('CKR_OPERATION_NOT_INITIALIZED');
  return search;
}

export const objectFunctions = {
  C_CreateObject: inSession(20, [template], [handle], async (session, template) => {
    const record = prepareCreation(session, template);
    return [record((await session.application.hsm.call('createObject', { template })).handle)];
  }),

  C_CopyObject: inSession(21, [handle, template], [handle], async (session, handle, template) => {
    const record = prepareCreation(session, template, isStoredObject(session, handle));
    return [record((await session.application.hsm.call('copyObject', { handle, template })).handle)];
  }),

  C_DestroyObject: inSession(22, [handle], [], async (session, handle) => {
    requireWritable(session, isStoredObject(session, handle));
    await session.application.hsm.call('deleteKey', { handle });
    session.application.sessionObjects.delete(handle);
  }),

  C_GetObjectSize: inSession(23, [handle], [number], async ({ application }, handle) => {
    await application.hsm.call('getAttributes', { handle, types: [CKA.CLASS] });
    return [UNAVAILABLE];
  }),

  C_GetAttributeValue: inSession(24, [handle, wanted], [found], async ({ application }, handle, wanted) => {
    const { attributes, sensitive } = await application.hsm.attributes(handle, wanted);
    const lookUp = (type: number): Found['value'] =>
      attributes.find((each) => each.type === type)?.value ??
      (sensitive.includes(type) ? 'CKR_ATTRIBUTE_SENSITIVE' : 'CKR_ATTRIBUTE_TYPE_INVALID');
    return [wanted.map((each) => ({ ...each, value: lookUp(each.type) }))];
  }),

  C_SetAttributeValue: inSession(25, [handle, template], [], (session, handle, template) => {
    requireWritable(session, isStoredObject(session, handle));
    return session.application.hsm.call('setAttributes', { handle, template });
  }),

  C_FindObjectsInit: inSession(26, [template], [], async (session, template) => {
    const { application } = session;
    if (session.search !== undefined) throw new CallError('CKR_OPERATION_ACTIVE');
    // Every object belongs to a user, so none is visible before the login.
    const { handles } = application.isLoggedIn
      ? await application.hsm.call('findObjects', { template })
      : { handles: [] };
    application.checkMemory(handles.length * HANDLE_BYTES);
    session.search = handles;
  }),

  C_FindObjects: inSession(27, [count], [arrayOf(handle)], (session, count) => {
    const handles = searchOf(session);
    session.search = handles.slice(count);
    return [handles.slice(0, count)];
  }),

  C_FindObjectsFinal: inSession(28, [], [], (session) => {
    searchOf(session);
    session.search = undefined;
  }),

  C_GenerateKey: inSession(58, [mechanism, template], [handle], async (session, { type }, template) => {
    const record = prepareCreation(session, template);
    return [
      record((await session.application.hsm.call('generateSecret', { mechanism: type, template })).handle),
    ];
  }),

  C_GenerateKeyPair: inSession(
    59,
    [mechanism, template, template],
    [handle, handle],
    async (session, { type }, publicTemplate, privateTemplate) => {
      const recordPublic = prepareCreation(session, publicTemplate);
      const recordPrivate = prepareCreation(session, privateTemplate);
      const request = { mechanism: type, publicTemplate, privateTemplate };
      const { publicHandle, privateHandle } = await session.application.hsm.call('generateKeyPair', request);
      return [recordPublic(publicHandle), recordPrivate(privateHandle)];
    },
  ),

  C_WrapKey: withKey(
    inSession(
      60,
      [mechanism, handle, handle, capacity],
      [output],
      async ({ application: { hsm } }, mechanism, wrappingHandle, handle, capacity = 0) => {
        if (mechanism.type !== CKM.RSA_PKCS_OAEP) throw new CallError('CKR_MECHANISM_INVALID');
        // Answer a query for the size from the wrapping key's modulus, without wrapping. The HSM would record
        // each wrap as an export of the key.
        const { attributes } = await hsm.call('getAttributes', {
          handle: wrappingHandle,
          types: [CKA.MODULUS],
        });
        const size = valueIn(attributes, 'MODULUS')?.length;
        if (size === undefined) throw new CallError('CKR_WRAPPING_KEY_TYPE_INCONSISTENT');
        if (capacity < size) return [size];
        return [(await hsm.call('wrapObject', { handle, mechanism, wrappingHandle })).wrapped];
      },
    ),
  ),

  C_UnwrapKey: withKey(
    inSession(
      61,
      [mechanism, handle, input, template],
      [handle],
      async (session, mechanism, wrappingHandle, wrapped, template) => {
        const record = prepareCreation(session, template);
        const request = { mechanism, wrappingHandle, wrapped, template };
        return [record((await session.application.hsm.call('unwrapObject', request)).handle)];
      },
    ),
    'CKR_UNWRAPPING_KEY_HANDLE_INVALID',
  ),

  C_DeriveKey: withKey(
    inSession(62, [mechanism, handle, template], [handle], async (session, mechanism, handle, template) => {
      const record = prepareCreation(session, template);
      return [
        record((await session.application.hsm.call('deriveKey', { handle, mechanism, template })).handle),
      ];
    }),
  ),
};
