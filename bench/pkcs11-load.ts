/**
 * An application that signs digests as fast as it can, on one thread, through the PKCS #11 module of its
 * plan.
 */
import { randomBytes } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { setImmediate as turnOfTheLoop } from 'node:timers/promises';
import { curves } from '../src/keys/hsm/protocol/mechanisms.ts';
import { CKA, CKF, CKM, CKU_USER } from '../src/keys/pkcs11/constants.ts';
import type { SigningPlan } from './harness/load-contract.ts';
import { runLoad } from './load-process.ts';
import { Meter } from './meter.ts';
import { loadPkcs11Js } from './pkcs11.ts';

const specs = {
  RSA_2048: {
    generate: CKM.RSA_PKCS_KEY_PAIR_GEN,
    sign: CKM.RSA_PKCS,
    template: [
      { type: CKA.MODULUS_BITS, value: 2048 },
      { type: CKA.PUBLIC_EXPONENT, value: Buffer.of(1, 0, 1) },
    ],
    // The DigestInfo of SHA-256 (RFC 8017, section 9.2).
    prefix: '3031300d060960864801650304020105000420',
  },
  ECC_NIST_P256: {
    generate: CKM.EC_KEY_PAIR_GEN,
    sign: CKM.ECDSA,
    template: [{ type: CKA.EC_PARAMS, value: Buffer.from(curves.prime256v1.parameters, 'hex') }],
    prefix: '',
  },
};

runLoad<SigningPlan>(async (plan, measuring) => {
  const { generate, sign, template, prefix } = specs[plan.keySpec];
  const module = new (loadPkcs11Js(plan.pkcs11js).PKCS11)();
  module.load(plan.library);
  module.C_Initialize({ flags: CKF.OS_LOCKING_OK });
  const [slot = Buffer.alloc(0)] = module.C_GetSlotList(true);
  const session = module.C_OpenSession(slot, CKF.SERIAL_SESSION | CKF.RW_SESSION);
  module.C_Login(session, CKU_USER, plan.pin);
  const stored = [CKA.TOKEN, CKA.PRIVATE, CKA.SENSITIVE, CKA.SIGN].map((type) => ({ type, value: true }));
  const { privateKey } = module.C_GenerateKeyPair(session, { mechanism: generate }, template, stored);
  const digest = Buffer.concat([Buffer.from(prefix, 'hex'), randomBytes(32)]);
  const out = Buffer.alloc(256);

  const meter = new Meter();
  let done = false;
  const result = meter.measure(plan, measuring).finally(() => {
    done = true;
  });
  while (!done) {
    const began = performance.now();
    module.C_SignInit(session, { mechanism: sign }, privateKey);
    module.C_Sign(session, digest, out);
    meter.answered(performance.now() - began);
    await turnOfTheLoop();
  }
  // C_Finalize would end the bridge before its CPU time is read.
  return result;
});
