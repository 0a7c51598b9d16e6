/**
 * Loads a PKCS #11 module with `node:ffi`, and lays out its structures for 64-bit Linux and macOS, where
 * CK_ULONG and pointers have 8 bytes. A module is native code that can crash, hang, and read all memory of
 * its process, so only a process that holds no other secret may load a module. All calls are synchronous:
 * many modules are not thread-safe.
 */
import { messageOf } from '@lockholm/base/errors';
import { CKF, resultName } from './constants.ts';
import { Pkcs11Error } from './errors.ts';

/** Each function's index in CK_FUNCTION_LIST, and its parameters: `n` is a CK_ULONG, `p` a pointer. */
const functions = {
  C_Initialize: [0, 'p'],
  C_Finalize: [1, 'p'],
  C_GetSlotList: [4, 'npp'],
  C_GetTokenInfo: [6, 'np'],
  C_GetMechanismList: [7, 'npp'],
  C_OpenSession: [12, 'nnppp'],
  C_Login: [18, 'nnpn'],
  C_CopyObject: [21, 'nnpnp'],
  C_DestroyObject: [22, 'nn'],
  C_GetAttributeValue: [24, 'nnpn'],
  C_SetAttributeValue: [25, 'nnpn'],
  C_FindObjectsInit: [26, 'npn'],
  C_FindObjects: [27, 'npnp'],
  C_FindObjectsFinal: [28, 'n'],
  C_EncryptInit: [29, 'npn'],
  C_Encrypt: [30, 'npnpp'],
  C_GenerateKey: [58, 'nppnp'],
  C_GenerateRandom: [64, 'npn'],
} as const;

type Argument = bigint | Uint8Array | null;
type Native = (...args: Argument[]) => bigint;
/** The functions of a module. Each throws Pkcs11Error `failed` unless it returns CKR_OK. */
export type Module = { readonly [N in keyof typeof functions]: (...args: Argument[]) => void };

export const WORD = 8;
/** CK_FUNCTION_LIST starts with a version, which is padded to one word. */
const FIRST_FUNCTION = WORD;

const ffi = () => process.getBuiltinModule('node:ffi');
/** Keeps loaded libraries reachable, because garbage collection would unload them. */
const loaded: unknown[] = [];
/** The buffers that each structure points to, which must live as long as it does. */
const pointees = new WeakMap<Buffer, readonly unknown[]>();

/** Returns a structure or an array of words. A byte array becomes a pointer to it. */
export function words(...members: readonly (number | Argument)[]): Buffer {
  const out = Buffer.alloc(members.length * WORD);
  for (const [index, member] of members.entries()) {
    const value = member instanceof Uint8Array ? ffi().getRawPointer(member) : BigInt(member ?? 0);
    out.writeBigUInt64LE(value, index * WORD);
  }
  pointees.set(out, members);
  return out;
}

export const wordAt = (buffer: Buffer, index = 0): bigint => buffer.readBigUInt64LE(index * WORD);

/**
 * Loads and initializes a module. `parameters` is passed in the reserved member of CK_C_INITIALIZE_ARGS,
 * where NSS expects its settings. Throws Pkcs11Error `module`.
 */
export function loadModule(path: string, parameters?: string): Module {
  try {
    const module = bind(path);
    initialize(module, parameters);
    return module;
  } catch (error) {
    throw new Pkcs11Error('module', `the PKCS#11 module ${path} cannot be used: ${messageOf(error)}`);
  }
}

/** Calls C_Initialize, which is needed again after C_Finalize. */
export function initialize(module: Module, parameters?: string): void {
  const reserved = parameters === undefined ? null : Buffer.from(`${parameters}\0`);
  module.C_Initialize(words(null, null, null, null, CKF.OS_LOCKING_OK, reserved, null));
}

/**
 * Loads the library and binds its functions. Some modules export only C_GetFunctionList, so all other
 * functions are taken from its result.
 */
function bind(path: string): Module {
  const { DynamicLibrary, getUint64 } = ffi();
  if (!('toFunction' in DynamicLibrary.prototype))
    throw new Error(`devices need Node 26.14 or newer, and this is ${process.version}`);
  const library = new DynamicLibrary(path) as InstanceType<typeof DynamicLibrary> & {
    toFunction(pointer: bigint, signature: object): Native;
  };
  loaded.push(library);
  const list = words(0);
  const getList = library.getFunction('C_GetFunctionList', { arguments: ['pointer'], return: 'u64' });
  checked('C_GetFunctionList', getList as Native)(list);
  const entries = Object.entries(functions).map(([name, [index, parameters]]) => {
    const signature = {
      arguments: [...parameters].map((p) => (p === 'p' ? 'pointer' : 'u64')),
      return: 'u64',
    };
    const pointer = getUint64(wordAt(list), FIRST_FUNCTION + index * WORD);
    return [name, checked(name, library.toFunction(pointer, signature))];
  });
  return Object.fromEntries(entries) as Module;
}

const checked =
  (name: string, native: Native) =>
  (...args: Argument[]): void => {
    const value = native(...args);
    if (value === 0n) return;
    const result = resultName(value);
    throw new Pkcs11Error('failed', `${name} returned ${result}`, result);
  };
