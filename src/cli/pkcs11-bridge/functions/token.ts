/**
 * The bridge's PKCS #11 functions that describe the library, its single slot, and the PKCS #11 token in that
 * slot, which represents the HSM cluster (PKCS #11 v3.1, sections 5.4 and 5.5). Each function is defined with
 * its number in p11-kit's RPC protocol.
 */
import { keySizes, mechanismFunctions, mechanisms, schemes } from '@lockholm/keys/hsm/protocol/mechanisms';
import { CKF, CKK } from '@lockholm/keys/pkcs11/constants';
import { MAX_SESSIONS } from '../application.ts';
import { CallError } from '../errors.ts';
import { offeredMechanisms } from '../rpc/mechanisms.ts';
import { arrayOf, byte, count, input, number, padded, UNAVAILABLE, version } from '../rpc/values.ts';
import { changingLogin, define } from './define.ts';

export const SLOT = 0;
const HANDSHAKE = 'PRIVATE-GNOME-KEYRING-PKCS11-PROTOCOL-V-1';
const MANUFACTURER = 'Lockholm';
const VERSION = [1, 0] as const;
/** A PIN is a user name of 1 to 31 characters, a colon, and a password of 7 to 32. */
const MIN_PIN = 9;
const MAX_PIN = 64;
const TOKEN_FLAGS = CKF.RNG | CKF.LOGIN_REQUIRED | CKF.USER_PIN_INITIALIZED | CKF.TOKEN_INITIALIZED;

export function requireSlot(slot: number): void {
  if (slot !== SLOT) throw new CallError('CKR_SLOT_ID_INVALID');
}

/** Returns the list, or only its length if the application's array is too small. */
const listFor = (capacity: number, all: readonly number[]) => (capacity < all.length ? all.length : all);

export const tokenFunctions = {
  C_Initialize: define(1, [input, byte, input], [], (_, handshake) => {
    if (handshake.toString() !== HANDSHAKE)
      throw new CallError('CKR_GENERAL_ERROR', 'the client is not p11-kit');
  }),

  C_Finalize: changingLogin(define(2, [], [], (application) => application.closeAllSessions())),

  C_GetInfo: define(3, [], [version, padded(32), number, padded(32), version], () => [
    [2, 40],
    MANUFACTURER,
    0,
    'lockholm hsm pkcs11',
    VERSION,
  ]),

  C_GetSlotList: define(4, [byte, count], [arrayOf(number)], (_, _hasToken, capacity) => [
    listFor(capacity, [SLOT]),
  ]),

  C_GetSlotInfo: define(
    5,
    [number],
    [padded(64), padded(32), number, version, version],
    ({ cluster }, slot) => {
      requireSlot(slot);
      return [cluster.id, MANUFACTURER, CKF.TOKEN_PRESENT, VERSION, VERSION];
    },
  ),

  C_GetTokenInfo: define(
    6,
    [number],
    [
      ...([padded(32), padded(32), padded(16), padded(16), number] as const),
      ...([number, number, number, number, number, number] as const),
      ...([number, number, number, number, version, version, padded(16)] as const),
    ],
    ({ cluster, sessions }, slot) => {
      requireSlot(slot);
      const writing = [...sessions.values()].filter(({ canWrite }) => canWrite).length;
      return [
        ...([
          cluster.id,
          MANUFACTURER,
          'HSM cluster',
          cluster.id.replace('cluster-', ''),
          TOKEN_FLAGS,
        ] as const),
        ...([MAX_SESSIONS, sessions.size, MAX_SESSIONS, writing, MAX_PIN, MIN_PIN] as const),
        ...([UNAVAILABLE, UNAVAILABLE, UNAVAILABLE, UNAVAILABLE, VERSION, VERSION, ''] as const),
      ];
    },
  ),

  C_GetMechanismList: define(7, [number, count], [arrayOf(number)], (_, slot, capacity) => {
    requireSlot(slot);
    return [listFor(capacity, offeredMechanisms)];
  }),

  C_GetMechanismInfo: define(8, [number, number], [number, number, number], (_, slot, type) => {
    requireSlot(slot);
    if (!offeredMechanisms.includes(type)) throw new CallError('CKR_MECHANISM_INVALID');
    const row = mechanisms.get(type);
    if (row === undefined) return [0, 0, CKF.DIGEST];
    const { keyType } = schemes[row.scheme];
    const ofCurves = keyType === CKK.EC ? CKF.EC_F_P | CKF.EC_OID | CKF.EC_UNCOMPRESS : 0;
    const [smallest, largest] = keySizes[keyType];
    return [
      smallest,
      largest,
      mechanismFunctions(row)
        .map((name) => CKF[name])
        .reduce((all, flag) => all | flag, ofCurves),
    ];
  }),
};
